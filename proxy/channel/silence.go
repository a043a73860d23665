package channel

import (
	"bytes"
	"slices"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg1audio"

	"srsx/proxy/media/aac"
	"srsx/proxy/media/codec"
	"srsx/proxy/media/splice"
)

// silence makes the sound of a feed that has none, in the feed's time. The zero value makes nothing.
type silence struct {
	header, frame []byte // bodies of tags (FLV 10.1, annex E.4.2); header may be nil
	timeOf        func(frames int64) time.Duration

	isRunning bool
	from      uint32 // timestamp of the first frame
	frames    int64  // since then
}

// defaultSound is AAC-LC with 48 kHz in stereo, as OBS sends it.
func defaultSound() format {
	return format{Audio: trackFormat{Codec: codec.AAC, Profile: 2, SampleRate: 48000, Channels: 2}, SoundConfig: []byte{0x11, 0x90}}
}

func (f format) canBeSilent() bool { return silenceIn(f).frame != nil }

// silenceIn returns the zero value for a codec other than AAC, MP3, Opus and G.711.
func silenceIn(f format) silence {
	const g711Samples = 160 // in 20 ms
	every20ms := func(frames int64) time.Duration { return time.Duration(frames) * 20 * time.Millisecond }
	stereo := byte(f.Audio.Channels-1) & 1
	g711 := func(flags, zero byte) []byte {
		return append([]byte{flags | stereo}, bytes.Repeat([]byte{zero}, g711Samples<<stereo)...)
	}

	switch name := f.Audio.Codec; {
	case name == codec.AAC:
		return silentAAC(f.SoundConfig)
	case name == codec.MP3:
		return silentMP3(f.SoundConfig)
	case name == codec.Opus && len(f.SoundConfig) > 0 && f.Audio.Channels <= 2:
		// One CELT frame with the silence flag (RFC 6716, sections 3.1 and 4.3).
		frame := append([]byte("\x91Opus"), 0xf8|stereo<<2, 0xff, 0xfe)
		return silence{header: append([]byte("\x90Opus"), f.SoundConfig...), frame: frame, timeOf: every20ms}
	case name == codec.PCMA:
		return silence{frame: g711(0x72, 0xd5), timeOf: every20ms}
	case name == codec.PCMU:
		return silence{frame: g711(0x82, 0xff), timeOf: every20ms}
	default:
		return silence{}
	}
}

func silentAAC(record []byte) silence {
	config, err := aac.Parse(record)
	if err != nil {
		return silence{}
	}

	return silence{header: append([]byte("\xaf\x00"), record...), frame: append([]byte("\xaf\x01"), config.Silence()...), timeOf: config.Time}
}

// silentMP3 repeats the header of a real frame. Zeros after it mean that there are no samples
// (ISO 11172-3, section 2.4.1.7).
func silentMP3(head []byte) silence {
	const size, noCRC, padding = 4, 0x01, 0x02

	var header mpeg1audio.FrameHeader
	if len(head) != size || header.Unmarshal(slices.Concat(head, []byte{0})) != nil {
		return silence{}
	}

	frame := make([]byte, 1+header.SampleCount()/8*header.Bitrate/header.SampleRate)
	copy(frame, []byte{0x2f, head[0], head[1] | noCRC, head[2] &^ padding, head[3]})
	if header.ChannelMode == mpeg1audio.ChannelModeMono {
		frame[0] = 0x2e
	}

	timeOf := func(frames int64) time.Duration {
		return time.Duration(frames*int64(header.SampleCount())*1000/int64(header.SampleRate)) * time.Millisecond
	}
	return silence{frame: frame, timeOf: timeOf}
}

// start begins at a timestamp, unless the silence runs already.
func (s *silence) start(at uint32, write func(splice.Message)) {
	if s.isRunning || s.frame == nil {
		return
	}

	s.isRunning = true
	s.from = at
	s.frames = 0
	if s.header != nil {
		write(splice.Message{Type: splice.Audio, Timestamp: at, Data: s.header})
	}
}

func (s *silence) stop() { s.isRunning = false }

// covers reports whether silence has been written in the place of a frame of sound that comes late.
func (s *silence) covers(timestamp uint32) bool {
	if !s.isRunning || s.frames == 0 {
		return false
	}

	late := millis(s.timestampOf(s.frames-1) - timestamp)
	return late >= 0 && late < longestRest
}

func (s *silence) timestampOf(frame int64) uint32 {
	return s.from + uint32(s.timeOf(frame).Milliseconds())
}

// fill writes the frames before a timestamp.
func (s *silence) fill(until uint32, write func(splice.Message)) {
	for s.isRunning {
		at := s.timestampOf(s.frames)
		missing := millis(until - at)
		if missing > longestRest || missing < -time.Second { // the feed's clock has jumped
			s.from = until
			s.frames = 0
			return
		}
		if missing <= 0 {
			return
		}

		write(splice.Message{Type: splice.Audio, Timestamp: at, Data: s.frame})
		s.frames++
	}
}
