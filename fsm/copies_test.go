package fsm

import (
	"bytes"
	"reflect"
	"slices"
	"testing"
)

func TestRecordStaysInItsSizeClass(t *testing.T) {
	if size := reflect.TypeFor[record]().Size(); size > 112 {
		t.Errorf("a record takes %d bytes; want 112 at most", size)
	}
}

func TestRestoreKeepsOnlyLiveCopies(t *testing.T) {
	backup := stateOf(copiesVersion)
	backup.MergeLive(NewState())
	if backup.copies > 0 || slices.ContainsFunc(backup.Origins(), func(o Origin) bool { return o.Evacuating }) {
		t.Errorf("the backup's copies or drains continue: %+v, %+v", placements(backup), backup.Origins())
	}
	backup = stateOf(firstVersion)
	live := stateOf(copiesVersion)
	backup.MergeLive(live)
	got, _ := backup.Placement(named("late"))
	if want, _ := live.Placement(named("late")); got.Origin != want.Origin || !slices.Equal(got.Copies, want.Copies) || len(got.Copies) != 2 {
		t.Errorf("restored %+v; want the origins of %+v", got, want)
	}
	if _, err := Restore(bytes.NewReader(snapshotOf(t, backup))); err != nil {
		t.Errorf("Restore = %v", err)
	}
}

func TestOnlyRecoveryRepeatsAnEvacuation(t *testing.T) {
	from := stateOf(copiesVersion)
	imported, _ := NewState().ImportCommands(from)
	if slices.ContainsFunc(imported, func(c Command) bool { return c.kind() >= kindAddCopy }) {
		t.Errorf("the import %+v repeats work in progress", imported)
	}
	s := NewState()
	applyEach(s, s.RecoveryCommands(from, nil)...)
	if o, _ := s.Origin("o2"); !o.Evacuating {
		t.Errorf("recovered %+v; want it evacuating", o)
	}
}

func TestNextOriginServesThePlayersProtocols(t *testing.T) {
	s := twoOrigins()
	slow := fullOrigin("slow")
	slow.Weight = 1
	applyEach(s, PutOrigin{fullOrigin("full")}, PutOrigin{slow}, Place{Stream: named("s"), Origin: "full", Incarnation: incarnation("2")})
	if c, err := (Policy{}).ChooseCopy(s, Query{Stream: named("s")}); c.Origin != "slow" {
		t.Errorf("ChooseCopy = %s, %v; want the only other origin with HTTP", c.Origin, err)
	}
}

func TestRuleWithCopies(t *testing.T) {
	for r, valid := range map[Rule]bool{
		{Copies: 1}: true, {Copies: MaxCopies, Pool: "p"}: true,
		{}: false, {Copies: -1}: false, {Copies: MaxCopies + 1}: false, {Copies: 2, Backup: "b"}: false,
	} {
		r.Match = "*/*/*"
		if (r.Validate() == nil) != valid {
			t.Errorf("Validate(%+v) = %v", r, r.Validate())
		}
	}
}
