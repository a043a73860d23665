package lbtest

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/lb"
	"srsx/test/kit/waittest"
)

func inheritedSessionHolds(t *testing.T, b subject) {
	addOrigins(t, b, "a", "b", "c")
	w := want("s")
	first := acquire(t, b, w)
	elsewhere := first
	elsewhere.Publish = true
	b.Inherit(elsewhere)
	b.Release(first)
	status := func() lb.PlacementStatus {
		for p := range b.Placements() {
			return p
		}
		return lb.PlacementStatus{}
	}
	waittest.Eventually(t, "the other session publishes", func() bool { return status().Sessions == 1 && status().Publishing })
	if now := status(); now.Origin != first.Origin.ID || now.Generation != first.Placement.Generation || len(now.Holders) != 1 {
		t.Errorf("placement is %+v; want that of the first session, %+v", now, first.Placement)
	}
	b.Release(elsewhere)
	waittest.Eventually(t, "no holder is left", func() bool {
		return status().Sessions == 0 && !status().Publishing && len(status().Holders) == 0
	})
}

func firstPlacementWins(t *testing.T, b subject) {
	addOrigins(t, b, "a", "b", "c")
	const callers, streams = 16, 50
	got := make([][]lb.OriginID, callers)
	var created atomic.Int64
	var racing sync.WaitGroup
	for i := range callers {
		racing.Go(func() {
			for s := range streams {
				l, err := b.Acquire(t.Context(), want(strconv.Itoa(s)))
				if err != nil {
					t.Errorf("Acquire: %v", err)
					return
				}
				got[i] = append(got[i], l.Origin.ID)
				if l.Created {
					created.Add(1)
				}
			}
		})
	}
	racing.Wait()
	for i := range callers {
		if !slices.Equal(got[i], got[0]) {
			t.Errorf("caller %d got %v; want what caller 0 got, %v", i, got[i], got[0])
		}
	}
	if total := created.Load(); total != streams {
		t.Errorf("%d placements were created; want %d, one a stream", total, streams)
	}
}

func burstIsBalanced(t *testing.T, b subject) {
	addOrigins(t, b, "a", "b", "c")
	for i := range 200 {
		acquire(t, b, want(strconv.Itoa(i)))
	}
	for _, o := range b.Origins() {
		if o.Streams < 66 || o.Streams > 67 {
			t.Errorf("%s has %d of 200 streams; want a third", o.ID, o.Streams)
		}
	}
}

func weightsDivideTheStreams(t *testing.T, b subject) {
	addOrigins(t, b, "a", "b", "c")
	must(t, b.SetWeight(t.Context(), "a", 2*lb.DefaultWeight))
	must(t, b.SetWeight(t.Context(), "c", 0))
	for i := range 90 {
		acquire(t, b, want(strconv.Itoa(i)))
	}
	for id, streams := range map[lb.OriginID]int{"a": 60, "b": 30, "c": 0} {
		if o, _ := b.Origin(id); o.Streams != streams {
			t.Errorf("%s has %d streams; want %d", id, o.Streams, streams)
		}
	}
}

func stateReturnsToZero(t *testing.T, b subject) {
	addOrigins(t, b, "a", "b", "c")
	var leases []lb.Lease
	for i := range 30 {
		w := want(strconv.Itoa(i % 10))
		w.Publish = i < 10
		leases = append(leases, acquire(t, b, w))
	}
	for _, l := range leases {
		b.Release(l)
	}
	waittest.Within(t, timeout, "no placement left", func() bool { return len(slices.Collect(b.Placements())) == 0 })
	if _, _, ok := b.Lookup(stream("0")); ok {
		t.Error("Lookup finds a released stream")
	}
	for _, o := range b.Origins() {
		if o.Streams != 0 {
			t.Errorf("%s still has %d streams", o.ID, o.Streams)
		}
	}
}

func viewerHoldsAfterPublisherLeft(t *testing.T, b subject) {
	addOrigins(t, b, "a", "b", "c")
	viewer := acquire(t, b, want("s"))
	w := want("s")
	w.Publish = true
	publisher := acquire(t, b, w)
	if publisher.Origin.ID != viewer.Origin.ID {
		t.Fatalf("publisher is on %s; want %s, where the viewer came first", publisher.Origin.ID, viewer.Origin.ID)
	}
	waittest.Eventually(t, "publishing is set", func() bool {
		p, _, _ := b.Lookup(w.Stream)
		return p.Publishing
	})
	b.Release(publisher)
	waittest.Eventually(t, "publishing is cleared", func() bool {
		p, _, ok := b.Lookup(w.Stream)
		return ok && !p.Publishing && len(p.Holders) == 1
	})
	b.Release(viewer)
}

func acquireWaitsForAnOrigin(t *testing.T, b subject) {
	type answer struct {
		lease lb.Lease
		err   error
	}
	answers := make(chan answer, 1)
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	go func() {
		l, err := b.Acquire(ctx, want("s"))
		answers <- answer{l, err}
	}()
	addOrigins(t, b, "late")
	if a := <-answers; a.err != nil || a.lease.Origin.ID != "late" {
		t.Errorf("Acquire = %s, %v; want the origin that came later", a.lease.Origin.ID, a.err)
	}
}

func noOriginNamesTheReasons(t *testing.T, b subject) {
	addOrigins(t, b, "a", "b", "c")
	must(t, b.SetWeight(t.Context(), "a", 0))
	must(t, b.Drain(t.Context(), "b", time.Time{}))
	w := want("s")
	w.Avoid = []lb.OriginID{"c"}
	err := refusal(t, b, w)
	if !errors.Is(err, lb.ErrNoOrigin) {
		t.Fatalf("Acquire = %v; want ErrNoOrigin", err)
	}
	if want := "no origin available: a: weight 0; b: draining; c: not reached from this peer"; err.Error() != want {
		t.Errorf("error = %q; want %q", err, want)
	}
}

func avoidKeepsPlacedStreams(t *testing.T, b subject) {
	addOrigins(t, b, "a", "b", "c")
	first := acquire(t, b, want("s"))
	w := want("s")
	w.Avoid = []lb.OriginID{first.Origin.ID}
	if again := acquire(t, b, w); again.Origin.ID != first.Origin.ID {
		t.Errorf("Acquire = %s; want %s: one peer's view moves nothing", again.Origin.ID, first.Origin.ID)
	}
}

func abandonUndoesOnlyUnsharedPlacement(t *testing.T, b subject) {
	addOrigins(t, b, "a", "b", "c")
	alone := acquire(t, b, want("alone"))
	must(t, b.Abandon(t.Context(), alone))
	if _, _, ok := b.Lookup(stream("alone")); ok {
		t.Error("an abandoned placement without holders is still there")
	}
	first := acquire(t, b, want("shared"))
	second := acquire(t, b, want("shared"))
	must(t, b.Abandon(t.Context(), first))
	if p, _, ok := b.Lookup(stream("shared")); !ok || p.Generation != second.Placement.Generation {
		t.Error("an abandoned placement that another session holds is gone")
	}
}

func listReturnsPages(t *testing.T, b subject) {
	addOrigins(t, b, "a", "b", "c")
	for _, name := range []string{"b2", "c", "b1", "a", "b3", "b4"} {
		acquire(t, b, want(name))
	}
	page, total := b.List(lb.ListQuery{Prefix: "live/b", Start: 1, Count: 2})
	if total != 4 || len(page) != 2 || page[0].Stream.Name != "b2" || page[1].Stream.Name != "b3" {
		t.Errorf("List by prefix = %+v of %d; want b2 and b3 of 4", page, total)
	}
	page, total = b.List(lb.ListQuery{Origin: "c", Count: 1})
	if total != 2 || len(page) != 1 || page[0].Origin != "c" {
		t.Errorf("List by origin = %+v of %d; want one of the 2 on c", page, total)
	}
}
