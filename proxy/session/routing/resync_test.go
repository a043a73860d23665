package routing_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy"
	"srsx/proxy/session/routing"
	"srsx/test/kit/waittest"
)

func alwaysUp(context.Context, lb.Origin) error { return nil }

func register(t *testing.T, b lb.Balancer, id lb.OriginID) {
	t.Helper()
	o := liveOrigin(id)
	o.Weight = lb.DefaultWeight
	o.Static = true
	if err := b.Register(t.Context(), lb.Registration{Origin: o}); err != nil {
		t.Fatal(err)
	}
}

// The router misses an operator's command, as during a partition.
func TestResyncEndsSessionsOfMissedEvents(t *testing.T) {
	drain := func(b lb.Balancer) error {
		err := b.Drain(t.Context(), "a", time.Now())
		waittest.Eventually(t, "end of the drain", func() bool { _, _, placed := b.Lookup(stream); return !placed })
		return errors.Join(err, b.Ready(t.Context(), "a"))
	}
	for name, tc := range map[string]struct {
		before, after func(b lb.Balancer) error // run before and after Open; may be nil
		want          error                     // nil: the session continues
	}{
		"moved":          {nil, func(b lb.Balancer) error { return b.Move(t.Context(), stream, "b") }, proxy.ErrMoved},
		"forgotten":      {nil, func(b lb.Balancer) error { return b.Forget(t.Context(), stream) }, proxy.ErrForgotten},
		"removed":        {nil, func(b lb.Balancer) error { return b.Remove(t.Context(), "a") }, proxy.ErrRemoved},
		"drained":        {nil, drain, proxy.ErrDrained},
		"drained before": {drain, nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			b := local.New(local.Config{Peer: "p", Probe: alwaysUp})
			defer b.Close() //nolint:errcheck // in memory
			do := func(step func(lb.Balancer) error) {
				if step == nil {
					return
				}
				if err := step(b); err != nil {
					t.Fatal(err)
				}
			}
			r := routing.New(b, routing.Config{})
			register(t, b, "a")
			do(tc.before)
			s := open(t, r)
			defer s.End(nil)
			register(t, b, "b")
			do(tc.after)
			follow(t, r, b)
			if got := context.Cause(s.Context()); !errors.Is(got, tc.want) {
				t.Errorf("cause = %v; want %v", got, tc.want)
			}
		})
	}
}

// restored is a balancer whose ended placements were restored from a backup, with their old
// generations.
type restored struct {
	lb.Balancer

	endings []lb.Event
}

func (b *restored) Endings() []lb.Event { return append(b.endings, b.Balancer.Endings()...) }

func TestResyncKeepsSessionsOnRestoredPlacements(t *testing.T) {
	for name, kind := range map[string]lb.EventKind{
		"moved": lb.StreamMoved, "forgotten": lb.StreamForgotten, "removed": lb.OriginRemoved, "drained": lb.OriginDrained,
	} {
		t.Run(name, func(t *testing.T) {
			own := local.New(local.Config{Peer: "p", Probe: alwaysUp})
			defer own.Close() //nolint:errcheck // in memory
			b := &restored{Balancer: own}
			r := routing.New(b, routing.Config{})
			register(t, b, "a")
			s := open(t, r)
			defer s.End(nil)
			p, _, _ := b.Lookup(stream)
			ended := lb.Event{Kind: kind, Origin: "a", Generation: p.Generation}
			switch kind {
			case lb.StreamMoved:
				ended.Stream = stream
				ended.From = "a"
				ended.Origin = "b"
			case lb.StreamForgotten:
				ended.Stream = stream
			default:
			}
			b.endings = append(b.endings, ended)
			follow(t, r, b)
			if err := context.Cause(s.Context()); err != nil {
				t.Errorf("cause = %v; want none", err)
			}
		})
	}
}

// follow runs the router until the test ends. It returns after the first resync.
func follow(t *testing.T, r *routing.Router, b lb.Balancer) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	forget := func(name string) {
		request := request()
		request.Stream.Name = name
		s, err := r.Open(ctx, request)
		if err != nil {
			t.Fatal(err)
		}
		defer s.End(nil)
		if err := b.Forget(ctx, request.Stream); err != nil {
			t.Fatal(err)
		}
		if name == "before" {
			go func() { done <- r.Run(ctx) }()
			t.Cleanup(func() { cancel(); <-done }) //nolint:errcheck // canceled
		}
		<-s.Context().Done()
	}
	forget("before") // found by resync, so the next one arrives as an event after it
	forget("event")
}
