package seam

import (
	"slices"
	"time"
)

// soundMend makes the next origin's sound start just where the old one's ends. Origins collect sound
// and write it late, each in its own way, so a cut at a key frame is not the same cut in the sound.
type soundMend struct {
	dropped []frame // each starts a PES packet of the next origin
	added   []frame // from the old origin, with the next one's timestamps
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
		}
		break
	}
	return mend
}
