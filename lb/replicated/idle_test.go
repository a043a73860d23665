package replicated

import (
	"testing"
	"testing/synctest"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/load"
)

func TestPublisherOnItsWayKeepsItsRoom(t *testing.T) {
	for name, c := range map[string]struct {
		isReported bool
		age        time.Duration
		wantIdle   int
	}{
		"it withdraws its first claim": {isReported: true},
		"it is refused at once":        {wantIdle: 1},
		"its show ends":                {isReported: true, age: returnTime, wantIdle: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := newDeciderFixture(t, lb.Limits{})
			place, err := d.place("v", "s")
			if err != nil {
				t.Fatal(err)
			}

			usage := lb.StreamUsage{Stream: place.Stream, Published: c.isReported}
			d.ledger.Record(d.state, load.Report{Peer: "p", Streams: []lb.StreamUsage{usage}, TTL: time.Minute}, time.Now())

			place.Publish = true
			d.apply(place)
			time.Sleep(c.age)

			p, _ := d.state.Placement(place.Stream)
			d.apply(fsm.Unpublish{Stream: p.Stream, Generation: p.Generation})

			if idle := d.loadLocked(p.Origin).Idle; idle != c.wantIdle {
				t.Errorf("%s: %d placements take no room, want %d", name, idle, c.wantIdle)
			}
		})
	}
}
