package gossip_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/membership/gossip"
	"srsx/test/kit/waittest"
)

func TestPeersExchangeMetadata(t *testing.T) {
	t.Parallel()
	a := start(t, "a")
	b := start(t, "b", func(c *gossip.Config) { c.Meta.NonVoter = true })
	c := start(t, "c", func(c *gossip.Config) { c.Meta.Expect = 3 })
	b.joins(t, a)
	c.joins(t, b)
	for _, p := range []*peer{a, b, c} {
		for _, other := range []*peer{a, b, c} {
			name := other.cfg.Meta.Name
			waittest.Eventually(t, p.cfg.Meta.Name+" sees "+name, func() bool { return p.sees(name, gossip.Alive) })
			m, _ := p.member(name)
			if m.Meta != other.cfg.Meta {
				t.Errorf("%s knows %+v; want %+v", p.cfg.Meta.Name, m.Meta, other.cfg.Meta)
			}
			if m.Gossip != other.Addr() {
				t.Errorf("%s reaches %s at %s; want %s", p.cfg.Meta.Name, name, m.Gossip, other.Addr())
			}
		}
		if why := p.Why(); why != "" {
			t.Errorf("Why of %s = %q; want nothing", p.cfg.Meta.Name, why)
		}
	}
	waittest.Eventually(t, "a signals that c joined", func() bool {
		return a.signaled(func(m gossip.Member) bool { return m.State == gossip.Alive && m.Name == "c" })
	})
}

func TestPeersMeetOverIPv6(t *testing.T) {
	t.Parallel()
	six := func(c *gossip.Config) { c.Listen = "[::1]:0" }
	a := start(t, "a", six)
	b := start(t, "b", six)
	b.joins(t, a)
	waittest.Eventually(t, "they see each other", func() bool { return a.sees("b", gossip.Alive) && b.sees("a", gossip.Alive) })
}

func TestMetadataUpdateSpreads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		a := lan.start(t, "a")
		b := lan.start(t, "b")
		b.joins(t, a)
		if err := a.UpdateMeta(func(m *gossip.Meta) { m.Cluster = clusterA }); err != nil {
			t.Fatal(err)
		}
		waittest.Eventually(t, "b hears of the cluster of a", func() bool {
			return b.signaled(func(m gossip.Member) bool {
				return m.Name == "a" && m.Cluster == clusterA
			})
		})
		if err := a.UpdateMeta(func(m *gossip.Meta) { m.Name = "" }); err == nil {
			t.Error("UpdateMeta to no name = nil; want an error")
		}
		if m, _ := a.member("a"); m.Cluster != clusterA {
			t.Errorf("own description = %+v; want the one before the refused change", m.Meta)
		}
	})
}

func TestStoppedPeerStaysAMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		a := lan.start(t, "a")
		b := lan.start(t, "b")
		b.joins(t, a)
		b.stop()
		waittest.Eventually(t, "a sees b fail", func() bool { return a.sees("b", gossip.Failed) })
		waittest.Eventually(t, "a signals that b failed", func() bool {
			return a.signaled(func(m gossip.Member) bool { return m.State == gossip.Failed && m.Name == "b" })
		})
		// Longer than memberlist itself remembers it.
		never(t, 2*time.Second, "a forgets b or takes it for left", func() bool { return !a.sees("b", gossip.Failed) })
	})
}

func TestLeaveIsNotAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		a := lan.start(t, "a")
		b := lan.start(t, "b")
		c := lan.start(t, "c")
		b.joins(t, a)
		c.joins(t, a)
		waittest.Eventually(t, "c sees b", func() bool { return c.sees("b", gossip.Alive) })
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		if err := b.Leave(ctx); err != nil {
			t.Fatalf("Leave = %v", err)
		}
		b.stop() // the departure was sent, but may not be processed yet
		for _, p := range []*peer{a, c} {
			waittest.Eventually(t, p.cfg.Meta.Name+" sees that b left", func() bool { return p.sees("b", gossip.Left) })
		}
		never(t, 2*time.Second, "a or c takes b for failed", func() bool {
			return a.sees("b", gossip.Failed) || c.sees("b", gossip.Failed)
		})
		late := lan.start(t, "late")
		late.joins(t, a)
		b2 := b.restart(t, freshPort)
		b2.joins(t, late)
		waittest.Eventually(t, "all see b alive after its next start", func() bool {
			return a.sees("b", gossip.Alive) && c.sees("b", gossip.Alive) && late.sees("b", gossip.Alive)
		})
	})
}

func TestJoinSaysInOneLineWhatFailed(t *testing.T) {
	a := start(t, "a")
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closed := free.Addr().String()
	_ = free.Close()
	requireRefusal(t, a, []string{closed, "invalid:0"}, closed+": dial", "connection refused", "invalid:0")
}

// A call that started during Close would race with its wait for the calls.
func TestClosedPeerStartsNoJoin(t *testing.T) {
	t.Parallel()
	a := start(t, "a")
	b := start(t, "b")
	b.stop()
	requireRefusal(t, b, []string{a.Addr().String()}, a.Addr().String()+": "+net.ErrClosed.Error())
}

func TestJoiningOwnAddressFails(t *testing.T) {
	t.Parallel()
	a := start(t, "a")
	alias := start(t, "b", func(c *gossip.Config) { c.Listen = ":0"; c.Advertise = "127.0.0.1" })
	for _, p := range []*peer{a, alias} {
		own := p.Addr().String()
		if p == alias {
			own = fmt.Sprintf("127.0.0.9:%d", p.Addr().Port()) // the same listener by another address
		}
		requireRefusal(t, p, []string{own}, "itself")
	}
}

func TestJoinWaitsForTheSeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		a := lan.start(t, "a")
		addr := a.Addr()
		a.stop()
		b := lan.start(t, "b")
		if err := joinWithin(t, b, 100*time.Millisecond, addr.String()); err == nil {
			t.Fatal("Join of a stopped seed = nil")
		}
		joined := make(chan error, 1)
		go func() { joined <- joinWithin(t, b, timeout, addr.String()) }()
		a.restart(t, listenOn(addr))
		if err := <-joined; err != nil {
			t.Errorf("Join of a seed that comes late = %v", err)
		}
	})
}

func TestSeedsAreResolvedAgainToAllAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		a := lan.start(t, "a")
		b := lan.start(t, "b")
		var answer atomic.Pointer[[]netip.Addr]
		var asked atomic.Int32
		answer.Store(&[]netip.Addr{})
		// One port for all: the addresses differ.
		port := a.Addr().Port()
		b2 := b.restart(t, func(c *gossip.Config) { c.Listen = fmt.Sprintf("127.0.0.2:%d", port) })
		c := lan.start(t, "c", func(c *gossip.Config) {
			c.Seeds = []string{fmt.Sprintf("peers.test:%d", port)}
			c.Lookup(func(_ context.Context, host string) ([]netip.Addr, error) {
				asked.Add(1)
				if found := *answer.Load(); len(found) > 0 {
					return found, nil
				}
				return nil, errors.New("no such host " + host)
			})
		})
		waittest.Eventually(t, "Why names the name that is not found", func() bool { return strings.Contains(c.Why(), "no such host peers.test") })
		before := asked.Load()
		answer.Store(&[]netip.Addr{a.Addr().Addr(), b2.Addr().Addr()})
		waittest.Eventually(t, "c meets both", func() bool { return c.sees("a", gossip.Alive) && c.sees("b", gossip.Alive) })
		if asked.Load() == before {
			t.Error("the name was not looked up again")
		}
		waittest.Eventually(t, "Why is empty", func() bool { return c.Why() == "" })
	})
}

func TestTriedClosesUnlessASeedRefuses(t *testing.T) {
	keyed := func(c *gossip.Config) { c.Keyring = newKeyring(t, 1) }
	for name, c := range map[string]struct {
		as     string
		change func(*gossip.Config)
		closed bool
	}{
		"no seeds":        {"b", func(c *gossip.Config) { c.Seeds = nil }, true},
		"seed is down":    {"b", func(c *gossip.Config) { c.Seeds = []string{"127.0.0.1:1"} }, true},
		"met a cluster":   {"b", keyed, true},
		"another key":     {"b", func(c *gossip.Config) { c.Keyring = newKeyring(t, 2) }, false},
		"another cluster": {"b", func(c *gossip.Config) { keyed(c); c.Label = "other" }, false},
		"name is taken":   {"a", keyed, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lan := newNetwork(t)
				a := lan.start(t, "a", keyed, inCluster(clusterA))
				p := lan.start(t, c.as, func(g *gossip.Config) { g.Seeds = []string{a.Addr().String()} }, c.change)
				if !c.closed {
					waittest.Eventually(t, "it says why", func() bool { return p.Why() != "" })
					never(t, time.Second, "Tried is closed", func() bool { return isClosed(p.Tried()) })
					return
				}
				waittest.Eventually(t, "Tried is closed", func() bool { return isClosed(p.Tried()) })
				if m, _ := p.member("a"); name == "met a cluster" && m.Cluster != clusterA {
					t.Errorf("when Tried is closed a is %+v; want its cluster known", m)
				}
			})
		})
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestSendDeliversPayload(t *testing.T) {
	t.Parallel()
	type message struct{ from, text string }
	received := make(chan message, 1)
	a := start(t, "a", func(c *gossip.Config) {
		c.OnMessage = func(from string, payload []byte) { received <- message{from, string(payload)} }
	})
	b := start(t, "b")
	if err := b.Send(t.Context(), a.cfg.Meta.ID, []byte("x")); !errors.Is(err, gossip.ErrNotAlive) {
		t.Errorf("Send to a peer not met = %v; want ErrNotAlive", err)
	}
	b.joins(t, a)
	if err := b.Send(t.Context(), a.cfg.Meta.ID, []byte("hello")); err != nil {
		t.Fatalf("Send = %v", err)
	}
	select {
	case m := <-received:
		if m.from != b.cfg.Meta.ID || m.text != "hello" {
			t.Errorf("received %+v; want hello from b", m)
		}
	case <-time.After(timeout):
		t.Error("nothing received")
	}
}

func TestManyPeersConverge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { converge(t, newNetwork(t), 30) })
}

// BenchmarkThirtyPeersConverge takes the time from the start of thirty peers
// until each of them knows all, with the timers of production.
func BenchmarkThirtyPeersConverge(b *testing.B) {
	for b.Loop() {
		converge(b, nil, 30)
	}
}

func converge(tb testing.TB, lan *network, peers int) {
	tb.Helper()
	all := make([]*peer, peers)
	for i := range all {
		all[i] = lan.start(tb, fmt.Sprintf("p%02d", i), func(c *gossip.Config) {
			c.Tune(nil) // as in production
			if i > 0 {
				c.Seeds = []string{all[0].Addr().String()}
			}
		})
	}
	waittest.Eventually(tb, "every peer sees all alive", func() bool {
		return !slices.ContainsFunc(all, func(p *peer) bool {
			alive := 0
			for _, m := range p.Members() {
				if m.State == gossip.Alive {
					alive++
				}
			}
			return alive != peers
		})
	})
	for _, p := range all {
		p.stop()
	}
}

func TestDamagedPeersFileIsIgnored(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "peers")
	if err := os.WriteFile(file, []byte(`[{"id": "tru`), 0o600); err != nil {
		t.Fatal(err)
	}
	a := start(t, "a", func(c *gossip.Config) { c.PeersFile = file })
	if got := len(a.Members()); got != 1 {
		t.Errorf("%d members; want itself alone", got)
	}
	if !strings.Contains(a.log.String(), file) {
		t.Errorf("log = %q; want the name of the file", a.log)
	}
}

func TestTakenPortIsAnError(t *testing.T) {
	t.Parallel()
	a := start(t, "a")
	cfg := a.cfg
	cfg.Listen = a.Addr().String()
	if _, err := gossip.Open(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), a.Addr().String()) {
		t.Errorf("Open on a taken port = %v; want an error that names it", err)
	}
}

func TestSeedsAreChecked(t *testing.T) {
	for _, good := range []string{"a", "a.b.c", "a:1", "10.0.0.1", "10.0.0.1:12027", "::1", "[::1]", "[::1]:12027"} {
		if err := gossip.CheckSeed(good); err != nil {
			t.Errorf("CheckSeed(%q) = %v; want nil", good, err)
		}
	}
	for _, bad := range []string{"", " ", "a:0", "a:65536", "a:b", ":12027", "[::1]:0"} {
		if err := gossip.CheckSeed(bad); err == nil {
			t.Errorf("CheckSeed(%q) = nil; want an error", bad)
		}
	}
}

// never fails if condition becomes true within d.
func never(t *testing.T, d time.Duration, what string, condition func() bool) {
	t.Helper()
	if waittest.Poll(d, condition) {
		t.Fatal(what)
	}
}
