// Package splice joins the feeds of a live stream, which come from successive upstream connections,
// so that a player sees one stream. It works on FLV tags, RTMP messages and MPEG-TS, and does no I/O.
//
// A proxy passes its first feed through and shows each message to [Timeline.Note]. When that feed is
// lost, it calls [Timeline.Switch] and sends the next one through [Timeline.Retime].
//
// In a planned move the old feed goes on while the caller reads the new one up to a frame that
// [Timeline.Expect] accepts. Once the old feed has [Timeline.Reached] that frame, a switch loses nothing.
package splice

import "bytes"

// Timeline joins successive feeds into one stream with continuous timestamps. If two feeds share a
// key frame, no frame is lost or repeated. It keeps no media. Times are in ms and wrap at 2^32. The
// zero value is ready; it must not be copied, and is not safe for concurrent use.
type Timeline struct {
	shift   uint32 // added to the feed's timestamps
	latest  uint32 // highest timestamp so far
	shown   uint32 // highest presentation time so far
	started bool
	hasKeys bool // a key frame was delivered
	dropped bool // the last message was

	tracks   []trackState
	usual    [3]trackState // backs tracks at first, which saves a cache miss for each frame
	frames   frameCount
	marks    marks
	counters tsCounters
	program  []byte // see programOf

	seam
	meeting meeting
}

// seam is the state of the change to the current feed.
type seam struct {
	joining     bool   // its shift is not known yet
	waiting     bool   // it has sent frames, but no key frame
	since       uint32 // timestamp of the first of them
	seeking     bool   // its video is dropped until a key frame
	overlapping bool   // it may repeat frames of the previous feed
	overlapEnd  uint32
	repeats     frameCount // frames that it has yet to repeat
}

// meeting is the frame at which the next feed starts.
type meeting struct {
	mark              // only the sum until it is reached
	expected, reached bool
}

type trackState struct {
	Track
	hasFrames bool
	last      uint32 // timestamp of the last frame
	header    uint32 // checksum of the last header
}

// Clock tolerances in ms. A larger step is a discontinuity.
const (
	frameTime   = 40     // assumed gap at a discontinuity
	maxStepBack = 100    // backwards, within a track
	maxJitter   = 250    // between two feeds, after SRS has corrected each
	maxSkew     = 3_000  // between audio and video
	maxGap      = 10_000 // forwards
)

// maxTracks exceeds the number of tracks of any encoder. Further ones share one entry.
const maxTracks = 64

func (t *Timeline) track(tr Track) *trackState {
	for i := range t.tracks {
		if t.tracks[i].Track == tr {
			return &t.tracks[i]
		}
	}
	if t.tracks == nil {
		t.tracks = t.usual[:0]
	}
	t.tracks = append(t.tracks[:min(len(t.tracks), maxTracks)], trackState{Track: tr})
	return &t.tracks[len(t.tracks)-1]
}

// Note records a message of size bytes that the player got without Retime, with the timestamp that
// it got. Of an FLV or RTMP frame, m.Data need only hold the first [HeadSize] bytes. A header that
// is cut short is sent again after a switch.
func (t *Timeline) Note(m Message, size int) {
	if isTS(m) {
		t.counters.note(m.Data)
	}
	switch role, tr := Classify(m); {
	case role == Header:
		t.noteHeader(m, tr)
	case m.Type != Data && m.Type != tsLoose:
		t.noteFrame(m, size, role, tr)
	}
}

func (t *Timeline) noteHeader(m Message, tr Track) {
	if !isTS(m) {
		t.track(tr).header = checksum(m.Data)
	} else if program := programOf(m); program != nil {
		t.program = append(t.program[:0], program...)
	}
}

// isRedundant reports whether a new feed's header tells the player nothing new. That includes the
// first PMT from SRS, which lacks the sound until there is a frame of it.
func (t *Timeline) isRedundant(m Message, tr Track) bool {
	if !isTS(m) {
		return t.track(tr).header == checksum(m.Data)
	}
	program := programOf(m)
	return program != nil && len(program) < len(t.program) && bytes.Contains(t.program, program)
}

func (t *Timeline) noteFrame(m Message, size int, role Kind, tr Track) {
	if !t.started || int32(m.Timestamp-t.latest) > 0 {
		t.latest = m.Timestamp
	}
	if shown := m.Timestamp + compositionTime(m); !t.started || int32(shown-t.shown) > 0 {
		t.shown = shown
	}
	state := t.track(tr)
	state.hasFrames = true
	state.last = m.Timestamp
	t.started = true
	t.hasKeys = t.hasKeys || role == KeyFrame
	if t.isEntry(role) {
		here := mark{sumOf(m, size), m.Timestamp, t.frames}
		t.marks.add(here)
		if t.meeting.expected && t.meeting.sum == here.sum {
			t.meeting = meeting{mark: here, reached: true}
		}
	}
	*t.frames.of(tr)++
}

// isEntry reports whether a feed may start at a frame. In a stream without key frames, any will do.
func (t *Timeline) isEntry(role Kind) bool { return role == KeyFrame || (role == Frame && !t.hasKeys) }

// MaxLead bounds the bytes of headers that a caller keeps until Expect accepts a frame.
const MaxLead = 256 << 10

// Expect reports whether the next feed can start at m, and if so, watches for m in the current one.
// Of the messages before m, only headers matter.
func (t *Timeline) Expect(m Message) bool {
	if role, _ := Classify(m); !t.isEntry(role) || m.Type == Data || m.Type == tsLoose {
		return false
	}
	sum := sumOf(m, len(m.Data))
	known, found := t.marks.find(sum, t.latest)
	known.sum = sum
	t.meeting = meeting{mark: known, expected: !found, reached: found}
	return true
}

// Reached reports whether the frame of the last Expect was delivered, or no frame at all.
func (t *Timeline) Reached() bool { return t.meeting.reached || !t.started }

// Switch starts another feed.
func (t *Timeline) Switch() { t.seam = seam{joining: t.started, seeking: t.hasKeys} }

// Forget declares that the current feed repeats no frame, however alike they look.
func (t *Timeline) Forget() { t.marks = nil }

// Settled reports whether the switch is over. A caller may then add [Timeline.Shift] to the
// timestamps by itself and return to Note.
func (t *Timeline) Settled() bool { return !t.joining && !t.seeking && !t.overlapping }

// Shift returns what is added to the current feed's timestamps.
func (t *Timeline) Shift() uint32 { return t.shift }

// Latest returns the highest timestamp so far.
func (t *Timeline) Latest() uint32 { return t.latest }

// Retime returns a whole message as the player must get it, and rewrites MPEG-TS in place. ok is
// false if the message is a duplicate or cannot be decoded.
func (t *Timeline) Retime(m Message) (retimed Message, ok bool) {
	switch role, tr := Classify(m); {
	case m.Type == tsLoose:
		m.Timestamp = t.latest
		ok = !t.dropped && !t.joining
	case role == Header:
		m, ok = t.retimeHeader(m, tr)
	case m.Type == Data:
		m, ok = t.retimeData(m)
	default:
		m, ok = t.retimeFrame(m, role, tr)
	}
	t.dropped = !ok
	if ok && isTS(m) {
		t.counters.rewrite(m.Data, t.shift)
	}
	return m, ok
}

func (t *Timeline) retimeFrame(m Message, role Kind, tr Track) (Message, bool) {
	if (t.joining && !t.align(m, role, tr)) || (t.seeking && tr.IsVideo() && role != KeyFrame && t.awaitsKeyFrame(m, tr)) {
		return m, false
	}
	t.seeking = t.seeking && !tr.IsVideo()
	at := m.Timestamp + t.shift
	if t.overlapping {
		if t.isRepeat(tr, at) {
			return m, false
		}
		t.overlapping = int32(at-t.overlapEnd) <= 0
	}
	if t.isDiscontinuity(tr, at) {
		t.resume(m)
	}
	m.Timestamp += t.shift
	t.noteFrame(m, len(m.Data), role, tr)
	return m, true
}

// isRepeat reports whether the player has a frame already. Close to the seam the count of frames
// decides, since the clocks of two feeds may differ a little.
func (t *Timeline) isRepeat(tr Track, at uint32) bool {
	var tolerance int32
	if left := t.repeats.of(tr); *left > 0 {
		*left--
		tolerance = maxJitter
	} else if !t.dropped && t.repeats == (frameCount{}) && int32(at-t.latest) < -maxSkew {
		return false // the clock has jumped
	}
	state := t.track(tr)
	return state.hasFrames && int32(at-state.last) <= tolerance
}

func (t *Timeline) isDiscontinuity(tr Track, at uint32) bool {
	state := t.track(tr)
	ahead := int32(at - t.latest)
	return t.started && ((state.hasFrames && int32(at-state.last) < -maxStepBack) || ahead < -maxSkew || ahead > maxGap)
}

// retimeHeader gives a header the current time, since its own is often zero. It drops headers that a
// new feed repeats. Metadata is at zero, as at SRS: ffmpeg takes any other for a subtitle track.
func (t *Timeline) retimeHeader(m Message, tr Track) (Message, bool) {
	if t.joining && t.isRedundant(m, tr) {
		return m, false
	}
	t.noteHeader(m, tr)
	if m.Type == Data {
		m.Timestamp = 0
	} else if t.started {
		m.Timestamp = t.latest
	}
	return m, true
}

// retimeData handles captions and other data. Many encoders stamp them zero, so they never move the
// clock.
func (t *Timeline) retimeData(m Message) (Message, bool) {
	at := m.Timestamp + t.shift
	if t.joining || (t.overlapping && t.repeats != (frameCount{})) {
		return m, false // may be a duplicate
	}
	if apart := int32(at - t.latest); t.started && (apart < -maxSkew || apart > maxSkew) {
		at = t.latest
	}
	m.Timestamp = at
	return m, true
}

// align sets a new feed's shift at its first key frame, and returns false until then.
func (t *Timeline) align(m Message, role Kind, tr Track) bool {
	if !t.isEntry(role) {
		if !t.waiting {
			t.waiting = true
			t.since = m.Timestamp
		}
		if t.awaitsKeyFrame(m, tr) {
			return false
		}
	}
	t.joining = false
	t.overlapping = true
	t.overlapEnd = t.latest + maxSkew
	known := t.meeting.mark
	found := t.meeting.reached
	if sum := sumOf(m, len(m.Data)); !found || known.sum != sum {
		known, found = t.marks.find(sum, t.latest)
	}
	t.meeting = (meeting{})
	if !found {
		t.resume(m)
		return true
	}
	t.shift = known.at - m.Timestamp
	t.repeats = frameCount{t.frames[0] - known.before[0], t.frames[1] - known.before[1]}
	return true
}

// awaitsKeyFrame reports whether to keep dropping frames until a key frame. Audio waits briefly, since video
// may have stopped. Video waits longer, but some encoders send no further key frame.
func (t *Timeline) awaitsKeyFrame(m Message, tr Track) bool {
	limit := int32(maxSkew)
	if tr.IsVideo() {
		limit = maxGap
	}
	return int32(m.Timestamp-t.since) < limit
}

// resume shifts the feed so that m follows the latest frame. With B-frames, a feed may break off
// after a picture that is shown much later, so m must follow that too.
func (t *Timeline) resume(m Message) {
	wait := max(int32(t.shown-t.latest-compositionTime(m)), 0)
	t.shift = t.latest + uint32(wait) + frameTime - m.Timestamp
}
