package tag

import (
	"encoding/binary"

	"srsx/proxy/media/codec"
)

// exHeader is set in the first byte of enhanced video.
const exHeader = 0x80

// Packet types. The first three are also those of AVC in FLV 10.1.
const (
	sequenceStart   = 0
	codedFrames     = 1
	sequenceEnd     = 2
	codedFramesX    = 3 // video without a composition time
	info            = 4 // Metadata of video, MultichannelConfig of audio
	tsSequenceStart = 5 // video, with a descriptor of MPEG-TS
	audioMultitrack = 5
	videoMultitrack = 6
	modEx           = 7 // extensions precede the real packet type
)

// layout says how a body holds its tracks. From oneTrack on, it follows AvMultitrackType.
type layout uint8

const (
	plain layout = iota
	oneTrack
	manyTracks
	manyCodecs
)

// IsEnhanced reports whether the body has the form of enhanced RTMP.
func (p *Part) IsEnhanced() bool {
	if p.Type == Audio {
		return p.first>>4 == soundEnhanced
	}
	return p.first&exHeader != 0
}

// multitrack returns the packet type that announces track IDs.
func (p *Part) multitrack() uint8 {
	if p.Type == Audio {
		return audioMultitrack
	}
	return videoMultitrack
}

// readEnhanced reads the header that all tracks of a body share, and returns the first part.
func readEnhanced(p Part, body []byte) Part {
	at := skipExtensions(body)
	if at+1 >= len(body) {
		return Part{}
	}
	p.packet = body[at] & 0x0f
	at++

	if p.packet == p.multitrack() {
		p.layout = oneTrack + layout(body[at]>>4)
		p.packet = body[at] & 0x0f
		at++
	}
	if p.layout > manyCodecs || p.packet == p.multitrack() {
		return Part{}
	}

	if p.layout != manyCodecs {
		copy(p.fourCC[:], body[at:])
		at += len(p.fourCC)
	}
	return readTrack(p, body, at)
}

// skipExtensions returns the offset of the byte with the real packet type, which may be beyond the body.
func skipExtensions(body []byte) (at int) {
	const shortHead, longHead = 2, 4 // bytes before an extension's data

	for at+longHead <= len(body) && body[at]&0x0f == modEx {
		if size := body[at+1]; size < 0xff {
			at += shortHead + int(size) + 1
		} else {
			at += longHead + int(binary.BigEndian.Uint16(body[at+2:])) + 1
		}
	}
	return at
}

// readTrack returns the part at an offset, or the zero Part. p has the header that all tracks share.
func readTrack(p Part, body []byte, at int) Part {
	// A track starts with as much as its layout needs of: fourCC, ID, size.
	p.Offset = at + [...]int{plain: 0, oneTrack: 1, manyTracks: 1 + 3, manyCodecs: 4 + 1 + 3}[p.layout]
	if p.Offset > len(body) {
		return Part{}
	}

	if p.layout == manyCodecs {
		at += copy(p.fourCC[:], body[at:])
	}
	if p.layout >= oneTrack {
		p.Track = body[at]
	}
	if p.layout >= manyTracks {
		end := p.Offset + int(binary.BigEndian.Uint32(body[at:])&0xffffff)
		p.IsCut = end > len(body)
		body = body[:min(end, len(body))]
	}

	p.Codec = CodecOf(string(p.fourCC[:]))
	p.Delay = 0
	if p.hasDelay() {
		p.readDelay(body)
	}

	p.Data = body[p.Offset:]
	p.Kind = p.kind()
	return p
}

// hasDelay reports whether a composition time precedes the data in enhanced RTMP.
func (p *Part) hasDelay() bool {
	return p.packet == codedFrames && (p.Codec == codec.H264 || p.Codec == codec.H265 || p.Codec == codec.H266)
}

// CodecOf names the codec of a fourCC of enhanced RTMP, or returns "".
func CodecOf(fourCC string) string {
	switch fourCC {
	case "avc1":
		return codec.H264
	case "hvc1":
		return codec.H265
	case "vvc1":
		return codec.H266
	case "av01":
		return codec.AV1
	case "vp08":
		return codec.VP8
	case "vp09":
		return codec.VP9
	case "mp4a":
		return codec.AAC
	case ".mp3":
		return codec.MP3
	case "Opus":
		return codec.Opus
	case "fLaC":
		return codec.FLAC
	case "ac-3":
		return codec.AC3
	case "ec-3":
		return codec.EAC3
	default:
		return ""
	}
}
