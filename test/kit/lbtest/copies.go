package lbtest

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/test/kit/waittest"
)

func publish(t *testing.T, b subject, name string) lb.Lease {
	t.Helper()
	return acquire(t, b, lb.Want{Stream: stream(name), Publish: true, Movable: true})
}

// OriginsOf describes a placement: its primary, then origin:state for each copy.
func OriginsOf(b lb.Balancer, s lb.Stream) string {
	p, _, _ := b.Lookup(s)
	words := []string{string(p.Origin)}
	for _, c := range p.Copies {
		words = append(words, fmt.Sprintf("%s:%s", c.Origin, c.State))
	}
	return strings.Join(words, " ")
}

// Feed does what the publisher of l must do now. Its origins accept it immediately.
func Feed(b lb.Balancer, l lb.Lease) {
	p, _, _ := b.Lookup(l.Placement.Stream)
	for _, c := range p.Copies {
		switch c.State {
		case lb.Joining:
			b.FeedStarted(l, c.Origin)
		case lb.Leaving:
			b.FeedEnded(l, c.Origin, nil)
		default:
		}
	}
}

// awaitOrigins waits for a result of OriginsOf, and feeds the publishers meanwhile.
func awaitOrigins(t *testing.T, b subject, name, origins string, publishers ...lb.Lease) {
	t.Helper()
	waittest.Eventually(t, name+" is on "+origins, func() bool {
		for _, l := range publishers {
			Feed(b, l)
		}
		return OriginsOf(b, stream(name)) == origins
	})
}

func setCopies(t *testing.T, b subject, n int) {
	t.Helper()
	configurable, ok := b.Balancer.(interface{ SetPolicy(fsm.Policy) })
	if !ok {
		t.Fatal("the balancer takes no rules")
	}
	configurable.SetPolicy(fsm.Policy{Rules: []fsm.Rule{{Match: "*/*/*", Copies: n}}})
}

// startMove publishes s on a and returns when b is joining.
func startMove(t *testing.T, b subject) (l lb.Lease, result <-chan error) {
	t.Helper()
	addOrigins(t, b, "a")
	l = publish(t, b, "s")
	addOrigins(t, b, "b")
	moved := make(chan error, 1)
	go func() { moved <- b.Move(t.Context(), stream("s"), "b") }()
	awaitOrigins(t, b, "s", "a b:joining")
	return l, moved
}

// playOn returns the origins that four new players get.
func playOn(t *testing.T, b subject, w lb.Want) string {
	t.Helper()
	var ids []string
	for range 4 {
		l := acquire(t, b, w)
		b.Release(l)
		ids = append(ids, string(l.Origin.ID))
	}
	slices.Sort(ids)
	return strings.Join(ids, "")
}

func moveOverlaps(t *testing.T, b subject) {
	l, moved := startMove(t, b)
	player := lb.Want{Stream: stream("s"), Movable: true, Spread: true}
	before := playOn(t, b, player)
	b.FeedStarted(l, "b")
	must(t, <-moved)
	awaitOrigins(t, b, "s", "b a:leaving")
	if after := playOn(t, b, player); before != "aaaa" || after != "bbbb" {
		t.Errorf("players went to %s and then to %s; want only the live origin", before, after)
	}
	b.FeedEnded(l, "a", nil)
	awaitOrigins(t, b, "s", "b")
	b.Release(l)
	waittest.Eventually(t, "the old lease ends the hold", func() bool { p, _, _ := b.Lookup(stream("s")); return len(p.Holders) == 0 })
	var kinds []lb.EventKind
	for _, e := range b.History(stream("s")) {
		kinds = append(kinds, e.Kind)
	}
	expected := []lb.EventKind{lb.StreamPlaced, lb.StreamPublished, lb.CopyJoining, lb.StreamPromoted, lb.CopyLeaving, lb.CopyDropped, lb.StreamUnpublish}
	if !slices.Equal(kinds, expected) {
		t.Errorf("events = %v; want %v", kinds, expected)
	}
}

func refusedMoveKeepsTheStream(t *testing.T, b subject) {
	l, moved := startMove(t, b)
	b.FeedEnded(l, "b", lb.ErrRefused)
	if err := <-moved; !errors.Is(err, lb.ErrConflict) || !strings.Contains(err.Error(), lb.ErrRefused.Error()) {
		t.Errorf("Move = %v; want ErrConflict with the reason", err)
	}
	awaitOrigins(t, b, "s", "a")
}

func moveEndsFixedPublisher(t *testing.T, b subject) {
	addOrigins(t, b, "a")
	events, cancel := b.Events()
	defer cancel()
	acquire(t, b, lb.Want{Stream: stream("moved"), Publish: true})
	acquire(t, b, lb.Want{Stream: stream("drained"), Publish: true})
	addOrigins(t, b, "b")
	must(t, b.Move(t.Context(), stream("moved"), "b"))
	must(t, b.Evacuate(t.Context(), "a", time.Time{}))
	for _, name := range []string{"moved", "drained"} {
		if e := await(t, events, lb.StreamMoved); e.Stream.Name != name || e.Origin != "b" {
			t.Errorf("event = %+v; want %s moved to b", e, name)
		}
	}
}

func moveOutlivesItsPublisher(t *testing.T, b subject) {
	l, moved := startMove(t, b)
	acquire(t, b, want("s"))
	b.Release(l)
	must(t, <-moved)
	awaitOrigins(t, b, "s", "b")
}

func evacuationSpreadsStreams(t *testing.T, b subject) {
	addOrigins(t, b, "a")
	var publishers []lb.Lease
	for i := range 20 {
		publishers = append(publishers, publish(t, b, strconv.Itoa(i)))
		acquire(t, b, lb.Want{Stream: stream(fmt.Sprint("awaited", i)), Movable: true})
	}
	addOrigins(t, b, "b", "c")
	must(t, b.Evacuate(t.Context(), "a", time.Time{}))
	waittest.Eventually(t, "the origin is empty", func() bool {
		for _, l := range publishers {
			Feed(b, l)
		}
		return b.Origins()[0].Streams == 0
	})
	if on := b.Origins(); on[1].Streams+on[2].Streams != 40 || min(on[1].Streams, on[2].Streams) < 18 || len(b.Endings()) > 0 {
		t.Errorf("%d and %d streams, endings %v; want about 20 each, and none", on[1].Streams, on[2].Streams, b.Endings())
	}
}

func evacuationWaitsForAnOrigin(t *testing.T, b subject) {
	addOrigins(t, b, "a")
	l := publish(t, b, "s")
	acquire(t, b, lb.Want{Stream: stream("fixed"), Publish: true})
	must(t, b.Evacuate(t.Context(), "a", time.Time{}))
	time.Sleep(refusalTimeout)
	awaitOrigins(t, b, "fixed", "a")
	addOrigins(t, b, "b")
	awaitOrigins(t, b, "s", "b", l)
}

func deadlineProtectsFixedSessions(t *testing.T, b subject) {
	addOrigins(t, b, "a")
	free := publish(t, b, "without viewer")
	watched := publish(t, b, "watched")
	viewer := acquire(t, b, want("watched"))
	acquire(t, b, lb.Want{Stream: stream("fixed"), Publish: true})
	addOrigins(t, b, "b")
	must(t, b.Evacuate(t.Context(), "a", time.Now().Add(time.Hour)))
	awaitOrigins(t, b, "without viewer", "b", free, watched)
	awaitOrigins(t, b, "watched", "a")
	b.Release(viewer)
	awaitOrigins(t, b, "watched", "b", watched)
	awaitOrigins(t, b, "fixed", "a")
}

func copiesSharePlayers(t *testing.T, b subject) {
	addOrigins(t, b, "a")
	l := publish(t, b, "s")
	addOrigins(t, b, "b")
	setCopies(t, b, 2)
	awaitOrigins(t, b, "s", "a b:live", l)
	for expected, w := range map[string]lb.Want{"aaaa": {}, "aabb": {Spread: true}, "bbbb": {Spread: true, Avoid: []lb.OriginID{"a"}}} {
		w.Stream = stream("s")
		if got := playOn(t, b, w); got != expected {
			t.Errorf("players with %+v went to %s; want %s", w, got, expected)
		}
	}
	must(t, b.Evacuate(t.Context(), "a", time.Time{})) // without a third origin, the copy must do
	awaitOrigins(t, b, "s", "b", l)
	must(t, b.Ready(t.Context(), "a"))
	awaitOrigins(t, b, "s", "b a:live", l)
	setCopies(t, b, 1)
	awaitOrigins(t, b, "s", "b", l)
}

func copyTakesOverAndIsRepaired(t *testing.T, b subject) {
	setCopies(t, b, 2)
	first, kill := b.newOrigin(t, "a")
	second, _ := b.newOrigin(t, "b")
	register(t, b, first)
	l := publish(t, b, "s")
	register(t, b, second)
	awaitOrigins(t, b, "s", "a b:live", l)

	addOrigins(t, b, "c")
	kill()
	b.Suspect("a", errors.New("connection reset"))
	awaitOrigins(t, b, "s", "b c:live", l)

	second.Incarnation.PID = "2"
	register(t, b, second)
	awaitOrigins(t, b, "s", "c b:live", l)

	requireSamePublication(t, b, l)
}

func failedFeedIsReplaced(t *testing.T, b subject) {
	setCopies(t, b, 2)
	addOrigins(t, b, "c")
	l := publish(t, b, "s")
	addOrigins(t, b, "b")
	awaitOrigins(t, b, "s", "c b:live", l)

	addOrigins(t, b, "d")
	b.FeedEnded(l, "c", errors.New("write timeout"))
	awaitOrigins(t, b, "s", "b d:live", l)

	must(t, b.Remove(t.Context(), "b"))
	awaitOrigins(t, b, "s", "d c:live", l)
	requireSamePublication(t, b, l)
}

func requireSamePublication(t *testing.T, b subject, l lb.Lease) {
	t.Helper()
	if p, _, _ := b.Lookup(stream("s")); p.Generation != l.Placement.Generation || !p.Publishing {
		t.Errorf("placement = %+v; want generation %d, still published", p, l.Placement.Generation)
	}
}

func foundStreamsAreHeld(t *testing.T, b subject) {
	addOrigins(t, b, "a")
	publish(t, b, "ours")
	acquire(t, b, want("awaited"))
	addOrigins(t, b, "b")
	must(t, b.Adopt(t.Context(), "b", stream("ours"), stream("awaited"), stream("new")))
	must(t, b.Evacuate(t.Context(), "b", time.Time{}))
	must(t, b.Adopt(t.Context(), "b", stream("late")))
	must(t, b.Disown(t.Context(), "a", stream("ours"), stream("new")))
	for name, on := range map[string]lb.OriginID{"ours": "a", "awaited": "b", "new": "b", "late": "b"} {
		if p, _, _ := b.Lookup(stream(name)); p.Origin != on || !p.Publishing || p.Found() != (on == "b") {
			t.Errorf("%s is %+v; want it published on %s", name, p, on)
		}
	}
	if err := b.Move(t.Context(), stream("new"), "a"); !errors.Is(err, lb.ErrConflict) {
		t.Errorf("Move of a found stream = %v; want ErrConflict", err)
	}
	must(t, b.Disown(t.Context(), "b", stream("new")))
	if p, _, _ := b.Lookup(stream("new")); p.Publishing || p.IdleSince.IsZero() {
		t.Errorf("placement after Disown = %+v; want it idle", p)
	}
}
