package judge

import (
	"cmp"
	"time"
)

// jitter is how much later than its turn a timestamp may be before it stands for lost frames.
const jitter = 50 * time.Millisecond

// placed is a received frame with its position in the source.
type placed struct {
	frame

	index  int  // -1: it is undecodable, or decodes to something that the source does not have
	unique bool // no other frame of the source is like it
}

// place finds each received frame in the source. Where frames of the source are alike (a slide, a
// loop, silence), the timestamps and the frames that follow decide. For a track that the origin has
// transcoded, only the timestamps do.
func place(source, got track) []placed {
	indexes := make(map[string][]int) // by checksum
	for i, f := range source.frames {
		indexes[f.sum] = append(indexes[f.sum], i)
	}
	result := make([]placed, len(got.frames))
	last := -1 // the last frame that has a place
	for i, f := range got.frames {
		expected := 0
		if last >= 0 {
			elapsed := f.dts - got.frames[last].dts
			expected = result[last].index + max(i-last, steps(elapsed, source.frameTime()))
		}
		candidates := indexes[f.sum]
		transcoded := got.codec != source.codec
		isExpected := last >= 0 && expected < len(source.frames) && source.frames[expected].sum == f.sum
		result[i] = placed{frame: f, index: expected, unique: len(candidates) == 1}
		switch {
		case f.sum == "", len(candidates) == 0 && !transcoded:
			result[i].index = -1
			continue
		case !transcoded && !isExpected:
			result[i].index = bestOf(candidates, expected, source, got.frames[i:])
		}
		last = i
	}
	return result
}

func (t track) frameTime() time.Duration {
	return (t.frames[len(t.frames)-1].dts - t.frames[0].dts) / time.Duration(len(t.frames)-1)
}

// steps returns how many frames a difference of timestamps stands for.
func steps(elapsed, frameTime time.Duration) int {
	if elapsed < frameTime+jitter {
		return 1
	}
	return int((elapsed + frameTime/2) / frameTime)
}

// bestOf returns the candidate from which the source and got agree longest. Among equals it takes
// the first one from expected on, or else the last one.
func bestOf(candidates []int, expected int, source track, got []frame) int {
	best := -1
	longest := 0
	for _, c := range candidates {
		n := source.agreement(c, got)
		order := cmp.Compare(n, longest)
		if order > 0 || (order == 0 && best < expected) {
			best = c
			longest = n
		}
	}
	return best
}

// agreement returns how many of the frames are in the track, if the first has the given index. A gap in their
// timestamps skips as much of the track.
func (t track) agreement(index int, frames []frame) int {
	frameTime := t.frameTime()

	for n, f := range frames {
		if n > 0 {
			index += steps(f.dts-frames[n-1].dts, frameTime)
		}
		if index >= len(t.frames) || t.frames[index].sum != f.sum {
			return n
		}
	}

	return len(frames)
}
