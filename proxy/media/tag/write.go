package tag

import (
	"bytes"
	"slices"

	"srsx/proxy/media/codec"
)

// Head returns the bytes that precede the data of a header or a frame on the default track. The codec is
// H.264, H.265 or AAC, and delay is the composition time in ms.
func Head(name string, kind Kind, delay int32) []byte {
	const aacFlags = 0x0f // AAC has its rate and channels in its header

	packet := byte(codedFrames)
	if kind == Header {
		packet = sequenceStart
	}
	if name == codec.AAC {
		return []byte{soundAAC<<4 | aacFlags, packet}
	}
	if name == codec.H264 {
		return appendDelay([]byte{frameTypeOf(kind)<<4 | idAVC, packet}, delay)
	}

	head := append([]byte{exHeader | frameTypeOf(kind)<<4 | packet}, "hvc1"...)
	if kind == Header {
		return head
	}
	return appendDelay(head, delay)
}

func appendDelay(b []byte, ms int32) []byte { return append(b, byte(ms>>16), byte(ms>>8), byte(ms)) }

func frameTypeOf(kind Kind) byte {
	if kind == Frame {
		return interFrame
	}
	return keyFrame
}

// IsUnmarked reports whether the body is enhanced video without a frame type.
func (p *Part) IsUnmarked() bool {
	return p.Type == Video && p.IsEnhanced() && p.frameType() == unmarked
}

// Marked returns a body with the frame type that its sender has left out. SRS and browsers know a header
// and a key frame only by that type. A body that has one is returned as it is, and any other is copied.
func Marked(tagType uint8, body []byte) []byte {
	p := First(tagType, body)
	if !p.IsUnmarked() {
		return body
	}

	marked := bytes.Clone(body)
	marked[0] |= frameTypeOf(p.Kind) << 4
	return marked
}

// IsMultitrack reports whether the body names the part's track. Only some receivers can read such a body.
func (p *Part) IsMultitrack() bool { return p.layout != plain }

// IsBatched reports whether the body has a form that can hold further parts.
func (p *Part) IsBatched() bool { return p.layout >= manyTracks }

// Alone returns a new multitrack body with only this part of a multitrack body. It has no extensions.
func (p *Part) Alone() []byte {
	head := append([]byte{p.first&0xf0 | p.multitrack(), p.packet}, p.fourCC[:]...)
	return p.appendData(append(head, p.Track))
}

// Plain returns a new body for a part of a multitrack body, as if its track were the only one. H.264, AAC
// and MP3 get the form of FLV 10.1. The result is nil for a part that this form cannot hold.
func (p *Part) Plain() []byte {
	const mp3Flags = 0x0f // decoders read the frame's own header

	hasHead := p.Codec == codec.H264 || p.Codec == codec.AAC
	switch {
	case hasHead && (p.Kind == Header || p.IsFrame()):
		return slices.Concat(Head(p.Codec, p.Kind, p.Delay), p.Data)
	case p.Codec == codec.MP3 && p.IsFrame():
		return slices.Concat([]byte{soundMP3<<4 | mp3Flags}, p.Data)
	case hasHead, p.Codec == codec.MP3:
		return nil
	default:
		return p.appendData(append([]byte{p.first&0xf0 | p.packet}, p.fourCC[:]...))
	}
}

func (p *Part) appendData(head []byte) []byte {
	if p.hasDelay() {
		head = appendDelay(head, p.Delay)
	}
	return append(head, p.Data...)
}
