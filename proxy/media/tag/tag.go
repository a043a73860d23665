// Package tag reads and writes the body of an FLV audio or video tag, which is also the body of an RTMP
// media message (FLV 10.1, annex E.4.2 and E.4.3; enhanced RTMP v2).
//
// A body has one [Part] for each track. Reading copies nothing, and works on the start of a body too.
package tag

import (
	"iter"

	"srsx/proxy/media/codec"
)

// Types of tags and of RTMP messages.
const (
	Audio = 8
	Video = 9
)

// Kind says what a part holds.
type Kind uint8

// Kinds of parts.
const (
	Other    Kind = iota // the end of a sequence, a command, or something unknown
	Header               // the codec's configuration
	Info                 // the colours of video, or the channel layout of sound
	Frame                // sound, or a picture that needs earlier ones
	KeyFrame             // a picture at which a decoder can start, whether the sender has marked it or not
)

// Part is what a body holds for one track. The zero value stands for a body that cannot be read.
type Part struct {
	Codec  string // a name of package codec, or that of an old Flash codec; empty if it is unknown
	Data   []byte // the codec's own bytes
	Offset int    // of Data in the body
	Delay  int32  // ms from decoding to presentation
	Type   uint8  // Audio or Video
	Track  uint8  // 0 is the default track, and the only one without multitrack
	Kind   Kind
	IsCut  bool // the body ends before the size that it gives for this track

	fourCC [4]byte
	first  byte // of the body
	packet uint8
	layout layout
}

// IsFrame reports whether the part is a picture or sound.
func (p *Part) IsFrame() bool { return p.Kind == Frame || p.Kind == KeyFrame }

// First returns the first part of a body.
func First(tagType uint8, body []byte) Part {
	if len(body) < 2 || (tagType != Audio && tagType != Video) {
		return Part{}
	}

	p := Part{Type: tagType, first: body[0]}
	if p.IsEnhanced() {
		return readEnhanced(p, body)
	}

	p.readLegacy(body)
	p.Data = body[p.Offset:]
	p.Kind = p.kind()
	return p
}

// Parts yields the part of each track, at most 256.
func Parts(tagType uint8, body []byte) iter.Seq[Part] {
	const maxParts = 256 // a track's ID has one byte

	return func(yield func(Part) bool) {
		p := First(tagType, body)
		for range maxParts {
			if p.Type == 0 || !yield(p) || !p.IsBatched() {
				return
			}
			p = readTrack(p, body, p.Offset+len(p.Data))
		}
	}
}

// Update adds what the part tells to the format of its track. Pass frames too: some codecs have no header.
// A part of another codec starts a new format.
func (p *Part) Update(f *codec.Format) {
	const atChannelCount = 1 // in a channel layout
	if p.Kind == Other {
		return
	}

	if f.Codec != p.Codec {
		*f = codec.Format{Codec: p.Codec}
	}

	switch {
	case p.Kind == Header:
		f.ReadHeader(p.Data)
	case p.Kind == KeyFrame:
		f.ReadFrame(p.Data)
	case p.Type == Audio && p.Kind == Frame:
		p.readSoundFlags(f)
		f.ReadFrame(p.Data)
	case p.Type == Audio && len(p.Data) > atChannelCount:
		f.Channels = p.Data[atChannelCount]
	}
}

// Frame types of video.
const (
	unmarked   = 0 // reserved; MediaMTX gives it to every message of enhanced RTMP
	keyFrame   = 1
	interFrame = 2
	command    = 5 // the start or end of a seek
)

func (p *Part) frameType() byte { return p.first >> 4 & 7 }

func (p *Part) kind() Kind {
	isVideo := p.Type == Video

	switch {
	case p.packet == info:
		return Info
	case isVideo && p.frameType() == command:
		return Other
	case p.packet == sequenceStart, isVideo && p.packet == tsSequenceStart:
		return Header
	case isVideo && (p.packet == codedFrames || p.packet == codedFramesX):
		return p.pictureKind()
	case p.packet == codedFrames:
		return Frame
	default:
		return Other
	}
}

// IsMarkedInter reports whether the sender of a video message says that it is no key frame.
func IsMarkedInter(body []byte) bool { return len(body) > 0 && body[0]>>4&7 == interFrame }

// pictureKind trusts the sender's mark, except in H.264: when SRS converts SRT, it marks no recovery points.
func (p *Part) pictureKind() Kind {
	isKey := p.frameType() == keyFrame
	if p.frameType() == unmarked {
		isKey = codec.IsKeyFrame(p.Codec, p.Data)
	} else if !isKey && p.Codec == codec.H264 {
		isKey = codec.DecisiveUnit(p.Codec, p.Data) == codec.OpenGOP
	}

	if isKey {
		return KeyFrame
	}
	return Frame
}

// readDelay reads the composition time at the offset, which has 24 bits and a sign, and skips it.
func (p *Part) readDelay(body []byte) {
	const size = 3

	if b := body[p.Offset:]; len(b) >= size {
		p.Delay = int32(int8(b[0]))<<16 | int32(b[1])<<8 | int32(b[2])
	}
	p.Offset = min(p.Offset+size, len(body))
}
