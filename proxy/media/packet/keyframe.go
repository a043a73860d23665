package packet

import (
	"encoding/binary"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/vp9"
	"github.com/pion/rtp/codecs"

	"srsx/proxy/media/codec"
)

// StartsKeyFrame reports whether an RTP payload begins a key frame or its parameter sets. With an
// unknown codec, any packet may.
func StartsKeyFrame(name string, b []byte) bool {
	if len(b) < 2 {
		return false
	}

	switch name {
	case "H264":
		return startsH264(b)
	case "H265":
		return startsH265(b)
	case "VP8":
		// RFC 7741 section 4.3: the start of partition 0, without the inter-frame bit.
		var p codecs.VP8Packet
		frame, err := p.Unmarshal(b)
		return err == nil && p.S == 1 && p.PID == 0 && len(frame) > 0 && frame[0]&1 == 0
	case "VP9":
		return startsVP9(b)
	case "AV1":
		return startsAV1(b)
	default:
		return true
	}
}

// startsH264 reads the packets of RFC 6184 section 5. WebRTC does not use the interleaved mode.
func startsH264(b []byte) bool {
	const aggregate, fragment = 24, 28 // STAP-A, FU-A

	switch b[0] & 31 {
	case aggregate:
		return aggregatesKey(codec.H264, b[1:])
	case fragment: // its second byte has the type where a unit has it
		return b[1]&0x80 != 0 && codec.HasKeyUnit(codec.H264, b[1:])
	default:
		return codec.HasKeyUnit(codec.H264, b)
	}
}

// startsH265 is the same for RFC 7798 section 4.4.
func startsH265(b []byte) bool {
	const aggregate, fragment = 48, 49

	switch b[0] >> 1 & 63 {
	case aggregate:
		return aggregatesKey(codec.H265, b[2:])
	case fragment:
		return len(b) > 2 && b[2]&0x80 != 0 && codec.HasKeyUnit(codec.H265, []byte{b[2] & 63 << 1, b[1]})
	default:
		return codec.HasKeyUnit(codec.H265, b)
	}
}

// aggregatesKey reads units with their lengths. A delimiter or SEI may come first.
func aggregatesKey(name string, b []byte) bool {
	for len(b) > 2 {
		end := min(2+int(binary.BigEndian.Uint16(b)), len(b))
		if codec.HasKeyUnit(name, b[2:end]) {
			return true
		}

		b = b[end:]
	}

	return false
}

// startsVP9 looks for the start of an unpredicted frame in the base layer (RFC 9628 section 4.2). ffmpeg marks
// no frame as predicted, so the frame's own header has the last word.
func startsVP9(b []byte) bool {
	const predicted, begins = 0x40, 0x08
	if b[0]&(predicted|begins) != begins {
		return false
	}

	var p codecs.VP9Packet
	frame, _ := p.Unmarshal(b) // it keeps the fields before a fault

	var header vp9.Header
	needsOthers := header.Unmarshal(frame) == nil && (header.NonKeyFrame || header.ShowExistingFrame)

	return p.SID == 0 && !needsOthers
}

// startsAV1 reads the aggregation header and the OBUs (RTP payload format for AV1, section 4.4). A key frame need
// not start a new sequence. But a decoder can start there only with a sequence header.
func startsAV1(b []byte) bool {
	const (
		continues, newSequence             = 0x80, 0x08
		sequenceHeader, frameHeader, frame = 1, 3, 6 // types of OBUs
	)
	if b[0]&(continues|newSequence) != 0 {
		return b[0]&newSequence != 0
	}

	last := int(b[0] >> 4 & 3) // this OBU has no length; 0: all have one
	hasHeader := false

	for n, rest := 1, b[1:]; len(rest) > 0; n++ {
		size := uint64(len(rest))
		if n != last {
			declared, width := binary.Uvarint(rest)
			if width <= 0 || width == len(rest) {
				break
			}

			rest = rest[width:]
			size = min(declared, uint64(len(rest)))
		}

		kind := rest[0] >> 3 & 15
		if kind == frameHeader || kind == frame {
			return hasHeader && codec.IsKeyFrame(codec.AV1, rest[:size])
		}

		hasHeader = hasHeader || kind == sequenceHeader
		rest = rest[size:]
	}

	return hasHeader
}
