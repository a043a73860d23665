package checkup

import (
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestIncidentIsShownForSomeMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := NewIncidents()
		log := slog.New(in.Handler()).With("peer", "b")
		log.Warn("still connected")
		log.Warn("peer refused", "reason", "other key", "stack", "long")

		time.Sleep(time.Minute)
		if got := in.findings(); len(got) != 1 || got[0].What != "1m0s ago: peer refused; reason: other key; peer: b" {
			t.Errorf("findings = %+v; want the refusal", got)
		}

		time.Sleep(incidentMemory)
		if got := in.findings(); len(got) > 0 {
			t.Errorf("later findings = %+v; want none", got)
		}
	})
}

func TestPeerOfAnotherClusterMustLoseItsData(t *testing.T) {
	in := NewIncidents()
	slog.New(in.Handler()).Warn("peer refused", "reason", "b at 10.0.0.2:12027 belongs to cluster 1, this peer to 2")

	if got := in.findings(); len(got) != 1 || !strings.Contains(got[0].Do, "empty its -data-dir") {
		t.Errorf("findings = %+v; want the way to join", got)
	}
}

func TestEachIncidentIsLoggedSomewhere(t *testing.T) {
	missing := incidentSteps()
	root := os.DirFS("../../../..")
	for _, dir := range []string{"cluster", "cmd", "proxy"} {
		err := fs.WalkDir(root, dir, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, "incidents.go") {
				return err
			}

			content, err := fs.ReadFile(root, name)
			text := string(content)
			maps.DeleteFunc(missing, func(message, _ string) bool { return strings.Contains(text, `"`+message+`"`) })
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	for message := range missing {
		t.Errorf("no code logs %q", message)
	}
}
