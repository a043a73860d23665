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

// maxDrift is how far the sequence numbers of equal media may differ, and still count as the same.
const maxDrift = 2

// lead is the run with the highest discontinuity number.
type lead struct {
	numbering

	Stream string `json:"stream"`
}

func (n *numbering) leads(l *lead) bool {
	return n.Run > 0 && !n.IsBeside && n.FirstDiscontinuity > l.FirstDiscontinuity
}

// movesWith reports whether a playlist changes origins with the lead: it is of the same stream, or an origin makes it.
func (l *lead) movesWith(r *Request) bool { return !r.HasEncoder || l.Stream == r.Stream.String() }

// inherited returns the lead's numbers for a playlist that has moved with it, but had no viewers then.
func (l *lead) inherited(own *numbering, r *Request, fresh *view) (n numbering, ok bool) {
	isBehind := l.FirstDiscontinuity > own.FirstDiscontinuity && l.Began.After(own.Began)
	isJustLate := time.Since(l.Began) < fresh.targets(2) && own.Next > 0 && l.Start <= own.Next+1 // as after a hung origin
	hasStayed := own.Origin == fresh.last().Origin && own.Next > l.Start+1
	if !isBehind || isJustLate || hasStayed || !l.movesWith(r) {
		return n, false
	}

	isBeside := l.Origin == fresh.last().Origin
	if isOwn := l.Stream == r.Stream.String(); (isOwn && !l.isOf(*r)) || (!isOwn && !isBeside) {
		return n, false
	}

	n = l.numbering
	n.Run = max(l.Run, own.Run+1)
	n.Show = r.Show
	n.Start = max(l.Start, own.Next)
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
	last := fresh.startOfLast(time.Since(l.Began)+fresh.pace()/2, fresh.next()) + n.Offset

	missing := l.FirstDiscontinuity - n.apply(fresh.window).last().Discontinuity
	for _, s := range fresh.between(max(last+maxDrift+1, n.Start+1)-n.Offset, fresh.next()) {
		if s.Marked { // the encoder has returned since, which the lead's origin has marked too
			missing++
		}
	}
	if !n.isRewritten() && n.Next > 0 { // with a mark, it counts on from what players have seen
		missing -= n.discontinuityShift(fresh.window)
	}
	if isAboutToMove || missing <= 0 || missing > maxMarks {
		return n, false
	}

	last = l.placeMark(last)

	first := max(last-missing+1, n.Next, n.Start+1)
	if n.Next == 0 { // so it may count from any number
		missing = 1
		first = max(last, 1)
		n = n.at(fresh)
		n.Show = r.Show
		n.Next = first
		n.LastDiscontinuity = l.FirstDiscontinuity - 1
	}

	n.Marks = slices.Clone(n.Marks[max(len(n.Marks)+missing-maxMarks, 0):])
	for i := range missing {
		n.Marks = append(n.Marks, first+i)
	}

	return n, true
}

// placeMark returns our number of the segment that gets the lead's last mark. byTime is that of the lead's time, or one less.
//
// After planned moves, equal numbers have equal media. After a failure, the lead lacks segments that a stream at another
// origin has. If hls.js then finds both marks at one number, it joins the wrong pictures at a change of renditions,
// and freezes or plays the sound late.
func (l *lead) placeMark(byTime int) int {
	hasLostMedia := slices.ContainsFunc(l.Former, func(f formerRun) bool { return !f.IsPlanned })
	drift := max(byTime-l.Start, l.Start-byTime)

	switch {
	case hasLostMedia && drift == 0:
		return byTime + 1
	case !hasLostMedia && drift <= maxDrift:
		return l.Start
	default:
		return byTime
	}
}
