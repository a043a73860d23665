package channel

import (
	"slices"
	"time"

	"srsx/proxy/media/splice"
)

// joiner makes one stream of the feeds that go on air one after the other. It does no I/O.
type joiner struct {
	write  func(splice.Message)
	codecs codecs // of all feeds so far

	timeline splice.Timeline
	started  bool
	start    uint32 // timestamp of the first frame
	shift    uint32 // from the timeline's timestamps to the stream's

	videoHeader  splice.Message // the last one
	hasNewHeader bool           // no key frame has followed since it changed

	// Of the feed on air.
	entryShown uint32 // presentation time of its first picture
	leading    bool   // pictures may still come that are shown before that one
	silence    silence
}

// enter starts a feed with the frame at the head of its queue. needsSound asks for silence while the
// feed has no sound.
func (j *joiner) enter(f *feed, needsSound bool) { //nolint:revive // the flag is a fact about the other inputs
	first := &f.queue[0]
	if !j.started {
		j.started = true
		j.shift = j.start - first.Timestamp
	}
	j.timeline.Forget() // a backup may send the very frames that the main encoder has sent
	j.timeline.Switch()
	j.leading = first.Type == splice.Video
	j.entryShown = splice.PresentationTime(first.Message)
	own := f.codecs()
	j.codecs = j.codecs.with(own)
	for _, header := range f.headers {
		isStale := header.Type != splice.Data && j.codecs.conflict(codecsOf(header.Message)) != ""
		if !isStale {
			header.Timestamp = first.Timestamp
			j.pass(header.Message)
		}
	}
	j.silence.stop()
	if own.Audio == "" && needsSound {
		j.silence.start(first.Timestamp, j.pass)
	}
}

func codecsOf(m splice.Message) codecs {
	if m.Type == splice.Video {
		return codecs{Video: codecOf(m)}
	}
	return codecs{Audio: codecOf(m)}
}

// send takes the next item of the feed on air.
func (j *joiner) send(f *feed, it *item) {
	switch {
	case !it.isFrame():
	case it.Type == splice.Audio && j.silence.isRunning:
		j.resumeSound(f, it.Timestamp)
	case it.Type == splice.Video && j.isUndecodable(it):
		return
	default:
		j.silence.fill(it.Timestamp, j.pass)
	}
	j.pass(it.Message)
}

// isUndecodable reports whether a picture needs those before the feed's first key frame. In an open
// GOP, some follow that frame and are shown before it.
func (j *joiner) isUndecodable(it *item) bool {
	ahead := int32(splice.PresentationTime(it.Message) - j.entryShown)
	j.leading = j.leading && ahead <= 0
	return j.leading && ahead < 0 && it.role != splice.KeyFrame
}

// resumeSound ends the silence, which may have had a header of its own.
func (j *joiner) resumeSound(f *feed, at uint32) {
	j.silence.stop()
	for _, header := range f.headers {
		if header.Type == splice.Audio && !slices.Equal(header.Data, j.silence.header) {
			header.Timestamp = at
			j.pass(header.Message)
		}
	}
}

// pass gives a message of the feed on air the stream's time, and writes it unless it is a repeat.
func (j *joiner) pass(m splice.Message) {
	m, ok := j.timeline.Retime(m)
	if !ok {
		return
	}
	role, track := splice.Classify(m)
	if role == splice.Header && m.Type == splice.Audio {
		j.silence.header = m.Data
	}
	m.Data = j.withParameterSets(m, role, track)
	isMetadata := role == splice.Header && m.Type == splice.Data
	if !isMetadata { // that stays at 0
		m.Timestamp += j.shift
	}
	j.write(m)
}

// withParameterSets returns a message's data. The first key frame after a change of the video header
// repeats that header's parameter sets.
func (j *joiner) withParameterSets(m splice.Message, role splice.Kind, track splice.Track) []byte {
	switch {
	case track != splice.Track{Type: splice.Video}:
	case role == splice.Header:
		isOther := j.videoHeader.Data != nil && !slices.Equal(j.videoHeader.Data, m.Data)
		j.hasNewHeader = j.hasNewHeader || isOther
		j.videoHeader = m
	case role == splice.KeyFrame && j.hasNewHeader:
		j.hasNewHeader = false
		return splice.WithParameterSets(m, j.videoHeader)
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
