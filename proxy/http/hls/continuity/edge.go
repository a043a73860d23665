package continuity

import (
	"time"
)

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

func durationOf(segments []segment) (sum time.Duration) {
	for i := range segments {
		sum += segments[i].Duration()
	}
	return sum
}
