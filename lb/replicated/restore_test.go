package replicated_test

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/test/kit/waittest"
)

// Sessions stay on their origins, so the placements must follow them.
func TestRestoreKeepsLiveStreamsOnTheirOrigins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		publish := func(name string) lb.Lease {
			w := want(name)
			w.Publish = true
			return acquire(t, all[1], w)
		}
		live := publish("live")
		before := publish("moved")
		var backup bytes.Buffer
		all[0].View(func(s *fsm.State) {
			if _, err := s.Snapshot().WriteTo(&backup); err != nil {
				t.Error(err)
			}
		})
		to := lb.OriginID("x")
		if before.Origin.ID == to {
			to = "y"
		}
		if err := all[0].Move(t.Context(), before.Placement.Stream, to); err != nil {
			t.Fatal(err)
		}
		all[1].Release(before)
		z := fakeOrigin("z")
		if err := all[0].Register(t.Context(), lb.Registration{Origin: z}); err != nil {
			t.Fatal(err)
		}
		moved := publish("moved")
		later := publish("later")

		all[0].log.restore(t, backup.Bytes())
		for _, l := range []lb.Lease{live, moved, later} {
			waittest.Eventually(t, "all find "+l.Placement.Stream.Name+" where it is published", func() bool {
				return !slices.ContainsFunc(all, func(p *peer) bool {
					now, _, placed := p.Lookup(l.Placement.Stream)
					return !placed || now.Origin != l.Origin.ID || !now.Publishing || !slices.Equal(holders(p, l.Placement.Stream), []string{"b"})
				})
			})
		}
		if _, known := all[2].Origin("z"); !known {
			t.Error("an origin is gone that the backup did not know")
		}
	})
}

// The sessions continue on the draining origin. Their peer must not hold the backup's placement on
// another one.
func TestRestoreDefersMoveToDrainingOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		live := acquire(t, all[1], want("live"))
		before := acquire(t, all[1], want("moved"))
		var backup bytes.Buffer
		all[0].View(func(s *fsm.State) {
			if _, err := s.Snapshot().WriteTo(&backup); err != nil {
				t.Error(err)
			}
		})
		to := lb.OriginID("x")
		moved := before.Placement.Stream
		if before.Origin.ID == to {
			to = "y"
		}
		if err := all[0].Move(t.Context(), moved, to); err != nil {
			t.Fatal(err)
		}
		all[1].Release(before)
		acquire(t, all[1], want("moved"))
		waittest.Eventually(t, "the hold is replicated", func() bool { return slices.Equal(holders(all[0], moved), []string{"b"}) })
		if err := all[0].Drain(t.Context(), to, time.Time{}); err != nil {
			t.Fatal(err)
		}

		all[0].log.restore(t, backup.Bytes())
		restored := all[0].log.len()
		waittest.Eventually(t, "the other stream is held again", func() bool { return len(holders(all[1], live.Placement.Stream)) > 0 })
		for _, c := range all[0].log.since(restored) {
			if place, ok := c.(fsm.Place); ok && place.Stream == moved {
				t.Errorf("%+v; its sessions are on %s", place, to)
			}
		}
		if err := all[0].Ready(t.Context(), to); err != nil {
			t.Fatal(err)
		}
		waittest.Eventually(t, "the stream is back where it flows", func() bool {
			now, _, _ := all[2].Lookup(moved)
			return now.Origin == to && slices.Equal(holders(all[2], moved), []string{"b"})
		})
	})
}

// A newly elected leader refuses requests until it has started.
func TestEndingsAreFetchedFromNewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		forgotten := acquire(t, all[2], want("forgotten")).Placement.Stream
		live := acquire(t, all[2], want("live")).Placement.Stream
		all[2].disconnect()
		if err := all[0].Forget(t.Context(), forgotten); err != nil {
			t.Fatal(err)
		}
		if _, err := all[0].Propose(t.Context(), fsm.PeerGone{Holder: fsm.Holder{Peer: "c", Epoch: 1}}); err != nil {
			t.Fatal(err)
		}
		all[0].SetLeader(false)
		waittest.Eventually(t, "the leader has stopped", func() bool {
			_, err := all[0].group.AnswerAsLeader(t.Context(), "", []byte("\x02{}"))
			return err != nil
		})
		all[2].reconnectBySnapshot(t)
		waittest.Eventually(t, "the request is refused", func() bool { return all[2].refused.Load() > 0 })
		all[0].SetLeader(true)
		waittest.Eventually(t, "the live stream is reclaimed", func() bool { return slices.Equal(holders(all[0], live), []string{"c"}) })
		if p, _, placed := all[0].Lookup(forgotten); placed {
			t.Errorf("the forgotten stream is on %s again", p.Origin)
		}
	})
}

// Generations in another cluster's backup are not comparable with ours.
func TestForeignBackupKeepsLiveStreamsOnTheirOrigins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		w := want("s")
		w.Publish = true
		l := acquire(t, all[1], w)
		other := fsm.NewState()
		for n := range uint64(1000) {
			other.Apply(n+1, time.Now(), fsm.Forget{Stream: w.Stream})
		}
		all[0].View(func(s *fsm.State) {
			for _, o := range s.Origins() {
				other.Apply(other.Index()+1, time.Now(), fsm.PutOrigin{Origin: o})
				if o.ID != l.Origin.ID {
					other.Apply(other.Index()+1, time.Now(), fsm.Place{Stream: w.Stream, Origin: o.ID, Incarnation: o.Incarnation})
				}
			}
		})
		var backup bytes.Buffer
		if _, err := other.Snapshot().WriteTo(&backup); err != nil {
			t.Fatal(err)
		}
		all[0].log.restore(t, backup.Bytes())
		waittest.Eventually(t, "all find the stream where it is published", func() bool {
			return !slices.ContainsFunc(all, func(p *peer) bool {
				now, _, placed := p.Lookup(w.Stream)
				return !placed || now.Origin != l.Origin.ID || !now.Publishing
			})
		})
	})
}
