package agent_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
)

func TestRestoreAsksBeforeItMixesFleets(t *testing.T) {
	t.Parallel()

	backup := filepath.Join(t.TempDir(), "backup")
	staging := startWithoutOrigin(t, "")
	production := startWithoutOrigin(t, "")
	applyShared(t, production, paidRule)
	applyShared(t, staging, freeRule)
	key := createKey(t, staging, "live/test")
	staging.MustRun(t, "snapshot", "save", backup)

	code, _, errs := production.Run("snapshot", "restore", backup)
	agenttest.RequireOneLine(t, "unasked", code, command.ExitFailed, errs, "another fleet", "-foreign")
	if !guardsPaid(t, production) {
		t.Error("the refused backup has replaced the rules")
	}

	for flag, p := range map[string]*agenttest.Peer{"-foreign": production, "-yes": startWithoutOrigin(t, "")} {
		_, _, errs = p.Run("snapshot", "restore", backup, flag)
		requireTexts(t, "the warning", errs, "no record (1)", "work again")
		requireTexts(t, "the keys", p.MustRun(t, "key", "list"), key.ID)
	}
}

func TestRestoreNeedsNoFlagAtAFleetThatWasSetUpForIt(t *testing.T) {
	t.Parallel()

	earlier := startWithoutOrigin(t, "")
	applyShared(t, earlier, paidRule)
	original := startWithoutOrigin(t, "")
	applyShared(t, original, paidRule)
	standby := startWithoutOrigin(t, "")
	applyShared(t, standby, paidRule)
	different := startWithoutOrigin(t, "")
	applyShared(t, different, freeRule)

	backup := filepath.Join(t.TempDir(), "backup")
	for range 2 {
		key := createKey(t, original, "live/cam")
		original.MustRun(t, "snapshot", "save", backup)
		requireSaid(t, standby, "snapshot restore "+backup, "no record (1)")
		requireSaid(t, standby, "key list", key.ID)
	}

	for name, p := range map[string]*agenttest.Peer{"an earlier fleet": earlier, "other rules": different} {
		code, _, errs := p.Run("snapshot", "restore", backup)
		agenttest.RequireOneLine(t, name, code, command.ExitFailed, errs, "-foreign")
	}
}

func TestDoctorNamesWhatWasSetAside(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()
	single := startWithoutOrigin(t, "", "-data-dir", dir)
	key := createKey(t, single, "live/test")
	stopPeer(t, single)

	a, seed := startMember(t, "a", "", "-bootstrap-expect", "1")
	applyShared(t, a, paidRule)
	startMember(t, "b", "", "-join", seed, "-non-voter", "-data-dir", dir)

	file := filepath.Join(dir, "shared-state.unused")
	awaitPrinted(t, a, "doctor -format wide", "b came with.*the lock to publish live/test.*"+regexp.QuoteMeta(file))

	a.Run("snapshot", "restore", "-foreign", file)
	requireTexts(t, "the keys", a.MustRun(t, "key", "list"), key.ID)

	_, doctor, _ := a.Run("doctor")
	if strings.Contains(doctor, "came with") || !guardsPaid(t, a) {
		t.Errorf("the rule is gone, or the doctor still warns:\n%s", doctor)
	}
}

func TestMemberThatCannotSaveIsNamed(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()
	p, _ := startMember(t, "a", "", "-bootstrap-expect", "1", "-data-dir", dir)
	obstacle := filepath.Join(dir, "shared-state")
	if err := os.Mkdir(obstacle, 0o700); err != nil {
		t.Fatal(err)
	}

	apply := []string{"config", "apply", agenttest.WriteFile(t, paidRule)}
	for _, args := range [][]string{{"key", "create", "live/cam"}, apply} {
		for flag, want := range map[string]int{"-strict=false": command.ExitOK, "-strict": command.ExitFailed} {
			if code, out, errs := p.Run(append(args, flag)...); code != want || !strings.Contains(out+errs, "not confirmed by a") {
				t.Errorf("%v %s = %d, %s%s; want %d and the peer's name", args, flag, code, out, errs, want)
			}
		}
	}
	_, doctor, _ := p.Run("doctor", "-format", "wide")
	requireTexts(t, "doctor", doctor, "a has not saved")

	if err := os.Remove(obstacle); err != nil {
		t.Fatal(err)
	}
	if code, _, errs := p.Run(append(apply, "-strict")...); code != command.ExitOK {
		t.Errorf("after the repair: exit %d, %s", code, errs)
	}
}

func TestFileOfItemsThatIsCutOffGetsAWarning(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()
	p := startWithoutOrigin(t, "", "-data-dir", dir)
	createKey(t, p, "live/cam")
	stopPeer(t, p)

	p = startWithoutOrigin(t, "", "-data-dir", dir)
	if _, doctor, _ := p.Run("doctor", "-format", "wide"); strings.Contains(doctor, "may be lost") {
		t.Errorf("a whole file gets a warning:\n%s", doctor)
	}
	stopPeer(t, p)

	file := filepath.Join(dir, "shared-state")
	info, err := os.Stat(file)
	if err == nil {
		err = os.Truncate(file, info.Size()-1)
	}
	if err != nil {
		t.Fatal(err)
	}

	requireSaid(t, startWithoutOrigin(t, ""), "snapshot restore "+file, "is cut off")
	_, doctor, _ := startWithoutOrigin(t, "", "-data-dir", dir).Run("doctor", "-format", "wide")
	requireTexts(t, "doctor", doctor, "may be lost")
}
