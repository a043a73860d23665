package codec

import (
	"encoding/binary"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/av1"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/vp9"
)

// IsKeyFrame reports whether a decoder can start with a picture as FLV and MP4 store it. It reads only
// the start, so the picture may be cut short.
func IsKeyFrame(name string, picture []byte) bool {
	switch name {
	case H264, H265:
		return DecisiveUnit(name, picture).IsKey()
	case AV1:
		return isAV1KeyFrame(picture)
	case VP8:
		return isVP8KeyFrame(picture)
	case VP9:
		var header vp9.Header
		return header.Unmarshal(picture) == nil && header.FrameSize != nil
	default:
		return false
	}
}

// isVP8KeyFrame looks for the start code, which the size follows (RFC 6386, section 9.1).
func isVP8KeyFrame(b []byte) bool {
	const headerSize, interFrame = 10, 1
	return len(b) >= headerSize && b[0]&interFrame == 0 && string(b[3:6]) == "\x9d\x01\x2a"
}

func (f *Format) readVP8(b []byte) {
	const sizeMask = 0x3fff
	if isVP8KeyFrame(b) {
		f.setSize(int(binary.LittleEndian.Uint16(b[6:])&sizeMask), int(binary.LittleEndian.Uint16(b[8:])&sizeMask))
	}
}

func (f *Format) readVP9(b []byte) {
	var header vp9.Header
	if header.Unmarshal(b) == nil {
		f.setSize(header.Width(), header.Height())
	}
}

// findOBU returns the payload of the first OBU of a type (AV1, section 5.3), or nil. The payload may be
// cut short, which mediacommon's reader would refuse.
func findOBU(b []byte, wanted av1.OBUType) []byte {
	const hasExtension, hasSize = 0x04, 0x02

	for len(b) > 1 {
		header := b[0]
		b = b[1:]
		if header&hasExtension != 0 {
			b = b[1:]
		}

		size := uint64(len(b))
		if header&hasSize != 0 {
			declared, n := binary.Uvarint(b)
			if n <= 0 {
				return nil
			}
			b = b[n:]
			size = min(declared, uint64(len(b)))
		}

		if av1.OBUType(header>>3&0x0f) == wanted {
			return b[:size]
		}
		b = b[size:]
	}
	return nil
}

// isAV1KeyFrame reads the first frame header of a temporal unit (section 5.9.2). A sequence header
// proves nothing, since some encoders repeat it before other frames.
func isAV1KeyFrame(b []byte) bool {
	const (
		frameHeader, frame = 3, 6   // types of OBUs
		shownKeyFrame      = 0b0001 // show_existing_frame, frame_type, show_frame
	)

	header := findOBU(b, frame)
	if header == nil {
		header = findOBU(b, frameHeader)
	}
	return len(header) > 0 && header[0]>>4 == shownKeyFrame
}

func (f *Format) readAV1(obus []byte) {
	payload := findOBU(obus, av1.OBUTypeSequenceHeader)
	if len(payload) == 0 || len(payload) > MaxHeader {
		return
	}

	var header av1.SequenceHeader
	if header.Unmarshal(append([]byte{byte(av1.OBUTypeSequenceHeader) << 3}, payload...)) == nil {
		f.setSize(header.Width(), header.Height())
	}
}
