package gossip_test

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"srsx/cluster/membership/gossip"
	"srsx/test/kit/waittest"
)

func TestSplitHealsAfterBothSidesGaveUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		a := lan.start(t, "a")
		b := lan.start(t, "b")
		c := lan.start(t, "c")
		b.joins(t, a)
		c.joins(t, a)
		waittest.Eventually(t, "c sees b", func() bool { return c.sees("b", gossip.Alive) && b.sees("c", gossip.Alive) })
		lan.cut(1, c)
		waittest.Eventually(t, "each side sees the other fail", func() bool {
			return a.sees("c", gossip.Failed) && b.sees("c", gossip.Failed) && c.sees("a", gossip.Failed) && c.sees("b", gossip.Failed)
		})
		// Longer than memberlist gossips to dead nodes, so only a rejoin can heal the partition.
		never(t, 2*time.Second, "a side reaches the other through the cut", func() bool { return a.sees("c", gossip.Alive) })
		lan.heal()
		waittest.Eventually(t, "both sides are one again", func() bool {
			return a.sees("c", gossip.Alive) && b.sees("c", gossip.Alive) && c.sees("a", gossip.Alive) && c.sees("b", gossip.Alive)
		})
	})
}

// An isolated peer may not have declared the others failed yet, so it does not rejoin them.
func TestPeerThatWasCutOffIsBackSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		slow := func(c *gossip.Config) {
			c.Rejoin = time.Hour // recovery must not rely on periodic rounds
			c.Tune(func(mc *memberlist.Config) {
				fastTimers(mc)
				mc.PushPullInterval = time.Hour
				mc.SuspicionMaxTimeoutMult = 10000
			})
		}
		a := lan.start(t, "a", slow)
		b := lan.start(t, "b", slow)
		c := lan.start(t, "c", slow)
		d := lan.start(t, "d", slow)
		all := []*peer{a, b, c}
		for _, p := range []*peer{b, c, d} {
			p.joins(t, a)
		}
		waittest.Eventually(t, "all have met", func() bool {
			return b.sees("c", gossip.Alive) && c.sees("b", gossip.Alive) && b.sees("d", gossip.Alive) && c.sees("d", gossip.Alive)
		})
		// With fewer than four members, memberlist ignores SuspicionMaxTimeoutMult.
		waittest.Eventually(t, "d knows all peers", func() bool { return len(d.Members()) == 4 })
		lan.cut(1, d)
		waittest.Eventually(t, "d fails", func() bool {
			return !slices.ContainsFunc(all, func(p *peer) bool { return !p.sees("d", gossip.Failed) })
		})
		// Longer than the settling period, in which peers rejoin constantly.
		never(t, 12*time.Second, "d gives up", func() bool { return !d.sees("a", gossip.Alive) })
		lan.heal()
		waittest.Eventually(t, "d is back", func() bool {
			return !slices.ContainsFunc(all, func(p *peer) bool { return !p.sees("d", gossip.Alive) })
		})
	})
}

func TestPeerAtANewAddressIsTheSamePeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		slow := func(c *gossip.Config) {
			c.Rejoin = time.Minute // recovery must not rely on periodic rounds
			c.Tune(func(mc *memberlist.Config) {
				fastTimers(mc)
				mc.GossipToTheDeadTime = time.Minute
				mc.PushPullInterval = time.Minute
				mc.SuspicionMult = 60 // 12 s, as in production: longer than peers take to settle
			})
		}
		a := lan.start(t, "a", slow)
		b := lan.start(t, "b", slow)
		c := lan.start(t, "c", slow)
		b.joins(t, a)
		c.joins(t, a)
		waittest.Eventually(t, "all have met", func() bool { return c.sees("b", gossip.Alive) && b.sees("c", gossip.Alive) })
		old := b.Addr()
		b2 := b.restart(t, freshPort, func(c *gossip.Config) { c.Meta.ClusterAddr = "elsewhere.test:12026" })
		b2.joins(t, a)
		for _, p := range []*peer{a, c} {
			waittest.Eventually(t, p.cfg.Meta.Name+" signals that b has moved", func() bool {
				return p.signaled(func(m gossip.Member) bool {
					return m.ID == b.cfg.Meta.ID && m.Gossip != old && m.Gossip == b2.Addr() && m.ClusterAddr == "elsewhere.test:12026"
				})
			})
			waittest.Eventually(t, p.cfg.Meta.Name+" sees b alive", func() bool { return p.sees("b", gossip.Alive) })
			if got := len(p.Members()); got != 3 {
				t.Errorf("%s has %d members; want 3", p.cfg.Meta.Name, got)
			}
		}
		waittest.Eventually(t, "b reports no problem", func() bool { return b2.Why() == "" })
	})
}

func TestQuickRestartIsAnUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		a := lan.start(t, "a")
		b := lan.start(t, "b")
		b.joins(t, a)
		waittest.Eventually(t, "a sees b", func() bool { return a.sees("b", gossip.Alive) })
		b2 := b.restart(t, listenOn(b.Addr()), func(c *gossip.Config) { c.Meta.Version = "1.1" })
		b2.joins(t, a)
		waittest.Eventually(t, "a knows the new run of b", func() bool {
			m, _ := a.member("b")
			return m.State == gossip.Alive && m.Meta == b2.cfg.Meta
		})
		waittest.Eventually(t, "a signals the new epoch", func() bool {
			return a.signaled(func(m gossip.Member) bool { return m.Epoch == 2 && m.Gossip == b.Addr() })
		})
	})
}

func TestAllMovedButOneFindEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		remember := func(c *gossip.Config) { c.PeersFile = filepath.Join(t.TempDir(), "peers") }
		a := lan.start(t, "a", remember)
		b := lan.start(t, "b", remember)
		c := lan.start(t, "c", remember)
		b.joins(t, a)
		c.joins(t, a)
		waittest.Eventually(t, "all have met", func() bool { return c.sees("b", gossip.Alive) && b.sees("c", gossip.Alive) })
		at := a.Addr()
		for _, p := range []*peer{a, b, c} {
			p.stop()
		}
		// b and c have no seeds. They find a through their files, and each other through a.
		b2 := b.restart(t, freshPort)
		c2 := c.restart(t, freshPort)
		if !b2.sees("a", gossip.Failed) || !b2.sees("c", gossip.Failed) {
			t.Errorf("b starts with %+v; want a and c as members that failed", b2.Members())
		}
		a2 := a.restart(t, listenOn(at))
		waittest.Eventually(t, "all see all", func() bool {
			for _, p := range []*peer{a2, b2, c2} {
				if !p.sees("a", gossip.Alive) || !p.sees("b", gossip.Alive) || !p.sees("c", gossip.Alive) {
					return false
				}
			}
			return true
		})
	})
}

func TestForcedLeaveOverridesStaleGossip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		a := lan.start(t, "a")
		b := lan.start(t, "b")
		c := lan.start(t, "c")
		b.joins(t, a)
		c.joins(t, a)
		waittest.Eventually(t, "all have met", func() bool { return c.sees("b", gossip.Alive) && b.sees("c", gossip.Alive) })
		if err := a.ForceLeave(t.Context(), "unknown"); !errors.Is(err, gossip.ErrUnknownMember) {
			t.Errorf("ForceLeave of unknown = %v; want ErrUnknownMember", err)
		}
		// c is cut off and does not hear that b failed and was declared gone.
		lan.cut(1, c)
		b.stop()
		waittest.Eventually(t, "a sees both fail", func() bool { return a.sees("b", gossip.Failed) && a.sees("c", gossip.Failed) })
		if err := a.ForceLeave(t.Context(), b.cfg.Meta.ID); err != nil {
			t.Fatalf("ForceLeave = %v", err)
		}
		if !a.sees("b", gossip.Left) {
			t.Error("a does not see b left when ForceLeave returns")
		}
		waittest.Eventually(t, "c sees b fail", func() bool { return c.sees("b", gossip.Failed) })
		lan.heal()
		waittest.Eventually(t, "c hears that b is gone", func() bool { return c.sees("b", gossip.Left) })
		never(t, 1500*time.Millisecond, "stale gossip revives b", func() bool { return !a.sees("b", gossip.Left) })
		a2 := a.restart(t, freshPort)
		a2.joins(t, c)
		waittest.Eventually(t, "the restarted a sees c", func() bool { return a2.sees("c", gossip.Alive) })
		b2 := b.restart(t, freshPort)
		b2.joins(t, c)
		waittest.Eventually(t, "b is a member again after its next start", func() bool {
			return c.sees("b", gossip.Alive) && a2.sees("b", gossip.Alive)
		})
	})
}

// An operator need not wait until gossip has noticed that a peer is dead.
func TestForcedLeaveOfAPeerThatHasJustDied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		a := lan.start(t, "a")
		b := lan.start(t, "b")
		c := lan.start(t, "c")
		b.joins(t, a)
		c.joins(t, a)
		waittest.Eventually(t, "all have met", func() bool { return c.sees("b", gossip.Alive) && b.sees("c", gossip.Alive) })
		b.stop()
		if err := a.ForceLeave(t.Context(), b.cfg.Meta.ID); err != nil {
			t.Fatalf("ForceLeave = %v", err)
		}
		if !a.sees("b", gossip.Left) {
			t.Error("a does not see b left when ForceLeave returns")
		}
		waittest.Eventually(t, "c hears that b is gone", func() bool { return c.sees("b", gossip.Left) })
	})
}

func TestForcedLeaveOfALivePeerHoldsUntilItsNextStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		a := lan.start(t, "a")
		b := lan.start(t, "b")
		b.joins(t, a)
		waittest.Eventually(t, "a sees b", func() bool { return a.sees("b", gossip.Alive) })
		if err := a.ForceLeave(t.Context(), b.cfg.Meta.ID); err != nil {
			t.Fatal(err)
		}
		waittest.Eventually(t, "b says why it is no member", func() bool { return strings.Contains(b.Why(), "start it again") })
		if err := b.UpdateMeta(func(m *gossip.Meta) { m.NonVoter = true }); err != nil {
			t.Fatal(err)
		}
		never(t, time.Second, "a takes b for a member while it runs on", func() bool { return !a.sees("b", gossip.Left) })
		b2 := b.restart(t, freshPort)
		b2.joins(t, a)
		waittest.Eventually(t, "a sees b again", func() bool { return a.sees("b", gossip.Alive) && b2.Why() == "" })
	})
}
