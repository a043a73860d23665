package checkup

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestIncidentIsShownForSomeMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := NewIncidents()
		log := slog.New(in.Handler()).With("peer", "b")
		log.Warn("still connected")
		log.Warn("peer refused", "reason", "other key", "stack", "long", "next", "check the key")

		time.Sleep(time.Minute)
		if got := in.findings(); len(got) != 1 || got[0].What != "1m0s ago: peer refused; reason: other key; peer: b" || got[0].Past {
			t.Errorf("findings = %+v; want the refusal", got)
		}

		time.Sleep(time.Second)
		if got := in.findings(); len(got) != 1 || !got[0].Past || got[0].Do != "check the key" {
			t.Errorf("findings = %+v; want a past one with its next step", got)
		}

		time.Sleep(incidentMemory)
		if got := in.findings(); len(got) > 0 {
			t.Errorf("later findings = %+v; want none", got)
		}
	})
}
