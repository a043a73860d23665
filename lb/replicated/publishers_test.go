package replicated_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/replicated"
	"srsx/test/kit/waittest"
)

func TestPublicationEndsWithItsPeer(t *testing.T) {
	for _, lease := range []time.Duration{3 * time.Second, 30 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			all := peers(t, 3, func(_ int, c *replicated.Config) { c.LeaseTTL = lease })
			registerOrigins(t, all[0].Balancer, "o1")
			stays := all[1]
			lost := all[2]
			open := func(p *peer, name string, publish bool) {
				w := want(name)
				w.Publish = publish
				acquire(t, p, w)
			}
			publishing := func(name string) bool {
				p, _, _ := all[0].Lookup(want(name).Stream)
				return p.Publishing
			}
			open(lost, "alone", true)
			open(lost, "watched", true)
			open(stays, "watched", false)
			open(lost, "elsewhere", false)
			open(stays, "elsewhere", true)
			after(time.Second)
			lost.disconnect()
			after(10 * time.Second)
			if publishing("alone") || publishing("watched") {
				t.Error("the streams of a lost peer are still published after ten seconds")
			}
			after(time.Minute)
			if slices.ContainsFunc(all[0].History(want("elsewhere").Stream), func(e lb.Event) bool { return e.Kind == lb.StreamUnpublish }) {
				t.Error("a stream was unpublished that the lost peer only played")
			}
			lost.reconnect()
			waittest.Eventually(t, "published again after a partition", func() bool { return publishing("alone") && publishing("watched") })
		})
	}
}

// A claim is a Place with Publish. In each case it is in the name of peer b, which has only a viewer.
func TestClaimWithoutAPublisher(t *testing.T) {
	stream := want("s").Stream
	claim := fsm.Place{Stream: stream, Holder: fsm.Holder{Peer: "b", Epoch: 1}, Publish: true}

	publisher := want("s")
	publisher.Publish = true

	run := func(name string, published bool, steps func(t *testing.T, a *peer, end fsm.Command)) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				all := peers(t, 2)
				registerOrigins(t, all[0].Balancer, "o1")
				viewer := acquire(t, all[1], want("s"))

				steps(t, all[0], fsm.Unpublish{Stream: stream, Generation: viewer.Placement.Generation})
				after(time.Second)

				if p, _, _ := all[0].Lookup(stream); p.Publishing != published {
					t.Errorf("published: %v, want %v", p.Publishing, published)
				}
			})
		})
	}

	run("is taken back", false, func(t *testing.T, a *peer, _ fsm.Command) {
		t.Helper()
		commit(t, a, claim)
	})

	// Any holder may restore a published stream after Redis has lost its data.
	run("leaves another peer's publisher", true, func(t *testing.T, a *peer, end fsm.Command) {
		t.Helper()
		acquire(t, a, publisher)
		after(time.Second)
		commit(t, a, end, claim)
	})
}

func commit(t *testing.T, p *peer, commands ...fsm.Command) {
	t.Helper()

	if _, err := p.Propose(t.Context(), commands...); err != nil {
		t.Fatal(err)
	}
}

// The peer may only be cut off, and still feed that origin.
func TestStreamOfASilentPeerKeepsItsPlacementAfterOthersHaveLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := peers(t, 3)
		registerOrigins(t, all[0].Balancer, "o1")
		isPlaced := func(name string) bool {
			_, _, placed := all[0].Lookup(want(name).Stream)
			return placed
		}

		publisher := want("fed")
		publisher.Publish = true
		acquire(t, all[2], publisher)
		after(time.Second)
		all[2].disconnect()
		after(time.Minute)

		rival := acquire(t, all[1], publisher)
		after(time.Second)
		all[1].Release(rival)
		all[1].Release(acquire(t, all[1], want("other")))
		after(2 * fsm.ReleaseAfter)
		if !isPlaced("fed") || isPlaced("other") {
			t.Errorf("placed: the silent peer's stream %t, another %t; want only the first", isPlaced("fed"), isPlaced("other"))
		}

		after(fsm.OrphanAfter)
		if isPlaced("fed") {
			t.Error("the stream of a dead peer keeps its placement for good")
		}
	})
}
