// Package remux turns FLV into MPEG-TS. It carries H.264, H.265, AAC and MP3 of the default tracks, and leaves
// out all else. It does no I/O.
package remux

import (
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
)

const (
	startCode = "\x00\x00\x00\x01"

	// soundPerTables is how many frames of a stream without pictures share one PAT and PMT: about half a second.
	soundPerTables = 20
)

// Muxer converts the messages of one stream. The zero value is ready.
type Muxer struct {
	program program

	sets       []byte // the video's parameter sets, with start codes
	areSetsNew bool   // no picture has had them yet
	aac        mpeg4audio.AudioSpecificConfig
	sounds     int    // frames so far
	picture    []byte // reused
}

// Append appends the packets of a message. A header or a message that it cannot carry adds none.
func (m *Muxer) Append(b []byte, message splice.Message) []byte {
	p := defaultTrack(message)

	switch p.Codec {
	case codec.H264:
		return m.appendVideo(b, &p, typeH264, message.Timestamp)
	case codec.H265:
		return m.appendVideo(b, &p, typeH265, message.Timestamp)
	case codec.AAC:
		return m.appendAAC(b, &p, message.Timestamp)
	case codec.MP3:
		m.program.set(&m.program.audio, typeMP3)
		return m.appendSound(b, p.Data, message.Timestamp)
	default:
		return b
	}
}

// IsRandomAccess reports whether a message is a key frame, or sound in a stream without pictures.
func (m *Muxer) IsRandomAccess(message splice.Message) bool {
	p := defaultTrack(message)
	if p.Type == tag.Video {
		return p.Kind == tag.KeyFrame
	}

	return p.IsFrame() && !m.program.hasVideo()
}

// AppendTables appends PAT and PMT, or nothing while no track is known. [Muxer.Append] repeats them by itself.
func (m *Muxer) AppendTables(b []byte) []byte { return m.program.appendTables(b) }

// defaultTrack returns the zero value for a message that is empty or starts with another track.
func defaultTrack(message splice.Message) tag.Part {
	p := tag.First(message.Type, message.Data)
	if p.Track != 0 || len(p.Data) == 0 {
		return tag.Part{}
	}

	return p
}

// appendVideo takes the time of decoding in ms.
func (m *Muxer) appendVideo(b []byte, p *tag.Part, streamType byte, decoded uint32) []byte {
	if p.Kind == tag.Header {
		m.readSets(p, streamType)
		return b
	}

	if !p.IsFrame() || m.program.video.streamType != streamType {
		return b
	}

	isKey := p.Kind == tag.KeyFrame
	if isKey {
		b = m.program.appendTables(b)
	}

	m.picture = m.appendPicture(m.picture[:0], p)

	return m.program.appendFrame(b, &m.program.video, frame{data: m.picture, decoded: decoded, delay: p.Delay, isKey: isKey})
}

func (m *Muxer) readSets(header *tag.Part, streamType byte) {
	sets, _ := codec.ParameterSets(header.Codec, header.Data)
	if len(sets) == 0 {
		return
	}

	m.sets = m.sets[:0]
	for _, set := range sets {
		m.sets = append(append(m.sets, startCode...), set...)
	}

	m.areSetsNew = true
	m.program.set(&m.program.video, streamType)
}

// appendPicture appends an access unit with start codes. It begins with a delimiter (ISO 13818-1, sections 2.14.1 and 2.17.1).
func (m *Muxer) appendPicture(b []byte, p *tag.Part) []byte {
	if p.Codec == codec.H264 {
		b = append(b, startCode+"\x09\xf0"...)
	} else {
		b = append(b, startCode+"\x46\x01\x50"...)
	}

	needsSets := p.Kind == tag.KeyFrame || m.areSetsNew
	if needsSets && !codec.HasSPS(p.Codec, p.Data) {
		b = append(b, m.sets...)
	}
	m.areSetsNew = false

	for unit := range codec.Units(p.Data) {
		if codec.UnitOf(p.Codec, unit) != codec.Delimiter {
			b = append(append(b, startCode...), unit...)
		}
	}

	return b
}

func (m *Muxer) appendAAC(b []byte, p *tag.Part, decoded uint32) []byte {
	const maxFrame = 1<<13 - 1 - 7 // bytes that fit behind a header of ADTS

	var config mpeg4audio.AudioSpecificConfig
	if p.Kind == tag.Header && config.Unmarshal(p.Data) == nil {
		m.aac = config
		m.program.set(&m.program.audio, typeAAC)
	}

	if !p.IsFrame() || m.program.audio.streamType != typeAAC || len(p.Data) > maxFrame {
		return b
	}

	adts, err := mpeg4audio.ADTSPackets{{Type: m.aac.Type, SampleRate: m.aac.SampleRate, ChannelConfig: m.aac.ChannelConfig, AU: p.Data}}.Marshal()
	if err != nil {
		return b
	}

	return m.appendSound(b, adts, decoded)
}

func (m *Muxer) appendSound(b, data []byte, decoded uint32) []byte {
	isAlone := !m.program.hasVideo()
	if isAlone && m.sounds%soundPerTables == 0 {
		b = m.program.appendTables(b)
	}
	m.sounds++

	return m.program.appendFrame(b, &m.program.audio, frame{data: data, decoded: decoded, isKey: isAlone})
}
