package splice

import (
	"hash/maphash"
	"slices"
)

// HeadSize is how many bytes of a frame [Timeline.Note] needs.
const HeadSize = 128

// mark recognizes a delivered frame in another feed. Timestamps cannot: SRS rewrites them for each
// player.
type mark struct {
	sum    uint32
	at     uint32     // its timestamp as delivered
	before frameCount // frames delivered before it
}

// frameCount counts video frames and other frames. It wraps.
type frameCount [2]uint16

func (c *frameCount) of(tr Track) *uint16 {
	if tr.IsVideo() {
		return &c[0]
	}
	return &c[1]
}

// sumOf identifies a frame of size bytes by that size and a few of the bytes.
func sumOf(m Message, size int) uint32 {
	if isTS(m) {
		return sumTS(m.Data)
	}
	return checksum(m.Data[:min(len(m.Data), HeadSize)]) + uint32(size)
}

var seed = maphash.MakeSeed() //nolint:gochecknoglobals // constant

// checksum is valid within this process only.
func checksum(b []byte) uint32 { return uint32(maphash.Bytes(seed, b)) }

// marks are those of the last frames at which a feed may start, oldest first.
type marks []mark

const (
	minMarks, maxMarks = 8, 64 // audio without video has one for each frame
	maxFeedLag         = 1500  // ms that a new feed may be behind the old one
)

func (s *marks) add(m mark) {
	if n := len(*s); n >= maxMarks || (n >= minMarks && int32(m.at-(*s)[1].at) > maxFeedLag) {
		*s = slices.Delete(*s, 0, 1)
	}
	*s = append(*s, m)
}

// find returns the mark at which a feed starts. Still images and loops repeat their frames, and a
// wrong match would drop everything since. So any but the newest mark must be recent and unique.
func (s marks) find(sum, now uint32) (mark, bool) {
	matches := func(m mark) bool { return m.sum == sum }
	switch i := slices.IndexFunc(s, matches); {
	case i < 0:
		return mark{}, false
	case matches(s[len(s)-1]):
		return s[len(s)-1], true
	default:
		return s[i], int32(now-s[i+1].at) <= maxFeedLag && !slices.ContainsFunc(s[i+1:], matches)
	}
}
