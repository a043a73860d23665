package continuity

import (
	"math"
	"slices"
	"time"

	"srsx/lb"
)

// anyOverlap stands for an unknown amount of media that players have got from other origins.
const anyOverlap = time.Duration(math.MaxInt64)

// firstOfRun returns the origin's number of the segment with which a new run starts. That is the
// one that a handoff has found, or else the one that follows the last in time. It may not be listed yet.
func (p *playlist) firstOfRun(w, before *window, server lb.OriginID) int {
	origin := w.last().Origin
	if a := p.arrival; a.Origin == origin && a.Sequence <= w.next() {
		return a.Sequence
	}
	if p.hasForgottenRun(before, w) {
		if next, found := w.firstUnplayed(before); found {
			return next
		}
	}

	first := max(w.firstAfter(p.edge), w.firstWithMedia())
	if origin == p.Origin {
		return first
	}

	// A stopover outlasts its first segment. So an origin that lists only one has started again.
	if p.stopover.Origin == origin && w.next() > 1 && w.follows(&p.stopover) {
		first = max(first, w.resumption(p.stopover.Next, anyOverlap))
	}

	former := append([]formerRun{p.ending(before, false)}, p.Former...)
	at := slices.IndexFunc(former, func(f formerRun) bool { return f.Server == server })
	if at < 0 || !w.follows(&former[at]) {
		return first
	}

	// A stream that returns at once may find its old origin still fed, so that no mark will come.
	played := anyOverlap
	isLastPlanned := at == 1 && former[at].IsPlanned
	if isLastPlanned && before != nil && before.first() <= p.Start && before.next() == p.Next {
		played = durationOf(before.between(p.Start, p.Next))
	}

	return max(first, w.resumption(former[at].Next, played))
}

// follows reports whether an origin has kept its numbers since a run ended there.
func (w *window) follows(ended *formerRun) bool {
	return w.next() >= ended.Next && !w.renames(ended.Next-1, ended.Last)
}

// resumption returns the first new segment of an origin that was left before the number next. It went on writing until
// the publisher left too, and marks the start of the next publisher. played is the most that players have got of that
// overlap from other origins.
func (w *window) resumption(next int, played time.Duration) int {
	const maxOverlap = 10                   // seconds; an origin that marks nothing loses that much
	const rounding = 100 * time.Millisecond // of the durations in two playlists

	limit := next + 1 + maxOverlap/w.Target
	for _, s := range w.between(next, limit) {
		if s.Marked || played < rounding {
			return s.Sequence
		}

		played -= s.Duration()
	}

	return min(limit, w.next())
}

// noteEdge updates the estimate of when the newest segment ended. w has the origin's numbers.
// Requests come late by varying amounts, so the earliest time that fits is the best.
func (p *playlist) noteEdge(w *window, now time.Time) {
	added := w.between(p.Next-p.Offset, w.next())
	if len(added) == 0 {
		return
	}
	p.edge = p.edge.Add(durationOf(added))
	if p.edge.After(now) || now.Sub(p.edge) > w.targets(2) {
		p.edge = now
	}
}

// firstAfter returns the number of the segment that starts nearest to a time. A copy has been
// writing all along, and players have seen its earlier segments from another origin.
func (w *window) firstAfter(edge time.Time) int {
	missed := time.Since(edge)
	if edge.IsZero() || w.ended() || durationOf(w.Segments) < missed+w.targets(2) {
		return w.first()
	}
	first := len(w.Segments) - 1
	for ; first > 0; first-- {
		missed -= durationOf(w.Segments[first : first+1])
		if missed < w.targets(1)/2 {
			break
		}
	}
	return w.Segments[first].Sequence
}
