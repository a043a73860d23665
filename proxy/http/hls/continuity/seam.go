package continuity

import (
	"slices"
	"time"
)

// [FindSeam] joins the HLS segments of two origins that get the same stream for a while, so that
// a player gets each frame once. It does no I/O.
//
// Each origin cuts its own segments and may have its own timestamps, so frames are recognized by
// their bytes. The old origin's part ends before a key frame, and the next one's starts with it:
//
//	old    ──────┬───────────K··········
//	next               ······K─────┬──────
//
// Only MPEG-TS is cut. Any other segment is kept or left out whole.

// tolerance bounds the error of [Recorded.Start].
const tolerance = time.Second

// Recorded is a media segment.
type Recorded struct {
	Body     []byte        // nil: unknown
	Start    time.Duration // roughly, on a clock that is the same for both origins
	Duration time.Duration
}

// Seam is where the next origin takes over.
type Seam struct {
	Old     []Recorded // what to play of the old origin; the last one may be shortened
	Skipped int        // number of the next origin's segments that are left out
	Next    []Recorded // the rest of them; the first one may be changed

	// Final is false if further segments may give a better seam. That one will also keep the first
	// Settled segments of the old origin whole.
	Final   bool
	Settled int
}

// FindSeam returns a seam that leaves the first listed segments of old as they are: players may have
// them. There must be at least one.
func FindSeam(old []Recorded, listed int, next []Recorded) Seam {
	before := readTimeline(old)
	after := readTimeline(next)
	if !before.hasPictures() && !after.hasPictures() {
		s := afterLastSound(before, after)
		s.Settled = len(old)
		return s
	}

	s := atKeyFrame(before, listed, after)
	s.Settled = len(old) - 1 // the newest may end between key frames, because the publisher has left
	return s
}

// atKeyFrame puts the seam at the next origin's first key frame that is not listed.
func atKeyFrame(before *timeline, listed int, after *timeline) Seam {
	skipped := 0
	for i, entry := range after.frames {
		if !entry.isKey {
			continue
		}

		at, found := before.locate(entry, entry.at)
		if at < len(before.frames) && before.frames[at].segment < listed {
			skipped = entry.segment + 1
			continue
		}

		// An old origin that has failed just before the key frame lacks it, and still has the sound up to it.
		cut := before.cutBefore(at)
		mend := mendSound(before, cut, after.frames[i:], before.timeOf(at)-entry.at)

		return Seam{
			Old: before.upTo(cut), Skipped: entry.segment, Next: after.from(entry, entry.at, mend),
			Final: found || before.end > entry.at+tolerance,
		}
	}
	return Seam{Old: before.segments, Skipped: skipped, Next: after.segments[skipped:]}
}

// afterLastSound puts the seam after all that the old origin has. Sound can start at any frame.
func afterLastSound(before, after *timeline) Seam {
	last := before.frames[len(before.frames)-1]
	first, found := after.locate(last, last.at)
	if found {
		first++
	}

	// The frames up to the start of a PES packet get packets of their own.
	packet := slices.IndexFunc(after.frames[first:], func(f frame) bool { return f.startsPacket })
	if packet < 0 {
		return Seam{Old: before.segments, Skipped: len(after.segments)}
	}

	entry := after.frames[first+packet]
	mend := soundMend{added: after.frames[first : first+packet], before: entry}
	return Seam{
		Old: before.segments, Skipped: entry.segment, Next: after.from(entry, after.frames[first].at, mend),
		Final: found || after.segments[0].Start+tolerance < last.at,
	}
}

// fixedHeaderSize is the number of bytes that all ADTS headers of a track start with (ISO 14496-3, section 1.A.2.2.1).
const fixedHeaderSize = 3

// soundMend makes the next origin's sound start just where the old one's ends. Origins collect sound
// and write it late, each in its own way, so a cut at a key frame is not the same cut in the sound.
type soundMend struct {
	dropped []frame // each starts a PES packet of the next origin
	added   []frame // from the old origin, with the next one's timestamps and headers
	before  frame   // the next origin's frame that follows them
}

// mendSound compares the sound on both sides of a cut. next starts at the seam, and shift takes its
// times to those of old.
func mendSound(old *timeline, cut int, next []frame, shift time.Duration) soundMend {
	var mend soundMend
	for _, f := range next {
		if f.segment != next[0].segment {
			break
		}
		if !f.isSound || !f.startsPacket {
			continue
		}

		at, found := old.locate(f, f.at+shift)
		if !found {
			break
		}
		if at < cut {
			mend.dropped = append(mend.dropped, f)
			continue
		}

		mend.before = f
		mend.added = slices.DeleteFunc(slices.Clone(old.frames[cut:at]), func(other frame) bool { return !other.isSound })
		for i := range mend.added {
			mend.added[i].stamp += f.stamp - old.frames[at].stamp
			if f.header != nil {
				copy(mend.added[i].header, f.header[:fixedHeaderSize])
			}
		}
		break
	}
	return mend
}
