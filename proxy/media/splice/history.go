package splice

// mark records a frame that the player got, so that it can be recognized in another feed.
type mark struct {
	signature
	at     uint32     // its timestamp as delivered
	before frameCount // frames delivered before it
}

func (m mark) shownAt() uint32 { return m.at + uint32(m.delay) }

// frameCount counts pictures and other frames. It wraps.
type frameCount struct{ pictures, others uint16 }

func (c *frameCount) of(tr Track) *uint16 {
	if tr.IsVideo() {
		return &c.pictures
	}
	return &c.others
}

const (
	recentMarks = 64 // about 1.4 s of AAC
	olderMarks  = 8

	maxFeedLag = 1500 // ms that a new feed may be behind the old one, apart from its GOP cache
)

// history holds the marks of the last frames at which a feed may start.
type history struct {
	next   uint8             // index in recent
	recent [recentMarks]mark // a ring
	older  [olderMarks]mark  // key frames that have left the ring, newest first
}

func (h *history) add(m mark) {
	previous := &h.recent[(h.next-1)%recentMarks]
	if previous.class == keyClass && m.class == otherClass {
		previous.sound = m.asSound()
	}
	oldest := &h.recent[h.next]
	if oldest.class == keyClass {
		copy(h.older[1:], h.older[:])
		h.older[0] = *oldest
	}
	*oldest = m
	h.next = (h.next + 1) % recentMarks
}

// all yields the marks, newest first. Unused ones have no class.
func (h *history) all(yield func(mark) bool) {
	for age := range uint8(recentMarks) {
		if !yield(h.recent[(h.next-1-age)%recentMarks]) {
			return
		}
	}
	for i := range h.older {
		if !yield(h.older[i]) {
			return
		}
	}
}

// count returns how many marks match a signature.
func (h *history) count(s signature) (n int) {
	for m := range h.all {
		if s.matches(m) {
			n++
		}
	}
	return n
}

// newest returns the last mark that matches a signature.
func (h *history) newest(s signature) (mark, bool) {
	for m := range h.all {
		if s.matches(m) {
			return m, true
		}
	}
	return mark{}, false
}

// isCertain reports whether a signature matches the last mark of its class, and none of the earlier
// ones. The key frames of a slide or a loop fail this test. Two marks prove nothing, because x264
// alternates between two key frames for a slide.
func (h *history) isCertain(s signature) bool {
	seen := 0
	for m := range h.all {
		if m.class != s.class {
			continue
		}
		isLast := seen == 0
		if s.matches(m) != isLast {
			return false
		}
		seen++
	}
	return seen > 2
}

// find returns the mark at which a feed starts, if nothing but its first frame is known. A wrong
// match drops everything since the mark. So any but the newest mark must be recent and unique.
func (h *history) find(s signature, now uint32) (mark, bool) {
	isNewest := true
	for m := range h.all {
		if m.class != s.class {
			continue
		}
		if s.matches(m) && (isNewest || h.count(m.signature) == 1) {
			return m, true
		}
		if int32(now-m.at) > maxFeedLag {
			break
		}
		isNewest = false
	}
	return mark{}, false
}

// nearest returns the matching mark that is closest to a time, and at most maxAge ms before it.
func (h *history) nearest(s signature, at uint32, maxAge int32) (best mark, found bool) {
	for m := range h.all {
		if !s.matches(m) || int32(at-m.at) > maxAge {
			continue
		}
		if !found || distance(m.at, at) < distance(best.at, at) {
			best = m
			found = true
		}
	}
	return best, found
}

// around returns the matching mark that is closest to a time, and within tolerance ms of it.
func (h *history) around(s signature, at uint32, tolerance int32) (mark, bool) {
	m, found := h.nearest(s, at, tolerance)
	return m, found && distance(m.at, at) <= tolerance
}

// distance returns the ms between two timestamps.
func distance(a, b uint32) int32 { return max(int32(a-b), int32(b-a)) }
