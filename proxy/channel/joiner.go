package channel

import (
	"time"

	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
)

// joiner makes one stream of the feeds that go on air one after the other. Nothing of another format
// gets past it. It does no I/O.
type joiner struct {
	write  func(splice.Message)
	format format

	timeline splice.Timeline
	started  bool
	start    uint32 // timestamp of the first frame
	shift    uint32 // from the timeline's timestamps to the stream's

	videoHeader    splice.Message // the last one
	hasSoundHeader bool
	earlyKey       earlyKey

	// Of the feed on air.
	entryShown uint32 // presentation time of its first picture
	leading    bool   // pictures may still come that are shown before that one
	silence    silence
}

// newJoiner starts a stream at a timestamp.
func newJoiner(f format, start uint32, write func(splice.Message)) *joiner {
	return &joiner{write: write, format: f, start: start, silence: silenceIn(f)}
}

// applyVideoHeaders follows a change of [Spec.EqualVideoHeaders], for which the stream need not start again.
func (j *joiner) applyVideoHeaders(spec *Spec) {
	j.format.Video.Header = 0
	if spec.EqualVideoHeaders && j.videoHeader.Data != nil {
		j.format.Video.Header = checksumOf(tag.First(tag.Video, j.videoHeader.Data).Data)
	}
}

// enter starts a feed with the frame at the head of its queue.
func (j *joiner) enter(f *feed) {
	first := &f.queue[0]
	if !j.started {
		j.started = true
		j.shift = j.start - first.Timestamp
	}

	j.timeline.Forget() // a backup may send the very frames that the main encoder has sent
	j.timeline.Switch()
	j.leading = first.Type == splice.Video
	j.entryShown = splice.PresentationTime(first.Message)

	for _, header := range f.headers {
		if j.takes(f, &header) {
			header.Timestamp = first.Timestamp
			j.pass(header.Message)
		}
	}

	j.silence.stop()
	if own := f.format(); !own.hasSound || own.Audio != j.format.Audio {
		j.silence.start(first.Timestamp, j.pass)
	}
}

// takes reports whether an item of a feed has the stream's format.
func (j *joiner) takes(f *feed, it *item) bool {
	switch {
	case it.Type == splice.Data:
		return true
	case it.track.ID() > 0:
		return f.format().Further == j.format.Further
	case it.Type == splice.Video:
		return j.format.Video.takes(it.format)
	default:
		return j.format.Audio.takes(it.format)
	}
}

// send takes the next item of the feed on air.
func (j *joiner) send(f *feed, it *item) {
	passes := j.takes(f, it)
	if !it.isFrame() || it.track.ID() > 0 {
		if passes {
			j.pass(it.Message)
		}
		return
	}

	if passes && it.Type == splice.Audio {
		j.sendSound(it)
		return
	}

	// Browsers stand still without sound, so silence replaces what is missing or has another format.
	lacksSound := !it.hasSound && (j.silence.isRunning || !f.hasSound())
	if it.Type == splice.Audio || lacksSound {
		j.silence.start(it.Timestamp, j.pass)
		j.silence.fill(it.Timestamp, j.pass)
	}
	if passes && !j.isUndecodable(it) {
		j.pass(it.Message)
	}
}

func (j *joiner) sendSound(it *item) {
	if !j.silence.covers(it.Timestamp) {
		j.silence.stop()
		j.pass(it.Message)
	}
}

// isUndecodable reports whether a picture needs those before the feed's first key frame. In an open
// GOP, some follow that frame and are shown before it.
func (j *joiner) isUndecodable(it *item) bool {
	ahead := int32(splice.PresentationTime(it.Message) - j.entryShown)
	j.leading = j.leading && ahead <= 0
	return j.leading && ahead < 0 && it.role != splice.KeyFrame
}

// pass gives a message of the feed on air the stream's time, and writes it unless it is a repeat.
func (j *joiner) pass(m splice.Message) {
	m, ok := j.timeline.Retime(m)
	if !ok {
		return
	}
	role, track := splice.Classify(m)
	if role == splice.Header && j.repeatsSoundHeader(m) {
		return
	}

	m.Data = j.withParameterSets(m, role, track)
	if !isMetadata(m) { // that stays at 0
		m.Timestamp += j.shift
	}
	if m.Type == splice.Video && j.format.Further == "" {
		m = j.earlyKey.retime(m)
	}

	j.write(m)
}

// repeatsSoundHeader reports whether a header of the sound is not the first. Encoders spell one format
// in several ways, and an MP4 recording stops at the second.
func (j *joiner) repeatsSoundHeader(m splice.Message) bool {
	p := tag.First(m.Type, m.Data)
	if p.Type != tag.Audio || p.Kind != tag.Header || p.Track > 0 {
		return false
	}

	repeats := j.hasSoundHeader
	j.hasSoundHeader = true
	return repeats
}

// withParameterSets returns a message's data. Each key frame repeats the parameter sets of its header,
// because a switch may come just before or after it. ffmpeg's parser sees a new header only there, and
// mpegts.js decodes the last picture before a switch with the next header.
func (j *joiner) withParameterSets(m splice.Message, role splice.Kind, track splice.Track) []byte {
	if role == splice.KeyFrame {
		return splice.WithParameterSets(m, j.videoHeader)
	}

	if role == splice.Header && track == (splice.Track{Type: splice.Video}) {
		j.videoHeader = m
	}
	return m.Data
}

// timeOf returns the timestamp that a frame of the feed on air would get. ok is false if the feed's
// clock jumps at that frame.
func (j *joiner) timeOf(it *item) (timestamp uint32, ok bool) {
	timestamp = it.Timestamp + j.timeline.Shift() + j.shift
	return timestamp, millis(timestamp-j.latest()).Abs() <= time.Second
}

// latest returns the highest timestamp so far.
func (j *joiner) latest() uint32 { return j.timeline.Latest() + j.shift }

// nextTime returns the timestamp at which another publication continues this one with a frame.
func (j *joiner) nextTime(first *item) uint32 { return j.timeline.NextTime(first.Message) + j.shift }
