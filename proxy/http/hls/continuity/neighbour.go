package continuity

import (
	"slices"
	"time"

	"srsx/lb"
)

// neighbour is a playlist of another stream of the same master, which has viewers at this peer. One of them may be
// changing renditions. A playlist without viewers can simply take its numbers, so that its own move disturbs no player.
type neighbour struct {
	numbering // Next is for this moment

	stream lb.Stream
}

// neighbourOf returns nil if there is none with segments of the same length.
func (t *Tracker) neighbourOf(r *Request, fresh *view) (found *neighbour) {
	if r.Master == r.Stream {
		return nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	pace := fresh.pace()
	newest := time.Now().Add(-fresh.targets(3) - maxSilence)
	for _, p := range t.playlists {
		p.mu.Lock()
		if p.recorded.master == r.Master && p.stream != r.Stream && p.seen.After(newest) && (p.pace-pace).Abs() < pace/3 {
			found = &neighbour{numbering: p.numbering, stream: p.stream}
			found.Next += int(min(time.Since(p.edge), time.Since(p.seen)+pace) / pace)
			newest = p.seen
		}
		p.mu.Unlock()
	}

	return found
}

// hasDrifted reports whether a playlist that has stayed at its origin should take the neighbour's numbers, and can.
func (b *neighbour) hasDrifted(n *numbering, fresh *view) bool {
	const minListed = 3 // segments

	drift := fresh.unused() + n.Offset - b.Next

	return max(drift, -drift) > maxDrift && (n.Next == 0 || b.Next >= n.Next+minListed)
}

// beside returns a run from the origin's number first on, which has the neighbour's numbers and marks. It uses no number
// of n again.
func (b *neighbour) beside(n numbering, fresh *view, first int) numbering {
	ended := n.ending(nil, false)
	least := max(n.Next, 1)
	offset := max(b.Next-fresh.unused(), least-fresh.last().Sequence)

	n.Next = max(first+offset, least)
	marks := slices.DeleteFunc(append([]int{b.Start}, b.Marks...), func(mark int) bool { return mark <= n.Next+1 || mark >= b.Next })

	count := len(marks) // with the origin's own, as for an encoder that has returned
	for _, s := range fresh.between(n.Next+1-offset, b.Next-offset) {
		if s.Marked && !slices.Contains(marks, s.Sequence+offset) {
			count++
		}
	}

	n.LastDiscontinuity = max(b.LastDiscontinuity-count, 0) - 1

	next := n.restart(fresh, n.Next-offset, ended)
	next.Marks = marks
	next.IsBeside = true

	return next
}
