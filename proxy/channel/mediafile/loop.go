package mediafile

import (
	"slices"
	"time"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
)

// Loop plays a file again and again. It is for one goroutine.
//
// Pass n starts at n times the length of the picture, for both tracks, so they cannot drift apart.
// Players expect frames of sound back to back, so the sound has a slot for each frame's duration. The
// loop fills a slot with the frame that belongs there, or with silence.
type Loop struct {
	file  *File
	index *index
	start time.Duration // of the first frame

	videoPass   int64
	nextPicture int // in index.video.frames
	videoConfig int // of the last sequence header; -1: none was sent

	audioStarted bool  // its sequence header was sent
	slot         int64 // the next one
	audioPass    int64
	nextSound    int  // in index.audio.frames
	sounding     bool // the last slot had a frame of this pass
}

// Loop returns a feed that starts with the sequence headers and a key frame, at timestamp 0.
func (f *File) Loop() *Loop { return &Loop{file: f, index: f.index, videoConfig: -1} }

// LoopFrom continues another loop of the same file, with the same timestamps. The feed starts with the
// sequence headers and the first key frame at or after a timestamp, in ms. Without video, any frame counts.
func (f *File) LoopFrom(timestamp uint32) *Loop {
	l := f.Loop()
	from := time.Duration(timestamp)*time.Millisecond - time.Millisecond/2 // timestamps are rounded

	hasVideo := len(f.index.video.frames) > 0
	if hasVideo {
		l.seekPicture(from)
		from = l.pictureTime()
	}
	if len(f.index.audio.frames) > 0 {
		l.seekSound(from)
	}

	l.start = from
	if !hasVideo {
		l.start = l.soundTime()
	}
	return l
}

// seekPicture moves a new loop to the first key frame at or after a time.
func (l *Loop) seekPicture(from time.Duration) {
	l.videoPass = int64(from / l.index.period)
	l.nextPicture = slices.IndexFunc(l.index.video.frames, func(f frame) bool { return f.key && f.at >= from%l.index.period })
	if l.nextPicture < 0 {
		l.nextPicture = 0
		l.videoPass++
	}
}

// seekSound moves a new loop to the first slot at or after a time.
func (l *Loop) seekSound(from time.Duration) {
	frameTime := l.index.sound.Time(1) + 1 // rounded up, so that the estimate is not late
	l.slot = max(int64((from-l.soundTime())/frameTime), 0)
	for l.soundTime() < from {
		l.slot++
	}
}

// Next returns the next tag at once, in the order of timestamps. The caller may keep its data. Next
// fails only if the file cannot be read or was overwritten; open it again then.
func (l *Loop) Next() (splice.Message, error) {
	video := &l.index.video
	audio := &l.index.audio
	if len(audio.frames) > 0 && !l.audioStarted {
		l.audioStarted = true
		return message(splice.Audio, l.start, slices.Concat(tag.Head(codec.AAC, tag.Header, 0), audio.configs[0])), nil
	}
	soundIsNext := len(audio.frames) > 0 && (len(video.frames) == 0 || l.soundTime() < l.pictureTime())
	if soundIsNext {
		return l.sound()
	}
	return l.picture()
}

func (l *Loop) pictureTime() time.Duration {
	return time.Duration(l.videoPass)*l.index.period + l.index.video.frames[l.nextPicture].at
}

// picture returns the next picture, or the sequence header that must precede it.
func (l *Loop) picture() (splice.Message, error) {
	video := &l.index.video
	f := video.frames[l.nextPicture]
	at := l.pictureTime()
	if int(f.config) != l.videoConfig {
		l.videoConfig = int(f.config)
		return message(splice.Video, at, slices.Concat(tag.Head(video.codec, tag.Header, 0), video.configs[f.config])), nil
	}
	l.nextPicture++
	if l.nextPicture == len(video.frames) {
		l.nextPicture = 0
		l.videoPass++
	}

	kind := tag.Frame
	if f.key {
		kind = tag.KeyFrame
	}
	delay := milliseconds(at+f.delay) - milliseconds(at)
	return l.read(splice.Video, at, tag.Head(video.codec, kind, int32(delay)), f)
}

// soundTime returns the time of the next slot. The first is at the first picture's presentation.
func (l *Loop) soundTime() time.Duration {
	at := l.index.sound.Time(l.slot)
	if len(l.index.video.frames) > 0 {
		at += l.index.video.frames[0].shownAt()
	}
	return at
}

// sound fills the next slot. A pass starts with the frame that is nearest to its slot. Later frames
// may be off by a little more, so that rounded timestamps cause no click.
func (l *Loop) sound() (splice.Message, error) {
	frames := l.index.audio.frames
	frameTime := l.index.sound.Time(1)
	at := l.soundTime()
	pass := int64((l.index.sound.Time(l.slot) + frameTime/2) / l.index.period)
	l.slot++
	if pass != l.audioPass {
		l.audioPass = pass
		l.nextSound = 0
		l.sounding = false
	}
	tolerance := frameTime/2 + time.Millisecond
	if l.sounding {
		tolerance += frameTime
	}
	inFile := at - time.Duration(pass)*l.index.period
	for l.nextSound < len(frames) && frames[l.nextSound].at < inFile-tolerance {
		l.nextSound++
	}
	l.sounding = l.nextSound < len(frames) && frames[l.nextSound].at <= inFile+tolerance
	if !l.sounding {
		return message(splice.Audio, at, slices.Concat(tag.Head(codec.AAC, tag.Frame, 0), l.index.sound.Silence())), nil
	}
	f := frames[l.nextSound]
	l.nextSound++
	return l.read(splice.Audio, at, tag.Head(codec.AAC, tag.Frame, 0), f)
}

// read returns the tag that consists of a head and a frame of the file.
func (l *Loop) read(kind uint8, at time.Duration, head []byte, f frame) (splice.Message, error) {
	data := make([]byte, len(head)+int(f.size))
	copy(data, head)
	err := l.file.read(data[len(head):], f.offset)
	if err != nil {
		return splice.Message{}, err
	}
	return message(kind, at, data), nil
}

func message(kind uint8, at time.Duration, data []byte) splice.Message {
	return splice.Message{Type: kind, Timestamp: milliseconds(at), Data: data}
}

// milliseconds returns a timestamp of FLV, which wraps after 49 days.
func milliseconds(at time.Duration) uint32 { return uint32(at.Round(time.Millisecond).Milliseconds()) }
