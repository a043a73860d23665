package local_test

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/liveness"
	"srsx/lb/local"
	"srsx/test/kit/lbtest"
	"srsx/test/kit/proxytest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

func TestContract(t *testing.T) {
	lbtest.RunWithFakeClock(t, func(_ *testing.T, probe liveness.Prober) lb.Balancer {
		return local.New(local.Config{Peer: "p", Probe: probe})
	})
}

func startWithOrigin(t *testing.T) *local.Balancer {
	t.Helper()
	b := local.New(local.Config{Peer: "p"})
	t.Cleanup(func() { _ = b.Close() })
	o, _ := lbtest.Origin(t, "x")
	if err := b.Register(t.Context(), lb.Registration{Origin: o}); err != nil {
		t.Fatal(err)
	}
	return b
}

func acquire(t *testing.T, b lb.Balancer, w lb.Want) lb.Lease {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // a single peer never waits for a decision
	l, err := b.Acquire(ctx, w)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func requireHolds(t *testing.T, b lb.Balancer, l lb.Lease, holders int, publishing bool) { //nolint:revive // an expected value
	t.Helper()
	p, _, _ := b.Lookup(l.Placement.Stream)
	if p.Generation != l.Placement.Generation || len(p.Holders) != holders || p.Publishing != publishing {
		t.Fatalf("placement = %+v; want generation %d, %d holders, publishing %t", p, l.Placement.Generation, holders, publishing)
	}
}

func TestChangesAreVisibleOnReturn(t *testing.T) {
	b := startWithOrigin(t)
	s := lb.Stream{Name: "s"}
	for range 100 {
		viewer := acquire(t, b, lb.Want{Stream: s})
		requireHolds(t, b, viewer, 1, false)
		publisher := acquire(t, b, lb.Want{Stream: s, Publish: true})
		requireHolds(t, b, viewer, 1, true)
		b.Release(publisher)
		requireHolds(t, b, viewer, 1, false)
		b.Release(viewer)
		requireHolds(t, b, viewer, 0, false)
	}
}

func TestSavedStateIsHeldOnlyByInheritedSessions(t *testing.T) {
	old := startWithOrigin(t)
	l := acquire(t, old, lb.Want{Stream: lb.Stream{Name: "s"}, Publish: true})
	var saved bytes.Buffer
	if err := errors.Join(old.Close(), old.SaveState(&saved)); err != nil {
		t.Fatal(err)
	}
	state, err := fsm.Restore(&saved)
	if err != nil {
		t.Fatal(err)
	}
	b := local.New(local.Config{Peer: "p", Previous: state})
	defer func() { _ = b.Close() }()
	requireHolds(t, b, l, 0, false)
	b.Inherit(l)
	requireHolds(t, b, l, 1, true)
}
