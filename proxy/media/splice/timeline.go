// Package splice joins the feeds of a live stream, which come from successive upstream connections,
// so that a player sees one stream. It works on FLV tags, RTMP messages and MPEG-TS, and does no I/O.
//
// A proxy passes its first feed through and shows each message to [Timeline.Note]. When that feed is
// lost, it calls [Timeline.Switch] and sends the next one through [Timeline.Retime].
//
// In a planned move the old feed goes on while [Timeline.Preview] collects the [Lead] of the new one.
// Once the old feed has [Timeline.Reached] that lead, a switch loses nothing.
package splice

import (
	"bytes"
	"unique"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/tag"
	"srsx/proxy/media/ts"
)

// Timeline joins successive feeds into one stream with continuous timestamps. If two feeds share a
// key frame, no frame is lost or repeated. It keeps no media. Times are in ms and wrap at 2^32. The
// zero value is ready; it must not be copied, and is not safe for concurrent use.
type Timeline struct {
	// The fields that every frame needs come first, so that they share few cache lines.
	shift   uint32 // added to the feed's timestamps
	latest  uint32 // highest timestamp so far
	shown   uint32 // highest presentation time so far
	frames  frameCount
	started bool
	hasKeys bool // a key frame was delivered
	dropped bool // the last message was dropped

	pictureStep  uint8 // between the last two pictures, up to frameTime
	hasNewHeader bool  // of the video, since the last picture
	codecChanged bool
	isUnmarked   bool // the last key frame; see [Replay]

	hasPassengers bool // of MPEG-TS

	tracks []trackState
	usual  [3]trackState // backs tracks at first, which saves a cache miss for each frame

	videoCodec, soundCodec unique.Handle[string] // of the default tracks of FLV; zero before their first frame

	seam
	meeting meeting
	history history

	cues     cues
	counters tsCounters
	program  []byte // see programOf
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

// Note records a message that the player got without Retime, with the timestamp that it got.
func (t *Timeline) Note(m Message) {
	if IsTS(m) {
		t.counters.note(m.Data)
	}
	role, tr := Classify(m)
	switch {
	case m.Type == tsLoose:
	case role == Header:
		t.noteHeader(m, tr)
	case isData(m):
		t.cues.add(sumData(m), t.latest)
	default:
		t.noteFrame(m, role, tr)
	}
}

func (t *Timeline) noteHeader(m Message, tr Track) {
	if !IsTS(m) {
		t.track(tr).header = sumHeader(m)
		t.hasNewHeader = t.hasNewHeader || tr.IsVideo()
		return
	}
	program := programOf(m)
	if program != nil {
		t.program = append(t.program[:0], program...)
	}
}

func (t *Timeline) noteFrame(m Message, role Kind, tr Track) {
	if !t.started || int32(m.Timestamp-t.latest) > 0 {
		t.latest = m.Timestamp
	}
	shown := m.Timestamp + compositionTime(m)
	if !t.started || int32(shown-t.shown) > 0 {
		t.shown = shown
	}
	state := t.track(tr)
	if tr.IsVideo() {
		t.pictureStep = uint8(min(m.Timestamp-state.last, frameTime))
		t.hasNewHeader = false
	}
	state.hasFrames = true
	state.last = m.Timestamp
	t.started = true
	if role == KeyFrame {
		t.hasKeys = true
		t.isUnmarked = t.isUnmarkedKey(m)
	}
	if t.isEntry(role) || !tr.IsVideo() {
		t.noteCodec(m)
		t.history.add(mark{signatureOf(m, role), m.Timestamp, t.frames})
		if t.meeting.state == meetingAwaited {
			t.meet()
		}
	}
	*t.frames.of(tr)++
}

// noteCodec takes a frame. Headers do not count, because an origin may send those of an earlier encoder.
func (t *Timeline) noteCodec(m Message) {
	p := tag.First(m.Type, m.Data)
	if !p.IsFrame() || p.Track > 0 || p.Codec == "" {
		return
	}

	known := &t.soundCodec
	if m.Type == Video {
		known = &t.videoCodec
	}

	isFirst := *known == unique.Handle[string]{}
	if isFirst || known.Value() != p.Codec {
		t.codecChanged = t.codecChanged || !isFirst
		*known = unique.Make(p.Codec)
	}
}

// CodecChanged reports whether the picture or the sound of FLV or RTMP has had more than one codec. Players keep
// their first decoders, so they must then start again.
func (t *Timeline) CodecChanged() bool { return t.codecChanged }

// isUnmarkedKey reports whether the origin takes a key frame for an ordinary picture. In MPEG-TS, SRS marks no frame at
// all, so there every recovery point without a mark counts.
func (t *Timeline) isUnmarkedKey(key Message) bool {
	if !IsTS(key) {
		return key.Type == Video && tag.IsMarkedInter(key.Data)
	}

	_, name := ts.FirstVideo(t.program)

	return name == codec.H264 && !ts.IsRandomAccess(key.Data) && isRecoveryPoint(key.Data)
}

// isEntry reports whether a feed can take over at a frame without a loss. In a stream without key
// frames, any frame will do.
func (t *Timeline) isEntry(role Kind) bool {
	return role == KeyFrame || !t.hasKeys
}

// Shift returns what is added to the current feed's timestamps.
func (t *Timeline) Shift() uint32 { return t.shift }

// Latest returns the highest timestamp so far.
func (t *Timeline) Latest() uint32 { return t.latest }

// Retime returns a whole message as the player must get it, and rewrites MPEG-TS in place. ok is
// false if the message is a duplicate or cannot be decoded.
func (t *Timeline) Retime(m Message) (retimed Message, ok bool) {
	m.Type = t.typeOf(m)
	role, tr := Classify(m)
	switch {
	case m.Type == tsLoose:
		m.Timestamp = t.latest
		ok = !t.dropped && !t.joining
	case role == Header:
		m, ok = t.retimeHeader(m, tr)
	case m.Type == tsData:
		return t.retimePassenger(m)
	case m.Type == Data:
		m, ok = t.retimeData(m)
	default:
		m, ok = t.retimeFrame(m, role, tr)
	}
	t.dropped = !ok
	if ok && IsTS(m) {
		t.counters.rewrite(m.Data, t.shift)
	}
	return m, ok
}

// typeOf corrects the type of sound in MPEG-TS. While a new feed's PMT lacks the video, its splitter
// takes each frame of sound for a key frame.
func (t *Timeline) typeOf(m Message) uint8 {
	if m.Type != tsKeyFrame || ts.StartsVideo(m.Data) {
		return m.Type
	}
	video, _ := ts.FirstVideo(t.program)
	if video < 0 || video == ts.PID(m.Data) {
		return m.Type
	}
	return tsOther
}

func (t *Timeline) retimeFrame(m Message, role Kind, tr Track) (Message, bool) {
	if !t.Settled() {
		isNew := t.join(m, role, tr)
		if !isNew {
			return m, false
		}
	}
	if t.isDiscontinuity(tr, m.Timestamp+t.shift) {
		t.resume(m)
	}
	m.Timestamp += t.shift
	t.noteFrame(m, role, tr)
	return m, true
}

func (t *Timeline) isDiscontinuity(tr Track, at uint32) bool {
	state := t.track(tr)
	stepsBack := state.hasFrames && int32(at-state.last) < -maxStepBack
	ahead := int32(at - t.latest)
	jumps := ahead < -maxSkew || ahead > maxGap
	keepsItsPace := state.hasFrames && at-state.last <= maxJitter // the clocks of two tracks may drift apart
	return t.started && (stepsBack || (jumps && !keepsItsPace))
}

// resume shifts the feed so that m follows the latest frame. With B-frames, a feed may break off
// after a picture that is shown much later, so m must follow that too.
func (t *Timeline) resume(m Message) {
	if t.hasNewHeader && m.Type == Video {
		t.shift = t.NextTime(m) - m.Timestamp
		return
	}

	wait := max(int32(t.shown-t.latest-compositionTime(m)), 0)
	t.shift = t.latest + uint32(wait) + frameTime - m.Timestamp
}

// NextTime returns the timestamp at which a picture follows the last one without a gap. At a new video
// header, mpegts.js loses the picture before it, and Chromium stops for good if the hole is any wider.
func (t *Timeline) NextTime(m Message) uint32 {
	step := int32(max(t.pictureStep, 1))
	ahead := int32(1) // of the latest frame

	if video := t.track(Track{Type: Video}); video.hasFrames {
		ahead = max(ahead, int32(video.last-t.latest)+step)
	}
	if reordered := int32(t.shown - t.latest); reordered > 0 {
		ahead = max(ahead, reordered+step-int32(compositionTime(m)))
	}
	return t.latest + uint32(ahead)
}

// retimeHeader gives a header the current time, since its own is often zero. It drops headers that a
// new feed repeats. Metadata is at zero, as at SRS: ffmpeg takes any other for a subtitle track.
func (t *Timeline) retimeHeader(m Message, tr Track) (Message, bool) {
	isStarting := t.joining || t.awaitsKeyFrame()
	if isStarting && t.isRedundant(m, tr) {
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

// isRedundant reports whether a new feed's header tells the player nothing new. That includes the
// first PMT from SRS, which lacks a track until there is a frame of it.
func (t *Timeline) isRedundant(m Message, tr Track) bool {
	if !IsTS(m) {
		isImplied := tr == Track{Type: Video} && t.needsNoVideoHeader()
		return isImplied || t.track(tr).header == sumHeader(m)
	}
	program := programOf(m)
	return program != nil && len(program) < len(t.program) && bytes.Contains(t.program, program)
}
