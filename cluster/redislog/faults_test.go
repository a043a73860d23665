//go:build full

package redislog_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"srsx/cluster/redislog"
	"srsx/fsm"
	"srsx/lb"
	"srsx/test/kit/lbtest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

func want(name string) lb.Want {
	return lb.Want{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name}, Protocol: lb.RTMP}
}

// startPair starts two peers that know each other and origins o1 and o2.
func startPair(t *testing.T, addrs ...string) (a, b *peer) {
	t.Helper()
	a = join(t, redislog.At(addrs[0], "", 0), "a")
	b = join(t, redislog.At(addrs[len(addrs)-1], "", 0), "b")
	a.awaitReady(t)
	b.awaitReady(t)
	registered(t, a, "o1")
	registered(t, a, "o2")
	waittest.Eventually(t, "both know both origins", func() bool { return len(b.Origins()) == 2 && len(a.Origins()) == 2 })
	return a, b
}

// registered registers an origin that is alive until the test ends.
func registered(t *testing.T, p *peer, id string) lb.OriginID {
	t.Helper()
	o, _ := lbtest.Origin(t, id)
	if err := p.Register(t.Context(), lb.Registration{Origin: o}); err != nil {
		t.Fatal(err)
	}
	return o.ID
}

func (p *peer) acquire(t *testing.T, w lb.Want) lb.Lease {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), proxytest.Timeout)
	defer cancel()
	l, err := p.Acquire(ctx, w)
	if err != nil {
		t.Fatalf("Acquire(%s): %v", w.Stream, err)
	}
	return l
}

// requireUndecided checks that a new stream is refused while Redis is down.
func (p *peer) requireUndecided(t *testing.T, name string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, err := p.Acquire(ctx, want(name)); !errors.Is(err, lb.ErrUndecided) {
		t.Errorf("new stream without Redis = %v; want ErrUndecided", err)
	}
}

// awaitOn waits until all peers see the stream on origin with that many holders.
func awaitOn(t *testing.T, origin lb.OriginID, holders int, name string, peers ...*peer) {
	t.Helper()
	for _, p := range peers {
		waittest.Eventually(t, fmt.Sprintf("%s is on %s, held by %d", name, origin, holders), func() bool {
			placed, o, ok := p.Lookup(want(name).Stream)
			return ok && o.ID == origin && len(placed.Holders) == holders
		})
	}
}

// skipIdleTime waits until a stream is released, then advances the log's clock by a minute with
// an entry from the future, so that the idle placement expires without a real wait.
func skipIdleTime(t *testing.T, s *redistest.Server, p *peer, name string) {
	t.Helper()
	waittest.Eventually(t, name+" is released", func() bool {
		placed, _, _ := p.Lookup(want(name).Stream)
		return len(placed.Holders) == 0
	})
	noop := fsm.AppendBatch(nil, time.Time{}, []fsm.Command{fsm.Forget{Stream: want("unused").Stream}})
	id := fmt.Sprintf("%d-1", time.Now().Add(time.Minute).UnixMicro())
	if err := s.Do(t.Context(), "XADD", "srsx:{test}:log", id, "b", noop).Err(); err != nil {
		t.Fatal(err)
	}
}

func awaitReached(t *testing.T, peers ...*peer) {
	t.Helper()
	for _, p := range peers {
		waittest.Eventually(t, "Redis is in reach", func() bool { return p.Decisive() == nil })
	}
}

func killed(t *testing.T, s *redistest.Server) (repair func()) {
	t.Helper()
	s.Kill()
	return func() { s.Restart(t) }
}

func hanging(t *testing.T, s *redistest.Server) (repair func()) {
	t.Helper()
	s.Hang(t)
	return func() { s.Resume(t) }
}

// Placed streams work during an outage, and the state survives it whatever Redis lost.
func TestRedisGoesAndComesBack(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*testing.T, *redistest.Server) (repair func()){
		"empty": killed, "from an old dump": killed, "after hanging": hanging, // one has saved before
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			a, b := startPair(t, s.Addr)
			gone := a.acquire(t, want("gone"))
			if name == "from an old dump" {
				s.Save(t)
			}
			a.Release(gone)
			held := a.acquire(t, want("held"))
			if err := b.SetWeight(t.Context(), "o1", 7); err != nil {
				t.Fatal(err)
			}
			awaitOn(t, held.Origin.ID, 1, "held", a, b)

			repair := fail(t, s)
			if l := b.acquire(t, want("held")); l.Origin.ID != held.Origin.ID {
				t.Errorf("known stream without Redis is on %s; want %s", l.Origin.ID, held.Origin.ID)
			}
			waittest.Eventually(t, "the peers say that Redis is out of reach", func() bool {
				return errors.Is(a.Decisive(), lb.ErrUndecided) && errors.Is(b.Decisive(), redislog.ErrUnreachable)
			})
			a.requireUndecided(t, "new")

			repair()
			awaitReached(t, a, b)
			awaitOn(t, held.Origin.ID, 2, "held", a, b)
			if l := a.acquire(t, want("new")); l.Origin.ID != b.acquire(t, want("new")).Origin.ID {
				t.Error("the peers disagree on a new stream")
			}
			skipIdleTime(t, s, a, "gone")
			for _, p := range []*peer{a, b} {
				waittest.Eventually(t, "the weight is as it was set before", func() bool {
					o, _ := p.Origin("o1")
					return o.Weight == 7
				})
				waittest.Eventually(t, "what was released is gone", func() bool {
					_, _, ok := p.Lookup(want("gone").Stream)
					return !ok
				})
			}
		})
	}
}

// A promoted replica lacks a placement, and another peer places the stream elsewhere. The older
// placement wins and no session ends.
func TestLostPlacementIsClaimedAgain(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	replica := redistest.Start(t)
	toA := redistest.NewProxy(t, master)
	toB := redistest.NewProxy(t, master)
	link := redistest.NewProxy(t, master)
	a, b := startPair(t, toA.Addr, toB.Addr)
	replica.Follow(t, master, link.Addr)

	toB.RouteTo(nil)
	link.RouteTo(nil)
	first := want("s")
	first.Avoid = []lb.OriginID{"o2"}
	mine := a.acquire(t, first)
	alone := a.acquire(t, want("alone")) // placed only by a
	master.Kill()
	toA.RouteTo(nil)
	replica.Promote(t)

	toB.RouteTo(replica)
	second := want("s")
	second.Avoid = []lb.OriginID{"o1"}
	theirs := b.acquire(t, second)
	if mine.Origin.ID != "o1" || theirs.Origin.ID != "o2" {
		t.Fatalf("placed on %s and %s; want o1, then o2 by the uninformed peer", mine.Origin.ID, theirs.Origin.ID)
	}
	events, cancel := b.Events()
	defer cancel()
	toA.RouteTo(replica)
	awaitOn(t, "o1", 1, "s", a, b)
	awaitOn(t, alone.Origin.ID, 1, "alone", a, b)
	if n := a.Conflicts(); n != 1 {
		t.Errorf("%d conflicts counted; want 1", n)
	}
	for len(events) > 0 {
		if e := <-events; e.Kind == lb.StreamMoved || e.Kind == lb.StreamForgotten || e.Kind == lb.OriginRemoved {
			t.Errorf("event %s ends sessions", e.Kind)
		}
	}
	b.Release(theirs)
	a.Release(mine)
	skipIdleTime(t, replica, b, "s")
	waittest.Eventually(t, "the stream is gone after the last release", func() bool {
		_, _, ok := b.Lookup(first.Stream)
		return !ok
	})
}

// Redis restarts empty, and a lagging peer reaches it first.
func TestLostCommandsAreProposedAgain(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	toA := redistest.NewProxy(t, s)
	toB := redistest.NewProxy(t, s)
	a, b := startPair(t, toA.Addr, toB.Addr)
	weigh := func(p *peer, id lb.OriginID, weight uint32) {
		t.Helper()
		awaitReached(t, p)
		if err := p.SetWeight(t.Context(), id, weight); err != nil {
			t.Fatal(err)
		}
	}
	toA.RouteTo(nil)
	weigh(b, "o1", 7)
	s.Kill()
	toB.RouteTo(nil)
	s.Restart(t)
	toA.RouteTo(s)
	weigh(a, "o2", 9)
	toB.RouteTo(s)
	for _, p := range []*peer{a, b} {
		waittest.Eventually(t, "both weights are known", func() bool {
			o1, _ := p.Origin("o1")
			o2, _ := p.Origin("o2")
			return o1.Weight == 7 && o2.Weight == 9
		})
	}
}

// After a data loss, a peer without state writes first. The others' state is merged in later.
func TestPeerWithoutStateComesFirst(t *testing.T) {
	t.Parallel()
	for _, saved := range []bool{false, true} {
		t.Run(map[bool]string{false: "empty", true: "from an old dump"}[saved], func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			toA := redistest.NewProxy(t, s)
			toB := redistest.NewProxy(t, s)
			a, b := startPair(t, toA.Addr, toB.Addr)
			if saved {
				s.Save(t)
				a.restoreOwn(t) // clears the peers' recent entries
			}
			only := want("held")
			only.Avoid = []lb.OriginID{"o2"}
			held := a.acquire(t, only)
			plain := b.acquire(t, want("plain"))
			for _, err := range []error{a.SetWeight(t.Context(), "o1", 7), a.Drain(t.Context(), "o2", time.Time{})} {
				if err != nil {
					t.Fatal(err)
				}
			}
			awaitOn(t, "o1", 1, "held", a, b)
			awaitOn(t, plain.Origin.ID, 1, "plain", a, b)
			s.Kill()
			toA.RouteTo(nil)
			toB.RouteTo(nil)
			s.Restart(t)

			c := join(t, redislog.At(s.Addr, "", 0), "c")
			c.awaitReady(t)
			for _, id := range []lb.OriginID{"o1", "o2"} { // their heartbeats
				o, _ := a.Origin(id)
				o.Weight = 1
				if err := c.Register(t.Context(), lb.Registration{Origin: o.Origin}); err != nil {
					t.Fatal(err)
				}
			}
			other := want("held")
			other.Avoid = []lb.OriginID{"o1"}
			if l := c.acquire(t, other); l.Origin.ID != "o2" {
				t.Fatalf("placed on %s by the uninformed peer; want o2", l.Origin.ID)
			}
			toA.RouteTo(s)
			toB.RouteTo(s)

			awaitOn(t, held.Origin.ID, 1, "held", a, b, c)
			awaitOn(t, plain.Origin.ID, 1, "plain", a, b, c)
			for _, p := range []*peer{a, b, c} {
				waittest.Eventually(t, "weight and drain are known", func() bool {
					o1, _ := p.Origin("o1")
					o2, _ := p.Origin("o2")
					return o1.Weight == 7 && o2.State == lb.Draining
				})
			}
			if n := a.Conflicts(); n != 1 {
				t.Errorf("%d conflicts counted; want 1", n)
			}
			name := a.cluster()
			waittest.Eventually(t, "all have one name and secret", func() bool {
				return name.ID != "" && b.cluster() == name && c.cluster() == name
			})
		})
	}
}

// A peer without state lets the others restore an empty log, which preserves placements and the
// secret.
func TestPeerWithoutStateWaitsForTheOthers(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	toA := redistest.NewProxy(t, s)
	toB := redistest.NewProxy(t, s)
	a, b := startPair(t, toA.Addr, toB.Addr)
	held := a.acquire(t, want("held"))
	name := a.cluster()
	awaitOn(t, held.Origin.ID, 1, "held", a, b)
	s.Kill()
	toA.RouteTo(nil)
	toB.RouteTo(nil)
	s.Restart(t)

	waiting := config(redislog.At(s.Addr, "", 0), "c", nil)
	waiting.RecoveryWait = time.Hour
	c := joinWith(t, waiting)
	waittest.Eventually(t, "the peer has found the log empty", func() bool { return len(c.log.Lines("waiting for other peers")) > 0 })
	placed := make(chan lb.OriginID, 1)
	go func() { // a client asks during the wait
		ctx, cancel := context.WithTimeout(t.Context(), proxytest.Timeout)
		defer cancel()
		l, _ := c.Acquire(ctx, want("held"))
		placed <- l.Origin.ID
	}()
	toA.RouteTo(s)
	toB.RouteTo(s)
	if id := <-placed; id != held.Origin.ID {
		t.Errorf("placed on %q by the waiting peer; want %s, where it is", id, held.Origin.ID)
	}
	awaitOn(t, held.Origin.ID, 2, "held", a, b, c)
	if c.cluster() != name || a.cluster() != name {
		t.Errorf("the fleet is %v at a and %v at c; want %v as before", a.cluster().ID, c.cluster().ID, name.ID)
	}
}

// A stream is not reclaimed for an origin that is draining or full.
func TestNothingIsClaimedForAnOriginThatRefuses(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	toA := redistest.NewProxy(t, s)
	a, b := startPair(t, toA.Addr, s.Addr)
	s.Save(t)
	first := want("s")
	first.Avoid = []lb.OriginID{"o2"}
	a.acquire(t, first)
	toA.RouteTo(nil)
	s.Kill()
	_ = b.Close()
	s.Restart(t)

	c := join(t, redislog.At(s.Addr, "", 0), "c")
	c.awaitReady(t)
	if err := c.Drain(t.Context(), "o1", time.Time{}); err != nil {
		t.Fatal(err)
	}
	if l := c.acquire(t, want("s")); l.Origin.ID != "o2" {
		t.Fatalf("placed on %s; want o2, the only one that does not drain", l.Origin.ID)
	}
	events, cancel := c.Events()
	defer cancel()
	toA.RouteTo(s)
	waittest.Eventually(t, "the conflict is counted", func() bool { return a.Conflicts() == 1 })
	for _, p := range []*peer{a, a, c} { // a's backlog is appended by the next exchange
		if err := p.Barrier(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	awaitOn(t, "o2", 1, "s", a, c)
	for len(events) > 0 {
		if e := <-events; e.Kind == lb.StreamReleased {
			t.Error("the stream was released; want it left where it is")
		}
	}
}

func (p *peer) cluster() (c fsm.Cluster) {
	p.View(func(s *fsm.State) { c, _ = s.Cluster() })
	return c
}

func TestWrongPasswordFailsOpen(t *testing.T) {
	t.Parallel()
	const password = "open-sesame"
	s := redistest.Start(t, "--requirepass", "secret")
	_, err := redislog.Open(t.Context(), config(redislog.At(s.Addr, password, 0), "a", nil))
	if err == nil || !strings.Contains(err.Error(), "WRONGPASS") || strings.Contains(err.Error(), password) {
		t.Errorf("Open with a wrong password = %v; want Redis's reason and no password", err)
	}
	join(t, redislog.At(s.Addr, "secret", 0), "a").awaitReady(t)
}

// Foreign data is neither applied nor deleted.
func TestForeignDataInOurKeys(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	log := "srsx:{test}:log"
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(s.Set(ctx, log, "x", 0).Err())
	if _, err := redislog.Open(ctx, config(redislog.At(s.Addr, "", 0), "a", nil)); err == nil || !strings.Contains(err.Error(), log) {
		t.Errorf("Open = %v; want an error that names %s", err, log)
	}
	must(s.Del(ctx, log).Err())
	a, b := startPair(t, s.Addr)
	held := a.acquire(t, want("held"))
	awaitOn(t, held.Origin.ID, 1, "held", a, b)
	for name, spoil := range map[string]func(){
		"another type": func() { must(s.Set(ctx, log, "x", 0).Err()) },
		"a bad entry":  func() { must(s.Do(ctx, "XADD", log, "9000000000000000-1", "b", "garbage").Err()) },
		"a bad base": func() {
			must(s.Del(ctx, log).Err())
			must(s.HSet(ctx, "srsx:{test}:base", "id", "9000000000000000-1", "state", "x").Err())
		},
		"no id at all":  func() { must(s.Del(ctx, log).Err()); must(s.HSet(ctx, "srsx:{test}:base", "id", "x").Err()) },
		"another field": func() { must(s.Do(ctx, "XADD", log, "9000000000000000-1", "c", "d").Err()) },
	} {
		spoil()
		waittest.Eventually(t, name+" is noticed", func() bool {
			err := b.Decisive()
			return err != nil && strings.Contains(err.Error(), log)
		})
		if l := b.acquire(t, want("held")); l.Origin.ID != held.Origin.ID {
			t.Errorf("%s: known stream is on %s; want %s", name, l.Origin.ID, held.Origin.ID)
		}
		must(s.Del(ctx, log, "srsx:{test}:base").Err())
		awaitReached(t, a, b)
		awaitOn(t, held.Origin.ID, 2, "held", a, b)
	}
}

// A peer that cannot read a newer format reports it, stops leading and leaves the log intact.
func TestNewerVersionIsRefused(t *testing.T) {
	t.Parallel()
	const newer, id = "\xfa", "9000000000000000-1"
	ctx := t.Context()
	s := redistest.Start(t)
	a, b := startPair(t, s.Addr)
	held := a.acquire(t, want("held"))
	awaitOn(t, held.Origin.ID, 1, "held", a, b)
	a.Rebase()
	var base string
	waittest.Eventually(t, "there is a base", func() bool {
		base = s.HGet(ctx, "srsx:{test}:base", "state").Val()
		return base != ""
	})
	const version = len("srsxsnap") // offset in a snapshot
	for name, write := range map[string]func() error{
		"an entry": func() error { return s.Do(ctx, "XADD", "srsx:{test}:log", id, "b", newer).Err() },
		"a base": func() error {
			return errors.Join(s.Del(ctx, "srsx:{test}:log").Err(),
				s.HSet(ctx, "srsx:{test}:base", "id", id, "state", base[:version]+newer+base[version+1:]).Err())
		},
	} {
		if err := write(); err != nil {
			t.Fatal(err)
		}
		for _, p := range []*peer{a, b} {
			waittest.Eventually(t, name+" is refused", func() bool {
				err := p.Decisive()
				return err != nil && strings.Contains(err.Error(), "srsx:{test}:log") && strings.Contains(err.Error(), "upgrade this peer")
			})
			if l := p.acquire(t, want("held")); l.Origin.ID != held.Origin.ID {
				t.Errorf("%s: known stream is on %s; want %s", name, l.Origin.ID, held.Origin.ID)
			}
		}
		waittest.Eventually(t, "the lead is left to others", func() bool { return s.Exists(ctx, "srsx:{test}:leader").Val() == 0 })
		if base := s.HGet(ctx, "srsx:{test}:base", "id").Val(); name == "a base" && base != id {
			t.Errorf("the base is %s; want %s, as it was written", base, id)
		}
		if err := s.Del(ctx, "srsx:{test}:log", "srsx:{test}:base").Err(); err != nil {
			t.Fatal(err)
		}
		awaitReached(t, a, b)
		a.acquire(t, want("after "+name))
	}
}
