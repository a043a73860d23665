package chaos

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"srsx/fsm"
)

// action is a kind of operation on a stream.
type action string

const (
	play   action = "play"   // places the stream, unless it is placed
	move   action = "move"   // places it elsewhere, if it is placed
	forget action = "forget" // ends its placement
	read   action = "read"   // consistent read
	look   action = "look"   // local read, possibly stale
)

// invocation is the start of an operation.
type invocation struct {
	action action
	peer   string
	to     string // target origin of a move; empty for forget
	at     time.Duration
	// since is the earliest time that the outcome may reflect. It equals at, unless the peer may
	// answer from its local state.
	since time.Duration
}

// outcome is the result of an invocation.
type outcome struct {
	at     time.Duration // never: the outcome is unknown
	placed placement     // of play, read and look; zero: nowhere
	found  bool          // of move and forget: the stream was placed, so the operation took effect
	// applied is the peer's applied log index, or 0 if not reported.
	applied uint64
}

const never = time.Duration(math.MaxInt64)

type placement struct {
	origin string // empty: nowhere
	epoch  uint64 // grows with each placement; 0: not observed yet
}

// state is a stream's state in one linearization.
type state struct {
	now        placement
	past       []pastPlacement
	epochFloor uint64        // later placements have a higher epoch
	touched    time.Duration // lower bound of the last use
	lapsed     bool          // the placement may have expired, so any outcome is legal
}

// pastPlacement is a placement that was replaced.
type pastPlacement struct {
	placement
	until time.Duration // at the latest
}

func equal(a, b any) bool {
	s, _ := a.(state)
	t, _ := b.(state)
	samePlacements := s.now == t.now && slices.Equal(s.past, t.past)
	return samePlacements && s.epochFloor == t.epochFloor && s.touched == t.touched && s.lapsed == t.lapsed
}

// placementModel specifies that a stream has one placement at a time, which only client operations
// change. Streams may be placed on any of origins.
func placementModel(origins []string) porcupine.Model {
	model := porcupine.NondeterministicModel{
		Init: func() []any { return []any{state{}} },
		Step: func(s, in, out any) []any {
			var next []any
			for _, n := range step(s.(state), in.(invocation), out.(outcome), origins) { //nolint:errcheck // the model fixes the types
				next = append(next, n)
			}
			return next
		},
		Equal:             equal,
		DescribeOperation: func(in, out any) string { return describe(in.(invocation), out.(outcome)) }, //nolint:errcheck // the model fixes the types
		DescribeState:     func(s any) string { return fmt.Sprint(s) },
	}
	return model.ToModel()
}

func describe(q invocation, a outcome) string {
	what := fmt.Sprintf("%s at %s", q.action, q.peer)
	if q.to != "" {
		what += " to " + q.to
	}
	switch {
	case a.at == never:
		return what + ": unknown"
	case a.found:
		return what + ": done"
	case a.placed == (placement{}):
		return what + ": not placed"
	case a.placed.epoch == 0:
		return what + ": " + a.placed.origin
	default:
		return fmt.Sprintf("%s: %s, epoch %d", what, a.placed.origin, a.placed.epoch)
	}
}

// step returns the possible states after q ends with a, or none if a is illegal.
func step(s state, q invocation, a outcome, origins []string) []state {
	mayHaveExpired := a.at != never && s.now.origin != "" && a.at-s.touched > fsm.ReleaseAfter-time.Second
	if s.lapsed || mayHaveExpired {
		return []state{{lapsed: true}}
	}
	if a.at == never {
		return append(stepUnknown(s, q, origins), s)
	}
	switch q.action {
	case play:
		return stepPlay(s, q, a)
	case move, forget:
		if a.found != (s.now.origin != "") {
			return nil
		}
		if !a.found || s.now.origin == q.to { // refused, or moved to where it is
			return []state{s}
		}
		return []state{s.replace(placement{origin: q.to}, q.at, a.at)}
	case read:
		return s.observe(a.placed)
	case look:
		if s.hadSince(a.placed, q.since) {
			return append(s.observe(a.placed), s)
		}
		return s.observe(a.placed)
	default:
		return nil
	}
}

// stepUnknown returns the possible states if the unanswered q takes effect.
func stepUnknown(s state, q invocation, origins []string) []state {
	displaces := q.action == move || q.action == forget
	switch {
	case q.action == play && s.now.origin == "":
		var next []state
		for _, o := range origins {
			next = append(next, s.replace(placement{origin: o}, q.at, never))
		}
		return next
	case displaces && s.now.origin != "" && s.now.origin != q.to:
		return []state{s.replace(placement{origin: q.to}, q.at, never)}
	default:
		return nil
	}
}

// stepPlay accepts the current origin, or an earlier one within the peer's allowed lag.
func stepPlay(s state, q invocation, a outcome) (next []state) {
	if s.hadSince(a.placed, q.since) {
		next = append(next, s)
	}
	switch s.now.origin {
	case a.placed.origin:
		s.touched = max(s.touched, q.at)
		return append(next, s)
	case "":
		return append(next, s.replace(a.placed, q.at, a.at))
	default:
		return next
	}
}

// replace changes the placement at some time between begin and end.
func (s state) replace(p placement, begin, end time.Duration) state {
	s.past = append(slices.Clone(s.past), pastPlacement{s.now, end})
	s.epochFloor = max(s.epochFloor, s.now.epoch)
	s.now = p
	s.touched = begin
	return s
}

// observe returns s if p matches its placement, and fills in an unknown epoch.
func (s state) observe(p placement) []state {
	switch {
	case p == s.now:
		return []state{s}
	case p.origin == s.now.origin && s.now.epoch == 0 && p.epoch > s.epochFloor:
		s.now.epoch = p.epoch
		return []state{s}
	default:
		return nil
	}
}

// hadSince reports whether p is a past placement that may have lasted until since.
func (s state) hadSince(p placement, since time.Duration) bool {
	return slices.ContainsFunc(s.past, func(f pastPlacement) bool {
		sameEpoch := f.epoch == p.epoch || f.epoch == 0 || p.epoch == 0
		return f.until >= since && f.origin == p.origin && sameEpoch
	})
}
