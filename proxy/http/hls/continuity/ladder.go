package continuity

import (
	"slices"
	"time"
)

// Equal media must have equal discontinuity numbers in all renditions (RFC 8216 section 6.2.4), and players without
// dates also match them by their sequence numbers. So the playlists of a master follow the one that has changed last:
//
//	hi, which has moved      7 8 9 | 10 11
//	audio, not watched             | 10 11    takes the numbers of hi
//	lo, at another origin    7 8 9 | 10 11    gets a mark

// maxMarks bounds the marks that a run remembers. A playlist that is further behind has other media.
const maxMarks = 64

// lead is the run with the highest discontinuity number.
type lead struct {
	numbering

	Stream string `json:"stream"`
}

func (n *numbering) leads(l *lead) bool {
	return n.Run > 0 && n.FirstDiscontinuity > l.FirstDiscontinuity
}

// movesWith reports whether a playlist changes origins with the lead: it is of the same stream, or an origin makes it.
func (l *lead) movesWith(r *Request) bool { return !r.HasEncoder || l.Stream == r.Stream.String() }

// inherited returns the lead's numbers for a playlist that has moved with it, but had no viewers then.
func (l *lead) inherited(own *numbering, r *Request, fresh *view) (n numbering, ok bool) {
	isBehind := l.Run > own.Run && (own.Next == 0 || l.Start > own.Next+1)
	if !isBehind || !l.movesWith(r) {
		return n, false
	}

	isBeside := l.Origin == fresh.last().Origin
	if isOwn := l.Stream == r.Stream.String(); (isOwn && !l.isOf(*r)) || (!isOwn && !isBeside) {
		return n, false
	}

	n = l.numbering
	n.Show = r.Show
	n.FirstDuration = 0
	if isBeside {
		n.Start = min(n.Start, fresh.last().Sequence+n.Offset)
	}

	n.Next = n.Start + 1
	n.LastDiscontinuity = n.FirstDiscontinuity
	n.Former = slices.Clone(n.Former)
	for i := range n.Former {
		n.Former[i].Last = ""
	}

	return n, n.Start >= own.Next
}

// withMarks returns a numbering that catches up with the lead. The marks go before the segments of the lead's
// time, unless players have seen those.
func (l *lead) withMarks(n numbering, r *Request, fresh *view) (_ numbering, isNeeded bool) {
	isWaiting := len(n.Marks) > 0 && n.lastMark() > fresh.last().Sequence+n.Offset
	if l.FirstDiscontinuity <= n.LastDiscontinuity || isWaiting || fresh.ended() {
		return n, false
	}

	isAboutToMove := l.movesWith(r) && len(l.Former) > 0 && l.Former[0].Origin == fresh.last().Origin && l.Origin != l.Former[0].Origin
	missing := l.FirstDiscontinuity - n.apply(fresh.window).last().Discontinuity
	if isAboutToMove || missing <= 0 || missing > maxMarks {
		return n, false
	}

	last := fresh.startOfLast(time.Since(l.Began)+fresh.pace()/2, fresh.next()) + n.Offset
	first := max(last-missing+1, n.Next, n.Start+1)
	if n.Next == 0 {
		n = n.at(fresh)
		n.Show = r.Show
		n.Next = first
		n.LastDiscontinuity = fresh.Segments[max(first-1-fresh.first(), 0)].Discontinuity
	}

	n.Marks = slices.Clone(n.Marks[max(len(n.Marks)+missing-maxMarks, 0):])
	for i := range missing {
		n.Marks = append(n.Marks, first+i)
	}

	return n, true
}

// neighbour returns the numbers of another stream of the same master that has viewers at this peer, or nil.
func (t *Tracker) neighbour(r *Request) *numbering {
	if r.Master == r.Stream {
		return nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	var found *numbering
	newest := time.Now().Add(-maxSilence)
	for _, p := range t.playlists {
		p.mu.Lock()
		if p.recorded.master == r.Master && p.stream != r.Stream && p.seen.After(newest) {
			found = new(p.numbering)
			newest = p.seen
		}
		p.mu.Unlock()
	}

	return found
}
