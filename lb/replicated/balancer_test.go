package replicated_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/liveness"
	"srsx/lb/replicated"
	"srsx/test/kit/lbtest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

func TestContractAtTheLeader(t *testing.T) {
	lbtest.RunWithFakeClock(t, func(t *testing.T, probe liveness.Prober) lb.Balancer {
		t.Helper()
		return peers(t, 1, func(_ int, c *replicated.Config) { c.Probe = probe })[0].Balancer
	})
}

func TestContractAtAFollower(t *testing.T) {
	lbtest.RunWithFakeClock(t, func(t *testing.T, probe liveness.Prober) lb.Balancer {
		t.Helper()
		return peers(t, 3, func(_ int, c *replicated.Config) { c.Probe = probe })[1].Balancer
	})
}

const timeout = 20 * time.Second

// threePeers starts three peers with two origins.
func threePeers(t *testing.T) []*peer {
	t.Helper()
	all := peers(t, 3)
	for _, id := range []string{"x", "y"} {
		o := fakeOrigin(id)
		if err := all[1].Register(t.Context(), lb.Registration{Origin: o}); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

func want(name string) lb.Want {
	return lb.Want{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name}, Protocol: lb.RTMP}
}

func acquire(t *testing.T, p *peer, w lb.Want) lb.Lease {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	l, err := p.Acquire(ctx, w)
	if err != nil {
		t.Fatalf("Acquire(%s): %v", w.Stream, err)
	}
	return l
}

// holders returns the holders of a stream as one peer sees them.
func holders(p *peer, s lb.Stream) []string {
	found, _, _ := p.Lookup(s)
	var names []string
	for _, h := range found.Holders {
		names = append(names, h.Peer)
	}
	slices.Sort(names)
	return names
}

func TestPeersThatRaceAgree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		const streams = 500
		got := make([][]lb.OriginID, len(all))
		var racing sync.WaitGroup
		for i, p := range all {
			got[i] = make([]lb.OriginID, streams)
			for n := range streams {
				racing.Go(func() {
					l, err := p.Acquire(t.Context(), want(fmt.Sprintf("s%d", n)))
					if err != nil {
						t.Errorf("Acquire: %v", err)
					}
					got[i][n] = l.Origin.ID
				})
			}
		}
		racing.Wait()
		if !slices.Equal(got[0], got[1]) || !slices.Equal(got[0], got[2]) {
			t.Error("peers got different origins for a stream")
		}
		for _, o := range all[2].Origins() {
			// A stream that was just applied briefly counts twice.
			const slack = streams / 20
			if o.Streams < streams/2-slack || o.Streams > streams/2+slack {
				t.Errorf("%s has %d streams; want about %d: a batch must not herd", o.ID, o.Streams, streams/2)
			}
		}
	})
}

func TestAcquireSucceedsDuringConcurrentForget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		w := want("s")
		var racing sync.WaitGroup
		defer racing.Wait()
		for _, p := range all {
			racing.Go(func() {
				for range 500 {
					if err := p.Forget(t.Context(), w.Stream); err != nil && !errors.Is(err, lb.ErrNotFound) {
						t.Errorf("Forget: %v", err)
					}
					l, err := p.Acquire(t.Context(), w)
					if err != nil {
						t.Errorf("Acquire = %v; want it placed", err)
						return
					}
					p.Release(l)
				}
			})
		}
	})
}

func TestLaggingPeerMovesStreamToNewOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		acquire(t, all[0], want("s"))
		all[2].disconnect()
		o := fakeOrigin("z")
		if err := all[0].Register(t.Context(), lb.Registration{Origin: o}); err != nil {
			t.Fatal(err)
		}
		all[2].reconnectLagging()
		if err := all[2].Move(t.Context(), want("s").Stream, "z"); err != nil {
			t.Errorf("Move to an origin that others know = %v", err)
		}
		if err := all[2].Move(t.Context(), want("s").Stream, "unknown"); !errors.Is(err, lb.ErrNotFound) {
			t.Errorf("Move to an unknown origin = %v; want %v", err, lb.ErrNotFound)
		}
	})
}

func TestPartitionedPeerServesOnlyKnownStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		first := acquire(t, all[0], want("known"))
		all[2].disconnect()
		if l := acquire(t, all[2], want("known")); l.Origin.ID != first.Origin.ID {
			t.Errorf("origin of a known stream = %s; want %s", l.Origin.ID, first.Origin.ID)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		if _, err := all[2].Acquire(ctx, want("new")); !errors.Is(err, lb.ErrUndecided) {
			t.Errorf("Acquire of a new stream = %v; want ErrUndecided", err)
		}
		if err := all[2].Balancer.Decisive(); !errors.Is(err, lb.ErrUndecided) {
			t.Errorf("Decisive = %v; want ErrUndecided", err)
		}
		all[2].reconnect()
		waittest.Eventually(t, "the cluster knows of the hold", func() bool {
			return slices.Equal(holders(all[0], first.Placement.Stream), []string{"a", "c"})
		})
	})
}

// The peer must not reclaim streams that an operator moved or forgot during the partition.
func TestPeerFetchesEndingsAfterSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		moved := acquire(t, all[2], want("moved"))
		forgotten := acquire(t, all[2], want("forgotten"))
		live := acquire(t, all[2], want("live"))
		all[2].disconnect()
		to := lb.OriginID("x")
		if moved.Origin.ID == to {
			to = "y"
		}
		if err := errors.Join(all[0].Move(t.Context(), moved.Placement.Stream, to), all[0].Forget(t.Context(), forgotten.Placement.Stream)); err != nil {
			t.Fatal(err)
		}
		waittest.Eventually(t, "the lost peer's stream is an orphan", func() bool {
			p, _, _ := all[0].Lookup(live.Placement.Stream)
			return p.Orphaned
		})
		all[2].reconnectBySnapshot(t)
		waittest.Eventually(t, "the live stream is reclaimed", func() bool { return slices.Equal(holders(all[0], live.Placement.Stream), []string{"c"}) })
		if p, _, placed := all[0].Lookup(forgotten.Placement.Stream); placed {
			t.Errorf("the forgotten stream is on %s again", p.Origin)
		}
		want := []lb.Event{
			{Kind: lb.StreamMoved, Stream: moved.Placement.Stream, From: moved.Origin.ID, Origin: to},
			{Kind: lb.StreamForgotten, Stream: forgotten.Placement.Stream, Origin: forgotten.Origin.ID},
		}
		got := all[2].Endings()
		for i := range got {
			got[i].Generation = 0
		}
		if !slices.Equal(got, want) {
			t.Errorf("endings = %+v; want %+v", got, want)
		}
	})
}

func TestReleaseDuringPartitionIsReplicated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		acquire(t, all[0], want("s"))
		l := acquire(t, all[2], want("s"))
		waittest.Eventually(t, "both hold", func() bool { return len(holders(all[0], l.Placement.Stream)) == 2 })
		all[2].disconnect()
		all[2].Release(l)
		all[2].reconnect()
		waittest.Eventually(t, "one holds", func() bool { return slices.Equal(holders(all[0], l.Placement.Stream), []string{"a"}) })
	})
}

func TestStreamOfALostPeerIsOrphanedAndClaimedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		l := acquire(t, all[2], want("s"))
		all[2].disconnect()
		waittest.Eventually(t, "orphaned", func() bool {
			p, _, ok := all[0].Lookup(l.Placement.Stream)
			return ok && p.Orphaned && len(p.Holders) == 0 && p.Origin == l.Placement.Origin
		})
		all[2].reconnect()
		waittest.Eventually(t, "held again", func() bool {
			p, _, _ := all[0].Lookup(l.Placement.Stream)
			return !p.Orphaned && len(p.Holders) == 1 && p.Generation == l.Placement.Generation
		})
	})
}

func TestLostHoldIsReclaimed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		l := acquire(t, all[2], want("s"))
		if _, err := all[0].Propose(t.Context(), fsm.Release{
			Stream: l.Placement.Stream, Generation: l.Placement.Generation, Holder: fsm.Holder{Peer: "c", Epoch: 1},
		}); err != nil {
			t.Fatal(err)
		}
		waittest.Eventually(t, "held again", func() bool { return slices.Equal(holders(all[0], l.Placement.Stream), []string{"c"}) })
		all[2].Release(l)
		waittest.Eventually(t, "released", func() bool { return len(holders(all[0], l.Placement.Stream)) == 0 })
	})
}

// idleOnDrainingOrigin returns a placement without holders on an origin that drains.
func idleOnDrainingOrigin(t *testing.T, all []*peer) lb.Placement {
	t.Helper()
	l := acquire(t, all[0], want("s"))
	if err := all[0].Drain(t.Context(), l.Origin.ID, time.Time{}); err != nil {
		t.Fatal(err)
	}
	all[0].Release(l)
	waittest.Eventually(t, "released", func() bool { return len(holders(all[2], l.Placement.Stream)) == 0 })
	return l.Placement
}

// The draining origin would refuse the reclaim, and the session would have no placement.
func TestLaggingPeerStartsNoSessionOnAnExpiredPlacementOfADrainingOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		idle := idleOnDrainingOrigin(t, all)
		all[2].disconnect()
		waittest.Within(t, 2*fsm.ReleaseAfter, "expired", func() bool {
			_, _, placed := all[0].Lookup(idle.Stream)
			return !placed
		})
		all[2].reconnectLagging()
		l := acquire(t, all[2], want("s"))
		if p, _, _ := all[0].Lookup(idle.Stream); l.Origin.ID == idle.Origin || p.Generation != l.Placement.Generation {
			t.Errorf("the session is on %+v; want the leader's %+v, on another origin", l.Placement, p)
		}
	})
}

func TestIdlePlacementOfADrainingOriginIsServedWithAndWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		idle := idleOnDrainingOrigin(t, all)
		all[2].disconnect()
		for _, p := range []*peer{all[2], all[1]} {
			if l := acquire(t, p, want("s")); l.Placement.Generation != idle.Generation {
				t.Errorf("the session is on %+v; want %+v", l.Placement, idle)
			}
		}
	})
}

// The cluster loses an origin that has sessions. Its next heartbeat registers it again.
func TestStreamIsReclaimedWhenOriginReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		l := acquire(t, all[2], want("s"))
		before := all[0].log.len()
		if _, err := all[0].Propose(t.Context(), fsm.RemoveOrigin{ID: l.Origin.ID}); err != nil {
			t.Fatal(err)
		}
		waittest.Eventually(t, "the reclaim is refused", func() bool { return all[0].log.hasPlace(before, l.Placement.Stream) })
		if err := all[1].Register(t.Context(), lb.Registration{Origin: l.Origin}); err != nil {
			t.Fatal(err)
		}
		waittest.Eventually(t, "held where it was", func() bool {
			p, _, _ := all[0].Lookup(l.Placement.Stream)
			return p.Origin == l.Origin.ID && slices.Equal(holders(all[0], l.Placement.Stream), []string{"c"})
		})
	})
}

// The cluster loses a placement that has sessions, and its origin then fills up.
func TestStreamIsReclaimedWhenOriginHasCapacity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		l := acquire(t, all[2], want("s"))
		full := l.Origin
		other := want("other").Stream
		holder := fsm.Holder{Peer: "d", Epoch: 1}
		full.MaxStreams = 1
		before := all[0].log.len()
		results, err := all[0].Propose(t.Context(), fsm.RemoveOrigin{ID: full.ID}, fsm.PutOrigin{Origin: full},
			fsm.Place{Stream: other, Origin: full.ID, Incarnation: full.Incarnation, Holder: holder})
		if err != nil {
			t.Fatal(err)
		}
		waittest.Eventually(t, "the reclaim is refused", func() bool { return all[0].log.hasPlace(before, l.Placement.Stream) })
		if _, err := all[0].Propose(t.Context(), fsm.Undo{Stream: other, Generation: results[2].Placement.Generation, Holder: holder}); err != nil {
			t.Fatal(err)
		}
		waittest.Eventually(t, "held where it was", func() bool {
			p, _, _ := all[0].Lookup(l.Placement.Stream)
			return p.Origin == full.ID && slices.Equal(holders(all[0], l.Placement.Stream), []string{"c"})
		})
	})
}

// An encoder often reconnects through another peer before its old connection ends.
func TestStreamIsPublishedUntilItsLastPublisherLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		w := want("s")
		w.Publish = true
		old := acquire(t, all[1], w)
		present := acquire(t, all[2], w)
		publishing := func() bool { p, _, _ := all[0].Lookup(w.Stream); return p.Publishing }
		waittest.Eventually(t, "both hold", func() bool { return len(holders(all[0], w.Stream)) == 2 })
		all[1].Release(old)
		waittest.Eventually(t, "one is left, and publishes", func() bool { return len(holders(all[0], w.Stream)) == 1 && publishing() })
		all[2].Release(present)
		waittest.Eventually(t, "no publisher is left", func() bool { return len(holders(all[0], w.Stream)) == 0 && !publishing() })
	})
}

func TestCanceledAcquireLeavesNoHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		w := want("s")
		for range 50 { // some are canceled before the leader places them, some after
			ctx, cancel := context.WithCancel(t.Context())
			gone := make(chan struct{})
			go func() {
				defer close(gone)
				if l, err := all[1].Acquire(ctx, w); err == nil {
					all[1].Release(l)
				}
			}()
			cancel()
			<-gone
		}
		waittest.Eventually(t, "no holder is left", func() bool { return len(holders(all[0], w.Stream)) == 0 })
	})
}

func TestLoadIsVisibleAtEveryPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		o, _ := all[1].Origin("x")
		r := lb.Registration{Origin: o.Origin, Load: &lb.Load{CPUPercent: 70}}
		if err := all[1].Register(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		for i, p := range all {
			waittest.Eventually(t, fmt.Sprintf("peer %d knows the load", i), func() bool {
				o, _ := p.Origin("x")
				return o.Load != nil && o.Load.CPUPercent == 70 && !o.LastSeen.IsZero()
			})
		}
	})
}

func TestHeartbeatsOfManyOriginsComeOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		for i := range 20 {
			if err := all[1].Register(t.Context(), lb.Registration{Origin: fakeOrigin(fmt.Sprint("more", i))}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(3 * time.Second)
		o, _ := all[1].Origin("x")
		if err := all[1].Register(t.Context(), lb.Registration{Origin: o.Origin, Load: &lb.Load{CPUPercent: 70}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3500 * time.Millisecond)
		o, _ = all[2].Origin("x")
		if o.Load != nil {
			t.Errorf("load = %+v without a request; want none", o.Load)
		}
		began := time.Now()
		err := all[2].SyncHeartbeats(t.Context())
		o, _ = all[2].Origin("x")
		if err != nil || o.Load == nil || o.Load.CPUPercent != 70 || time.Since(began) > 0 {
			t.Errorf("SyncHeartbeats = %v after %v, load = %+v; want 70 %% at once", err, time.Since(began), o.Load)
		}
		time.Sleep(3 * time.Second)
		all[2].mute.Store(true)
		err = all[2].SyncHeartbeats(t.Context())
		if !errors.Is(err, lb.ErrUndecided) {
			t.Errorf("SyncHeartbeats without an answer = %v; want ErrUndecided", err)
		}
	})
}

// Each entry costs every peer a disk write, and most heartbeats change nothing.
func TestHeartbeatsAreNotInTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := peers(t, 3)
		o := fakeOrigin("x")
		register := func(p *peer, cpu float64) {
			t.Helper()
			if err := p.Register(t.Context(), lb.Registration{Origin: o, Load: &lb.Load{CPUPercent: cpu}}); err != nil {
				t.Fatal(err)
			}
		}
		register(all[1], 1)
		before := all[0].log.len()
		const beats = 20
		for n := range beats {
			for _, p := range all {
				register(p, float64(n))
			}
		}
		waittest.Eventually(t, "all peers know the last load", func() bool {
			return !slices.ContainsFunc(all, func(p *peer) bool {
				o, _ := p.Origin("x")
				return o.Load == nil || o.Load.CPUPercent != beats-1
			})
		})
		if more := all[0].log.len() - before; more != 0 {
			t.Errorf("%d heartbeats that say nothing new made %d entries; want none", beats*len(all), more)
		}
	})
}

// JSON cannot encode infinity, and reports also renew the peer's lease.
func TestInfiniteLoadDoesNotBlockReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := threePeers(t)
		l := acquire(t, all[1], want("s"))
		before := all[0].log.len()
		if err := all[1].Register(t.Context(), lb.Registration{Origin: l.Origin, Load: &lb.Load{CPUPercent: math.Inf(1)}}); err != nil {
			t.Fatal(err)
		}
		after(10 * time.Second)
		if commands := all[0].log.since(before); len(commands) > 0 {
			t.Errorf("the log got %d commands, first %T; want none", len(commands), commands[0])
		}
	})
}
