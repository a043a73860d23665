package continuity

import (
	"cmp"
	"slices"
	"strings"
)

// The functions of this file derive what a viewer gets from the record's numbers and the origins' playlists. They
// have no clock and no state, and change none of their arguments.

// apply gives our numbers to a window of the present run, which has a segment from Start on.
func (n *numbering) apply(own *window) *window {
	if !n.isRewritten() {
		return own
	}

	w := new(*own)
	w.Segments = slices.Clone(w.between(n.Start-n.Offset, w.next()))

	added := 0
	for i := range w.Segments {
		s := &w.Segments[i]
		s.Sequence += n.Offset
		s.Run = n.Run
		if !s.Marked && slices.Contains(n.Marks, s.Sequence) {
			s.Marked = true
			added++
		}
		s.Discontinuity += added
	}

	shift := n.discontinuityShift(w)
	for i := range w.Segments {
		w.Segments[i].Discontinuity += shift
	}

	if n.Run > 0 && w.first() == n.Start {
		w.Segments[0].Marked = true
		if n.FirstDuration > 0 {
			w.Segments[0].SetDuration(n.FirstDuration)
		}
	}
	if w.unused() > w.next() && slices.Contains(n.Marks, w.next()) {
		w.Trailer = "#EXT-X-DISCONTINUITY\n" + w.Trailer
	}

	return w
}

// discontinuityShift counts from a segment that we know, because SRS and nginx-rtmp write no
// EXT-X-DISCONTINUITY-SEQUENCE. w has our sequence numbers.
func (n *numbering) discontinuityShift(w *window) int {
	first := w.Segments[0]
	if n.Run > 0 && first.Sequence == n.Start {
		return n.FirstDiscontinuity - first.Discontinuity
	}
	if first.Sequence < n.Next {
		return n.LastDiscontinuity - w.Segments[min(n.Next, w.next())-1-first.Sequence].Discontinuity
	}

	shift := n.LastDiscontinuity - first.Discontinuity
	for _, mark := range n.Marks {
		if mark >= n.Next && mark < first.Sequence {
			shift++
		}
	}
	if first.Marked {
		shift++
	}

	return shift
}

// unlimited is the Length of a playlist whose origins have not dropped a segment yet.
const unlimited = 1 << 20

// join prepends the segments of an earlier window that players still need: those that a delta
// update skips, and those of former runs until the new origin has filled its playlist. That must not
// become shorter than three target durations (RFC 8216 section 6.2.2).
func (n *numbering) join(before, listed *window, placeOf func(segment) place) *window {
	if (n.Run == 0 && listed.skipped == 0) || n.IsBeside {
		return listed
	}

	w := new(*listed)
	if n.Run > 0 {
		w.Target = max(w.Target, before.Target)
		w.Version = max(w.Version, before.Version)
		w.Length = before.Length
	}
	if before.last().Run != n.Run {
		w.Length = len(before.Segments)
		if len(n.Former) > 0 && n.Former[0].IsPlanned && before.hasStart() && cmp.Or(before.Length, unlimited) == unlimited {
			w.Length = unlimited
		}
	}

	isNewShow := before.ended() && !w.ended()
	if before.next() < w.first() || isNewShow {
		return w
	}

	from := w.first() - w.skipped
	if n.Run > 0 && w.first() == n.Start {
		from = min(w.next()-w.Length, before.startOfLast(w.targets(3)-durationOf(w.Segments), w.first()))
		if strings.Contains(w.Head, "PLAYLIST-TYPE:EVENT") {
			from = 0
		}
	}

	carried := before.between(max(from, n.firstAvailable(before, w, placeOf)), w.first())
	w.Segments = slices.Concat(carried, w.Segments)
	for i := range carried {
		if s := &w.Segments[i]; s.Run == before.last().Run { // else it keeps the whole text of an earlier playlist in memory
			s.Tags = strings.Clone(s.Tags)
			s.URI = strings.Clone(s.URI)
		}
	}

	return w
}

// firstAvailable returns the number from which on the segments of before may precede those of w.
func (n *numbering) firstAvailable(before, w *window, placeOf func(segment) place) (first int) {
	earlier := before.between(0, w.first())

	for i, s := range slices.Backward(earlier) {
		isLastOfRun := i == len(earlier)-1 || earlier[i+1].Run != s.Run
		if s.Run == n.Run || !isLastOfRun {
			continue
		}

		at := placeOf(s)
		if at == lost && wasOnItsWay(earlier[:i+1], placeOf) {
			at = inStore
		}

		needsEndOfMap := s.has("#EXT-X-MAP") && !w.Segments[0].has("#EXT-X-MAP") // no tag says that
		if at == lost || needsEndOfMap {
			return max(first, s.Sequence+1)
		}
		if at == inStore {
			kept := before.startOfLast(max(KeptWindow, w.targets(3))-durationOf(w.Segments), w.first())
			first = max(first, min(kept, s.Sequence+1))
		}
	}

	return first
}

// wasOnItsWay reports whether the store lacks the newest segment only because its origin has failed during the download.
// Then the store has the segment before it, unless that too was the last of a run.
func wasOnItsWay(segments []segment, placeOf func(segment) place) bool {
	for i := len(segments) - 1; i > 0; i-- {
		previous := segments[i-1]
		if placeOf(previous) == inStore {
			return true
		}
		if previous.Run == segments[i].Run {
			break
		}
	}

	return false
}
