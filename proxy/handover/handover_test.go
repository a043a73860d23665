package handover_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy"
	"srsx/proxy/handover"
	"srsx/proxy/routing"
	"srsx/test/proxytest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

// process is one of a peer.
type process struct {
	balancer     *local.Balancer
	router       *routing.Router
	beforeEstate func() // nil: nothing
}

func start(t *testing.T, former []byte) process {
	t.Helper()
	config := local.Config{Peer: "p", TTL: time.Hour}
	if former != nil {
		state, err := fsm.Restore(bytes.NewReader(former))
		if err != nil {
			t.Fatal(err)
		}
		config.Former = state
	}
	b := local.New(config)
	t.Cleanup(func() { _ = b.Close() })
	return process{balancer: b, router: routing.New(b, routing.Config{PlaceTimeout: 20 * time.Second})}
}

func (p process) open(t *testing.T, name string, publish bool) proxy.Session {
	t.Helper()
	s, err := p.router.Open(t.Context(), proxy.Request{
		Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name}, Protocol: lb.RTMP, Kind: "rtmp", Publish: publish,
		Client: netip.MustParseAddrPort("192.0.2.7:1000"),
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// succeed has a new process take the place of the old one.
func succeed(t *testing.T, old process) process {
	t.Helper()
	toNew, toOld := net.Pipe()
	successor, predecessor := handover.NewSuccessor(toNew), handover.NewPredecessor(toOld)
	ctx, cancel := context.WithCancel(t.Context())
	left := make(chan struct{})
	go func() {
		defer close(left)
		if err := successor.Await(ctx); err != nil {
			t.Error(err)
			return
		}
		old.router.SetBalancer(successor.Balancer(old.balancer))
		_ = old.balancer.Close()
		if old.beforeEstate != nil {
			old.beforeEstate()
		}
		var state bytes.Buffer
		if err := old.balancer.SaveState(&state); err != nil {
			t.Error(err)
		}
		if err := successor.Give(ctx, handover.Estate{State: state.Bytes(), Sessions: old.router.Running()}); err != nil {
			t.Error(err)
		}
		if err := successor.Leave(ctx); err != nil {
			t.Error(err)
		}
		successor.Run(ctx, old.router)
	}()
	estate, err := predecessor.Ready(ctx)
	if err != nil {
		t.Fatal(err)
	}
	next := start(t, estate.State)
	predecessor.Mirror(next.router, estate.Sessions)
	if err := errors.Join(predecessor.TakeOver(ctx), predecessor.Reading()); err != nil {
		t.Fatal(err)
	}
	followed := make(chan struct{})
	go func() {
		defer close(followed)
		predecessor.Run(ctx, next.router)
	}()
	t.Cleanup(func() {
		cancel()
		_, _ = toNew.Close(), toOld.Close()
		<-left
		<-followed
	})
	return next
}

func (p process) placement(t *testing.T, name string) lb.PlacementStatus {
	t.Helper()
	for placed := range p.balancer.Placements() {
		if placed.Stream.Name == name {
			return placed
		}
	}
	t.Fatalf("%s is not placed", name)
	return lb.PlacementStatus{}
}

func TestSessionsRunOutInThePredecessor(t *testing.T) {
	old := start(t, nil)
	for _, id := range []lb.OriginID{"a", "b"} {
		if err := old.balancer.Register(t.Context(), lb.Registration{Origin: proxytest.StaticOrigin(id, "127.0.0.1:1", "")}); err != nil {
			t.Fatal(err)
		}
	}
	encoder, player, other := old.open(t, "s", true), old.open(t, "s", false), old.open(t, "other", false)
	ended := old.open(t, "s", false)
	ended.End(nil)
	before := old.placement(t, "s")

	next := succeed(t, succeed(t, old)) // the second while the first still has the sessions of the one before
	now := next.placement(t, "s")
	if now.Origin != before.Origin || now.Generation != before.Generation || now.Sessions != 2 || !now.Publishing {
		t.Errorf("placement is %+v; want that of before, %+v, with 2 sessions", now, before)
	}

	encoder.Count(1000, 0)
	proxytest.Eventually(t, "the bytes are counted", func() bool {
		for _, s := range next.router.Sessions() {
			if s.Publish && s.BytesIn == 1000 && s.Client.Port() == 1000 {
				return true
			}
		}
		return false
	})

	if err := next.balancer.Forget(t.Context(), lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "other"}); err != nil {
		t.Fatal(err)
	}
	for _, s := range next.router.Sessions() {
		if s.Stream.Name == "other" {
			next.router.End(s.ID, proxy.ErrForgotten)
		}
	}
	<-other.Context().Done()
	if cause := context.Cause(other.Context()); !errors.Is(cause, proxy.ErrForgotten) {
		t.Errorf("session ended by %v; want %v", cause, proxy.ErrForgotten)
	}
	other.End(nil)

	player.End(io.EOF)
	encoder.End(io.EOF)
	proxytest.Eventually(t, "the last session is gone", func() bool {
		total, _ := next.router.Counts()
		p := next.placement(t, "s")
		return total == 0 && p.Sessions == 0 && !p.Publishing && len(p.Holders) == 0
	})
}

func TestWhoConnectedBeforeIsPlacedByTheSuccessor(t *testing.T) {
	old := start(t, nil)
	next := succeed(t, old)
	if err := next.balancer.Register(t.Context(), lb.Registration{Origin: proxytest.StaticOrigin("a", "127.0.0.1:1", "")}); err != nil {
		t.Fatal(err)
	}
	late := old.open(t, "late", true)
	if late.Origin().ID != "a" {
		t.Errorf("origin is %q; want a", late.Origin().ID)
	}
	proxytest.Eventually(t, "the successor knows the session", func() bool { return next.placement(t, "late").Sessions == 1 })
	late.End(nil)
	proxytest.Eventually(t, "the successor knows its end", func() bool { return next.placement(t, "late").Sessions == 0 })
}

func TestWhoWaitsWhileItIsHandedOverIsServed(t *testing.T) {
	old := start(t, nil)
	waiting := make(chan proxy.Session, 1)
	asks := make(chan struct{})
	old.beforeEstate = func() {
		go func() {
			close(asks)
			waiting <- old.open(t, "early", true) // there is no origin yet
		}()
		<-asks
		time.Sleep(10 * time.Millisecond) // that the question goes first is likely, and needed by nothing
	}
	next := succeed(t, old)
	if err := next.balancer.Register(t.Context(), lb.Registration{Origin: proxytest.StaticOrigin("a", "127.0.0.1:1", "")}); err != nil {
		t.Fatal(err)
	}
	session := <-waiting
	proxytest.Eventually(t, "the successor knows the session", func() bool { return next.placement(t, "early").Sessions == 1 })
	session.End(nil)
}
