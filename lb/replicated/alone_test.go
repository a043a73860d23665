package replicated_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/replicated"
)

// twoHosts has the leader with the origin x, and a replica with y.
type twoHosts struct {
	leader, replica *peer
	isXSilent       atomic.Bool
}

func withTwoHosts(t *testing.T, maxStreams uint32, test func(*testing.T, *twoHosts)) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) {
		h := &twoHosts{}
		all := peers(t, 2, func(_ int, c *replicated.Config) {
			c.ServeAlone = func() bool { return true }
			c.LeaseTTL = time.Hour
			c.Policy.Limits.Default.Connections = 110 // of which 10 are for checks
			c.Probe = func(_ context.Context, o lb.Origin) error {
				if o.ID == "x" && h.isXSilent.Load() {
					return context.DeadlineExceeded
				}

				return nil
			}
		})
		h.leader = all[0]
		h.replica = all[1]

		members := []group.Member{
			{ID: "a", Name: "a", State: group.Alive, Addr: netip.MustParseAddr("192.0.2.1")},
			{ID: "b", Name: "b", State: group.Alive, Addr: netip.MustParseAddr("192.0.2.2")},
		}
		for i, p := range all {
			p.group.Connect(group.Backend{AskLeader: p.Ask, AskVoters: p.Majority, Known: func() []group.Member { return members }})

			o := fakeOrigin("xy"[i : i+1])
			o.IP = members[i].Addr.String()
			o.MaxStreams = maxStreams
			if err := p.Register(t.Context(), lb.Registration{Origin: o}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Second)

		test(t, h)
	})
}

func (h *twoHosts) split() {
	h.replica.disconnect()
	time.Sleep(10 * time.Second)
}

func encoderOf(name string, avoid ...lb.OriginID) lb.Want {
	return lb.Want{Stream: want(name).Stream, Protocol: lb.RTMP, Publish: true, Avoid: avoid}
}

func tryAcquire(p *peer, w lb.Want) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()

	_, err := p.Acquire(ctx, w)

	return err
}

// fill counts the calls that succeed in a row.
func fill(take func(n int) error) (n int) {
	for n < 1000 && take(n) == nil {
		n++
	}

	return n
}

func TestPeerAloneServesOnlyItsOwnEncoders(t *testing.T) {
	withTwoHosts(t, 0, func(t *testing.T, h *twoHosts) { //nolint:thelper // it is the test
		old := acquire(t, h.leader, encoderOf("cam", "y"))
		h.isXSilent.Store(true)
		h.split()

		ended := acquire(t, h.replica, encoderOf("ended"))
		acquire(t, h.replica, want("ended"))
		h.replica.Release(ended)

		for _, name := range []string{"cam", "unknown", "ended"} {
			if err := tryAcquire(h.replica, want(name)); !errors.Is(err, lb.ErrAlone) {
				t.Errorf("a viewer of %s gets %v; want %v", name, err, lb.ErrAlone)
			}
		}

		acquire(t, h.replica, encoderOf("cam"))
		page, total := h.replica.List(lb.ListQuery{Prefix: "live/c", Count: 9})
		if total != 1 || page[0].Origin != "y" || h.replica.Leads() {
			t.Errorf("placements = %v; want cam on y, at a peer that does not lead", page)
		}

		h.isXSilent.Store(false)
		h.replica.reconnect()
		time.Sleep(10 * time.Second)
		here := acquire(t, h.replica, want("cam")).Origin.ID
		there := acquire(t, h.leader, want("cam")).Origin.ID
		if here != "y" || there != "x" {
			t.Errorf("with two encoders, the viewers go to %s and %s; want each at that of its peer", here, there)
		}

		h.leader.Release(old)
		time.Sleep(time.Second)
		if p, _, _ := h.leader.Lookup(want("cam").Stream); p.Origin != "y" || !p.Publishing {
			t.Errorf("placement = %+v; want it with the encoder that is left", p)
		}
	})
}

func TestPeerAloneWithdrawsItsOwnOldPublication(t *testing.T) {
	withTwoHosts(t, 0, func(t *testing.T, h *twoHosts) { //nolint:thelper // it is the test
		old := acquire(t, h.replica, encoderOf("cam", "y"))
		acquire(t, h.leader, want("cam"))
		h.isXSilent.Store(true)

		h.replica.disconnect()
		time.Sleep(2 * time.Second) // too short for the leader's audit
		acquire(t, h.replica, encoderOf("cam"))
		h.replica.Release(old)

		h.replica.reconnect()
		time.Sleep(time.Second)
		if p, _, _ := h.leader.Lookup(want("cam").Stream); p.Origin != "y" || !p.Publishing {
			t.Errorf("placement = %+v; want it published on y", p)
		}
	})
}

func TestPeerAloneSeesTheEndOfALoggedShow(t *testing.T) {
	withTwoHosts(t, 0, func(t *testing.T, h *twoHosts) { //nolint:thelper // it is the test
		own := acquire(t, h.replica, encoderOf("own"))
		acquire(t, h.leader, want("own"))
		acquire(t, h.leader, encoderOf("other"))
		h.split()
		h.replica.Release(own)

		for name, isPublished := range map[string]bool{"own": false, "other": true} {
			if p, _, _ := h.replica.Lookup(want(name).Stream); p.Publishing != isPublished {
				t.Errorf("%s is published: %t", name, p.Publishing)
			}
		}
	})
}

func TestPeersAloneShareTheLimits(t *testing.T) {
	seats := func(p *peer) int {
		y, _ := p.Origin("y")
		return fill(func(int) error { return p.TakeSeat(context.Background(), y.Origin) })
	}
	streams := func(p *peer) int {
		return fill(func(n int) error { return tryAcquire(p, encoderOf(fmt.Sprint(p.group.Self().ID, n), "x")) })
	}

	for name, test := range map[string]struct {
		maxStreams uint32
		count      func(*peer) int
		limit      int
	}{"viewers": {0, seats, 100}, "encoders": {0, streams, 100}, "max_streams": {6, streams, 6}} {
		withTwoHosts(t, test.maxStreams, func(t *testing.T, h *twoHosts) { //nolint:thelper // it is the test
			h.split()

			a := test.count(h.leader)
			b := test.count(h.replica)
			if a+b > test.limit || min(a, b) < test.limit/3 {
				t.Errorf("%s: the sides take %d and %d; want about half of %d each", name, a, b, test.limit)
			}
		})

		withTwoHosts(t, test.maxStreams, func(t *testing.T, h *twoHosts) { //nolint:thelper // it is the test
			h.isXSilent.Store(true)
			h.split()

			if n := test.count(h.replica); n != test.limit {
				t.Errorf("%s: the last host takes %d; want %d", name, n, test.limit)
			}
		})
	}
}
