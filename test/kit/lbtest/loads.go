package lbtest

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"srsx/lb"
	"srsx/test/kit/waittest"
)

// meter reports publishers with their audiences.
type meter struct {
	mu      sync.Mutex
	streams []lb.StreamUsage // guarded by mu
}

// measure runs a meter until the test ends.
func measure(t *testing.T, b subject, roundTrip lb.RoundTripMeter) *meter {
	t.Helper()
	m := &meter{}
	var running sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	t.Cleanup(func() { stop(); running.Wait() })
	running.Go(func() {
		b.Measure(ctx, lb.Meters{RoundTrip: roundTrip, Usage: func() []lb.StreamUsage {
			m.mu.Lock()
			defer m.mu.Unlock()
			return slices.Clone(m.streams)
		}})
	})
	return m
}

func (m *meter) set(u lb.StreamUsage) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.streams = slices.DeleteFunc(m.streams, func(old lb.StreamUsage) bool { return old.Stream == u.Stream })
	m.streams = append(m.streams, u)
}

// crowd publishes streams on origin a, and then adds origin b.
func crowd(t *testing.T, b subject, count int) (m *meter, publishers []lb.Lease) {
	t.Helper()
	addOrigins(t, b, "a")
	m = measure(t, b, nil)
	for i := range count {
		l := publish(t, b, strconv.Itoa(i))
		publishers = append(publishers, l)
		m.set(lb.StreamUsage{Stream: l.Placement.Stream, Published: true})
	}
	addOrigins(t, b, "b")
	waittest.Eventually(t, "the leader has the reports", func() bool {
		plan, err := b.PlanRebalance(t.Context(), 0)
		return err == nil && plan.Unmeasured == 0
	})
	return m, publishers
}

// awaitRebalance feeds the publishers until the rebalance is over.
func awaitRebalance(t *testing.T, b subject, publishers ...lb.Lease) (progress lb.Rebalance) {
	t.Helper()
	waittest.Eventually(t, "the rebalance is over", func() bool {
		for _, l := range publishers {
			Feed(b, l)
		}
		var err error
		progress, err = b.Rebalance(t.Context())
		return err == nil && progress.Pending == 0
	})
	return progress
}

func rebalanceFillsANewOrigin(t *testing.T, b subject) {
	_, publishers := crowd(t, b, 4)
	plan, err := b.StartRebalance(t.Context(), 0)
	must(t, err)
	progress := awaitRebalance(t, b, publishers...)
	if len(plan.Moves) != 2 || progress.ID != plan.ID || progress.Moved != 2 {
		t.Fatalf("plan %+v, progress %+v; want two moves", plan, progress)
	}
	for _, m := range plan.Moves {
		moved, err := lb.ParseStream(m.Stream)
		must(t, err)
		awaitOrigins(t, b, moved.Name, "b")
		e, err := b.Explain(t.Context(), want(moved.Name))
		must(t, err)
		if e.Placed.Generation != m.Generation || !e.Rebalanced {
			t.Errorf("explanation = %+v; want the same placement, rebalanced", e)
		}
	}
}

// The client comes while the move waits for a key frame.
func rebalanceSparesAClientThatCannotMove(t *testing.T, b subject) {
	m, _ := crowd(t, b, 2)
	plan, err := b.StartRebalance(t.Context(), 0)
	must(t, err)
	moving, err := lb.ParseStream(plan.Moves[0].Stream)
	must(t, err)
	awaitOrigins(t, b, moving.Name, "a b:joining")
	acquire(t, b, want(moving.Name))
	awaitOrigins(t, b, moving.Name, "a")
	if progress := awaitRebalance(t, b); progress.Moved != 0 || progress.Skipped != 1 || progress.Skips[0].Reason != "a client cannot follow it" {
		t.Errorf("progress = %+v; want the move skipped for that client", progress)
	}
	m.set(lb.StreamUsage{Stream: moving, Published: true, Fixed: true})
	waittest.Eventually(t, "a plan moves the other stream", func() bool {
		next, err := b.PlanRebalance(t.Context(), 0)
		return err == nil && len(next.Moves) == 1 && next.Moves[0].Stream != moving.String()
	})
}

func capacityFollowsTheAudience(t *testing.T, b subject) {
	for _, id := range []string{"a", "b"} {
		o, _ := b.newOrigin(t, id)
		must(t, b.Register(t.Context(), lb.Registration{Origin: o, Load: &lb.Load{DefaultMaxConnections: 100}}))
	}
	l := publish(t, b, "s")
	m := measure(t, b, nil)
	for players, pool := range map[int]lb.Pool{
		59:  {Name: "*", Origins: 2, Streams: 1, Fullness: 0.3, Tightest: "connections", FullnessAfterLoss: 0.6, CanLoseOrigin: true},
		119: {Name: "*", Origins: 2, Streams: 1, Fullness: 0.6, Tightest: "connections", FullnessAfterLoss: 1.2},
	} {
		m.set(lb.StreamUsage{Stream: l.Placement.Stream, Published: true, Players: players})
		waittest.Eventually(t, "the pool has "+strconv.Itoa(players)+" players", func() bool {
			capacity, err := b.Capacity(t.Context())
			return err == nil && slices.Equal(capacity.Pools, []lb.Pool{pool}) && slices.Equal(b.Pools(), capacity.Pools)
		})
	}
}

func nearComesBeforeFar(t *testing.T, b subject) {
	addOrigins(t, b, "a", "b", "far")
	far, _ := b.Origin("far")
	measure(t, b, func(_ context.Context, endpoint string) (time.Duration, error) {
		if endpoint == far.Endpoints.RTMP[0] {
			return 100 * time.Millisecond, nil
		}
		return time.Millisecond, nil
	})
	waittest.Eventually(t, "the leader has the round trips", func() bool {
		e, err := b.Explain(t.Context(), want("s"))
		return err == nil && !e.Candidates[0].Far && !e.Candidates[1].Far && e.Candidates[2].Far && e.Candidates[2].RoundTripMS > 0
	})
	setCopies(t, b, 2)
	l := publish(t, b, "s")
	near := map[lb.OriginID]string{"a": "a b:live", "b": "b a:live"}[l.Origin.ID]
	awaitOrigins(t, b, "s", near, l)
	setCopies(t, b, 3)
	awaitOrigins(t, b, "s", near+" far:live", l)
	if got := playOn(t, b, lb.Want{Stream: stream("s"), Movable: true, Spread: true}); got != "aabb" {
		t.Errorf("players went to %s; want both near copies", got)
	}
}
