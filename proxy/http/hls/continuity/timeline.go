package continuity

import (
	"bytes"
	"slices"
	"time"
)

// timeline is the frames of consecutive segments, in the order of their bytes.
type timeline struct {
	segments []Recorded
	frames   []frame
	end      time.Duration
}

func readTimeline(segments []Recorded) *timeline {
	t := &timeline{segments: segments}
	for i, s := range segments {
		t.frames = append(t.frames, readFrames(s, i)...)
		t.end = s.Start + s.Duration
	}
	return t
}

// locate returns the index of another origin's frame, which is expected at a time. A slide or a loop
// has many equal frames, so the nearest one counts. If the frame is not found, the index is that of
// the nearest place to cut, which may be the end.
func (t *timeline) locate(want frame, expected time.Duration) (index int, found bool) {
	toEnd := (t.end - expected).Abs()
	nearest := min(toEnd, tolerance)
	for i, f := range t.frames {
		if len(want.data) == 0 || !bytes.Equal(f.data, want.data) {
			continue
		}

		if (f.stamp - want.stamp).Abs() <= time.Millisecond { // most origins keep the encoder's timestamps
			return i, true
		}
		if distance := (f.at - expected).Abs(); distance < nearest {
			nearest = distance
			index = i
			found = true
		}
	}

	if found {
		return index, true
	}

	index = len(t.frames)
	nearest = toEnd
	for i, f := range t.frames {
		distance := (f.at - expected).Abs()
		bothAreSound := f.isSound && want.isSound
		mayCut := i == 0 || f.isKey || bothAreSound
		if mayCut && distance < nearest {
			nearest = distance
			index = i
		}
	}
	return index, false
}

// timeOf returns the time of the frame with an index, or the end for the index after the last.
func (t *timeline) timeOf(index int) time.Duration {
	if index == len(t.frames) {
		return t.end
	}

	return t.frames[index].at
}

// cutBefore returns the number of frames to keep, up to a key frame. It leaves no segment with only
// sound, which players may refuse.
func (t *timeline) cutBefore(index int) int {
	if index == len(t.frames) {
		return index
	}
	first := t.startOf(t.frames[index].segment)
	if !slices.ContainsFunc(t.frames[first:index], isPicture) {
		return first
	}
	return index
}

// startOf returns the index of a segment's first frame.
func (t *timeline) startOf(segment int) int {
	return slices.IndexFunc(t.frames, func(f frame) bool { return f.segment == segment })
}

func (t *timeline) hasPictures() bool { return slices.ContainsFunc(t.frames, isPicture) }

// upTo returns the segments with a number of frames.
func (t *timeline) upTo(count int) []Recorded {
	if count == len(t.frames) {
		return t.segments
	}

	next := t.frames[count]
	kept := slices.Clone(t.segments[:next.segment])
	if count > 0 && t.frames[count-1].segment == next.segment {
		s := t.segments[next.segment]
		kept = append(kept, Recorded{Body: s.Body[:next.offset], Start: s.Start, Duration: next.at - s.Start})
	}
	return kept
}

// from returns the segments from a frame on, which then start at a time. The first keeps its tables.
func (t *timeline) from(entry frame, start time.Duration, mend soundMend) []Recorded {
	s := t.segments[entry.segment]
	body := slices.Clone(s.Body[:t.frames[t.startOf(entry.segment)].offset])
	offset := entry.offset
	for _, f := range mend.dropped {
		body = append(body, s.Body[offset:f.offset]...)
		offset = f.offset + f.size
	}

	if len(mend.added) > 0 {
		body = append(body, s.Body[offset:mend.before.offset]...)
		offset = mend.before.offset
		body = appendSound(body, mend.added, s.Body[offset:])
	}

	body = append(body, s.Body[offset:]...)
	first := Recorded{Body: body, Start: start, Duration: s.Start + s.Duration - start}
	return append([]Recorded{first}, t.segments[entry.segment+1:]...)
}
