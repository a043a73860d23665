package edge

import (
	"bytes"
	"hash/maphash"
)

// timeline joins successive feeds into one stream with continuous timestamps. If two feeds share a
// key frame, no frame is lost or repeated. Times are in ms and wrap at 2^32.
type timeline struct {
	shift   uint32 // added to the feed's timestamps
	latest  uint32 // highest timestamp so far
	started bool

	joining     bool   // the shift of the current feed is not known yet
	waiting     bool   // it has sent frames, but no key frame
	since       uint32 // timestamp of the first of them
	seeking     bool   // its video is dropped until a key frame
	overlapping bool   // it may repeat frames of the previous feed
	overlapEnd  uint32

	lastFrame map[track]uint32 // timestamp of the last frame
	headers   map[track][]byte // the last header
	keys      [16]keyFrameHash // ring of recent key frames
	seen      int              // key frames so far
	seed      maphash.Seed
}

type keyFrameHash struct {
	sum uint64
	at  uint32
}

// Clock tolerances in ms. A larger step is a discontinuity.
const (
	frameTime   = 40     // assumed gap at a discontinuity
	maxStepBack = 100    // backwards, within a track
	maxSkew     = 3_000  // between audio and video
	maxGap      = 10_000 // forwards
)

func (t *timeline) startFeed() {
	if t.lastFrame == nil {
		t.seed = maphash.MakeSeed()
		t.lastFrame, t.headers = make(map[track]uint32), make(map[track][]byte)
	}
	t.joining, t.waiting, t.seeking = t.started, false, t.seen > 0
}

// retime retimes a message. ok is false if it is a duplicate or cannot be decoded.
func (t *timeline) retime(m Message) (retimed Message, ok bool) {
	role, tr := classify(m)
	switch {
	case role == header:
		return t.retimeHeader(m, tr)
	case m.Type == dataType:
		return t.retimeData(m)
	}
	isKey := role == keyFrame
	if t.joining && !t.align(m, role, tr) || t.seeking && tr.isVideo() && !isKey && t.awaitsKeyFrame(m, tr) {
		return m, false
	}
	t.seeking = t.seeking && !tr.isVideo()
	at := m.Timestamp + t.shift
	if t.overlapping {
		if reached, known := t.lastFrame[tr]; known && int32(at-reached) <= 0 {
			return m, false
		}
		t.overlapping = int32(at-t.overlapEnd) <= 0
	}
	if t.isDiscontinuity(tr, at) {
		t.resume(m)
		at = m.Timestamp + t.shift
	}
	if !t.started || int32(at-t.latest) > 0 {
		t.latest = at
	}
	t.started, t.lastFrame[tr], m.Timestamp = true, at, at
	if isKey {
		t.keys[t.seen%len(t.keys)] = keyFrameHash{hashFrame(t.seed, m), at}
		t.seen++
	}
	return m, true
}

func (t *timeline) isDiscontinuity(tr track, at uint32) bool {
	if !t.started {
		return false
	}
	reached, known := t.lastFrame[tr]
	ahead := int32(at - t.latest)
	return known && int32(at-reached) < -maxStepBack || ahead < -maxSkew || ahead > maxGap
}

// retimeHeader gives a header the current time, since its own is often zero. It drops headers that a
// new feed repeats. Metadata is at zero, as at SRS: ffmpeg takes any other for a subtitle track.
func (t *timeline) retimeHeader(m Message, tr track) (Message, bool) {
	if t.joining && bytes.Equal(t.headers[tr], m.Data) {
		return m, false
	}
	t.headers[tr] = m.Data
	if m.Type == dataType {
		m.Timestamp = 0
	} else if t.started {
		m.Timestamp = t.latest
	}
	return m, true
}

// retimeData handles captions and other data. Many encoders stamp them zero, so they never move the
// clock.
func (t *timeline) retimeData(m Message) (Message, bool) {
	at := m.Timestamp + t.shift
	if t.joining || t.overlapping && int32(at-t.latest) <= 0 {
		return m, false // may be a duplicate
	}
	if apart := int32(at - t.latest); t.started && (apart < -maxSkew || apart > maxSkew) {
		at = t.latest
	}
	m.Timestamp = at
	return m, true
}

// align sets a new feed's shift at its first key frame, and returns false until then.
func (t *timeline) align(m Message, role kind, tr track) bool {
	isKey := role == keyFrame
	if !isKey && t.seen > 0 {
		if !t.waiting {
			t.waiting, t.since = true, m.Timestamp
		}
		if t.awaitsKeyFrame(m, tr) {
			return false
		}
	}
	t.joining = false
	if t.overlapping = isKey && t.matchKeyFrame(m); t.overlapping {
		t.overlapEnd = t.latest + maxSkew
		return true
	}
	if int32(m.Timestamp+t.shift-t.latest) <= 0 { // otherwise it may be the same clock, with frames missing
		t.resume(m)
	}
	return true
}

// awaitsKeyFrame reports whether to keep dropping frames until a key frame. Audio waits briefly, since video
// may have stopped. Video waits longer, but some encoders send no further key frame.
func (t *timeline) awaitsKeyFrame(m Message, tr track) bool {
	limit := int32(maxSkew)
	if tr.isVideo() {
		limit = maxGap
	}
	return int32(m.Timestamp-t.since) < limit
}

// matchKeyFrame aligns the feed to a key frame that was already delivered.
func (t *timeline) matchKeyFrame(m Message) bool {
	sum := hashFrame(t.seed, m)
	for n := t.seen - 1; n >= 0 && n >= t.seen-len(t.keys); n-- { // newest first, since a still image repeats
		if known := t.keys[n%len(t.keys)]; known.sum == sum {
			t.shift = known.at - m.Timestamp
			return true
		}
	}
	return false
}

// resume shifts the feed so that m follows the latest frame.
func (t *timeline) resume(m Message) { t.shift = t.latest + frameTime - m.Timestamp }
