package lbtest

import (
	"errors"
	"slices"
	"testing"
	"time"

	"srsx/lb"
	"srsx/test/kit/waittest"
)

func downOriginsStreamIsReplaced(t *testing.T, b subject) {
	dying, kill := b.newOrigin(t, "dying")
	register(t, b, dying)
	first := acquire(t, b, want("s"))
	addOrigins(t, b, "other")
	kill()
	b.Suspect("dying", errors.New("connection refused"))
	waittest.Eventually(t, "origin is down", func() bool {
		o, _ := b.Origin("dying")
		return o.State == lb.Down
	})
	if _, o, ok := b.Lookup(stream("s")); !ok || o.ID != "dying" {
		t.Errorf("Lookup = %s, %v; want the old placement until the next Acquire", o.ID, ok)
	}
	second := acquire(t, b, want("s"))
	if second.Origin.ID != "other" || second.Placement.Generation == first.Placement.Generation {
		t.Errorf("Acquire = %s, generation %d; want a new placement on other", second.Origin.ID, second.Placement.Generation)
	}
	b.Release(first) // belongs to the old generation: must not touch the new one
	if p, _, ok := b.Lookup(stream("s")); !ok || len(p.Holders) != 1 {
		t.Error("releasing the old lease released the new placement")
	}
}

func newIncarnationLosesItsPlacements(t *testing.T, b subject) {
	o, _ := b.newOrigin(t, "a")
	register(t, b, o)
	b.Release(acquire(t, b, want("s"))) // its connection ended with the origin
	o.Incarnation.Service = "s2"
	o.Incarnation.PID = "2"
	register(t, b, o)
	if _, _, ok := b.Lookup(stream("s")); ok {
		t.Error("the placement outlived its incarnation")
	}
	if l := acquire(t, b, want("s")); l.Placement.Incarnation != o.Incarnation {
		t.Errorf("placed on %v; want the new incarnation", l.Placement.Incarnation)
	}
}

// A reconnecting encoder can reach a restarted origin before its heartbeat arrives.
func sessionOnRestartedOriginKeepsStream(t *testing.T, b subject) {
	o, _ := b.newOrigin(t, "a")
	register(t, b, o)
	w := want("s")
	w.Publish = true
	l := acquire(t, b, w)
	addOrigins(t, b, "b", "c", "d") // the policy would prefer these
	o.Incarnation.Service = "s2"
	o.Incarnation.PID = "2"
	register(t, b, o)
	waittest.Eventually(t, "the stream is on the new run", func() bool {
		p, _, ok := b.Lookup(w.Stream)
		return ok && p.Incarnation == o.Incarnation && p.Publishing && len(p.Holders) == 1
	})
	b.Release(l)
	waittest.Eventually(t, "no holder is left", func() bool {
		p, _, _ := b.Lookup(w.Stream)
		return !p.Publishing && len(p.Holders) == 0
	})
}

func liveServerIDIsNotTakenOver(t *testing.T, b subject) {
	first, stopFirst := b.newOrigin(t, "a")
	second, _ := b.newOrigin(t, "a")
	second.Incarnation.Service = "s2"
	register(t, b, first)
	err := b.Register(t.Context(), lb.Registration{Origin: second})
	if !errors.Is(err, lb.ErrDuplicateOrigin) {
		t.Fatalf("Register of a second live run = %v; want ErrDuplicateOrigin", err)
	}
	stopFirst()
	register(t, b, second)
	err = b.Register(t.Context(), lb.Registration{Origin: first})
	if !errors.Is(err, lb.ErrDuplicateOrigin) {
		t.Errorf("Register of the run that was replaced = %v; want ErrDuplicateOrigin: they alternate", err)
	}
}

func drainTakesNoNewStreams(t *testing.T, b subject) {
	addOrigins(t, b, "a", "b", "c")
	var onA lb.Stream
	for i := range 3 {
		if l := acquire(t, b, want(string(rune('x'+i)))); l.Origin.ID == "a" {
			onA = l.Placement.Stream
		}
	}
	must(t, b.Drain(t.Context(), "a", time.Time{}))
	for i := range 20 {
		if l := acquire(t, b, want(string(rune('A'+i)))); l.Origin.ID == "a" {
			t.Fatal("a draining origin got a new stream")
		}
	}
	if l := acquire(t, b, lb.Want{Stream: onA, Protocol: lb.RTMP}); l.Origin.ID != "a" {
		t.Errorf("the placed stream is on %s; want a: existing ones go on", l.Origin.ID)
	}
	events, cancel := b.Events()
	defer cancel()
	must(t, b.Drain(t.Context(), "a", time.Now().Add(10*time.Millisecond)))
	await(t, events, lb.OriginDrained)
	if _, _, ok := b.Lookup(onA); ok {
		t.Error("a placement outlived the drain's deadline")
	}
	must(t, b.Ready(t.Context(), "a"))
	if o, _ := b.Origin("a"); o.State != lb.Up {
		t.Errorf("state after Ready = %s; want up", o.State)
	}
}

// await returns the next event of a kind.
func await(t *testing.T, events <-chan lb.Event, kind lb.EventKind) lb.Event {
	t.Helper()
	end := time.After(timeout)
	for {
		select {
		case e, ok := <-events:
			if !ok {
				t.Fatalf("events ended before %q", kind)
			}
			if e.Kind == kind {
				return e
			}
		case <-end:
			t.Fatalf("no event %q within %s", kind, timeout)
		}
	}
}

func moveAndForgetAreReported(t *testing.T, b subject) {
	addOrigins(t, b, "a", "b", "c")
	l := acquire(t, b, want("s"))
	to := lb.OriginID("a")
	if l.Origin.ID == to {
		to = "b"
	}
	events, cancel := b.Events()
	defer cancel()
	must(t, b.Move(t.Context(), stream("s"), to))
	if e := await(t, events, lb.StreamMoved); e.From != l.Origin.ID || e.Origin != to {
		t.Errorf("moved event from %s to %s; want %s to %s", e.From, e.Origin, l.Origin.ID, to)
	}
	b.Release(l)
	if again := acquire(t, b, want("s")); again.Origin.ID != to {
		t.Errorf("after move the stream is on %s; want %s", again.Origin.ID, to)
	}
	must(t, b.Forget(t.Context(), stream("s")))
	await(t, events, lb.StreamForgotten)
	if _, _, ok := b.Lookup(stream("s")); ok {
		t.Error("a forgotten placement is still there")
	}
	var kinds []lb.EventKind
	for _, e := range b.History(stream("s")) {
		kinds = append(kinds, e.Kind)
	}
	if want := []lb.EventKind{lb.StreamPlaced, lb.StreamMoved, lb.StreamForgotten}; !slices.Equal(kinds, want) {
		t.Errorf("history = %v; want %v", kinds, want)
	}
}

func capsHold(t *testing.T, b subject) {
	o, _ := b.newOrigin(t, "small")
	o.MaxStreams = 2
	register(t, b, o)
	acquire(t, b, want("1"))
	acquire(t, b, want("2"))
	acquire(t, b, want("2"))
	if err := refusal(t, b, want("3")); !errors.Is(err, lb.ErrNoOrigin) {
		t.Errorf("third stream on an origin capped at two = %v; want ErrNoOrigin", err)
	}
}

func explainAgreesWithAcquire(t *testing.T, b subject) {
	addOrigins(t, b, "a", "b", "c")
	for i := range 10 {
		w := want(string(rune('a' + i)))
		e, err := b.Explain(t.Context(), w)
		must(t, err)
		if e.Placed != nil || len(e.Candidates) != 3 {
			t.Fatalf("Explain = %+v; want three candidates and no placement", e)
		}
		chosen := slices.IndexFunc(e.Candidates, func(c lb.Candidate) bool { return c.Chosen })
		if l := acquire(t, b, w); chosen < 0 || l.Origin.ID != e.Candidates[chosen].Origin {
			t.Errorf("explained %+v, placed on %s", e.Candidates, l.Origin.ID)
		}
	}
	if e, _ := b.Explain(t.Context(), want("a")); e.Placed == nil {
		t.Error("Explain of a placed stream does not say where it is")
	}
}

func planAgreesWithDrain(t *testing.T, b subject) {
	first, _ := b.newOrigin(t, "a")
	register(t, b, first)
	for _, name := range []string{"1", "2", "3", "4"} {
		acquire(t, b, want(name))
	}
	addOrigins(t, b, "a", "b", "c")
	shifts, err := b.PlanDrain(t.Context(), "a", 3)
	if err != nil || len(shifts) != 3 {
		t.Fatalf("PlanDrain = %+v, %v; want three streams", shifts, err)
	}
	must(t, b.Drain(t.Context(), "a", time.Time{}))
	for _, shift := range shifts {
		must(t, b.Forget(t.Context(), shift.Stream))
		if l := acquire(t, b, want(shift.Stream.Name)); l.Origin.ID != shift.To {
			t.Errorf("%s went to %s; planned was %s", shift.Stream, l.Origin.ID, shift.To)
		}
	}
}

func unknownNamesAreNotFound(t *testing.T, b subject) {
	_, unplanned := b.PlanDrain(t.Context(), "unknown", 1)
	for what, err := range map[string]error{
		"PlanDrain": unplanned,
		"Drain":     b.Drain(t.Context(), "unknown", time.Time{}),
		"Ready":     b.Ready(t.Context(), "unknown"),
		"Remove":    b.Remove(t.Context(), "unknown"),
		"SetWeight": b.SetWeight(t.Context(), "unknown", 1),
		"Move":      b.Move(t.Context(), stream("nothing"), "unknown"),
		"Forget":    b.Forget(t.Context(), stream("nothing")),
	} {
		if !errors.Is(err, lb.ErrNotFound) {
			t.Errorf("%s = %v; want ErrNotFound", what, err)
		}
	}
}

func closeEndsEverything(t *testing.T, b subject) {
	events, cancel := b.Events()
	defer cancel()
	waiting := make(chan error, 1)
	go func() {
		_, err := b.Acquire(t.Context(), want("s"))
		waiting <- err
	}()
	must(t, b.Close())
	if _, open := <-events; open {
		t.Error("events go on after Close")
	}
	if err := <-waiting; !errors.Is(err, lb.ErrClosed) {
		t.Errorf("Acquire = %v; want ErrClosed", err)
	}
	if err := b.Decisive(); !errors.Is(err, lb.ErrClosed) {
		t.Errorf("Decisive = %v; want ErrClosed", err)
	}
}
