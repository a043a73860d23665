package splice

import (
	"encoding/binary"
	"iter"
)

// Stream types of a PMT (ISO 13818-1, table 2-34).
const (
	streamAVC  = 0x1b
	streamHEVC = 0x24
)

// Types of NAL units (H.264 and H.265, table 7-1).
const (
	avcIDR        = 5 // lower types are other slices
	avcSEI        = 6
	avcSPS        = 7
	firstIRAP     = 16
	lastIRAP      = 23
	lastHEVCSlice = 31
	hevcSPS       = 33
)

// isRecoveryPoint takes the first two bytes of a NAL unit of H.264. A recovery point starts an open
// GOP or an intra refresh (annex D.2.8).
func isRecoveryPoint(header, seiType byte) bool {
	const recoveryPoint = 6
	return header&0x1f == avcSEI && seiType == recoveryPoint
}

// nalUnits yields the NAL units of a picture in FLV, which have lengths of 4 bytes. A unit that is cut
// short is the last. Each has at least two bytes.
func nalUnits(b []byte) iter.Seq[[]byte] {
	const lengthSize = 4
	return func(yield func([]byte) bool) {
		for len(b) >= lengthSize+2 {
			size := min(uint64(binary.BigEndian.Uint32(b)), uint64(len(b)-lengthSize))
			if size < 2 || !yield(b[lengthSize:][:size]) {
				return
			}
			b = b[lengthSize+size:]
		}
	}
}

// hasRecoveryPoint reads an H.264 picture in FLV, up to the first slice. When SRS converts SRT to FLV,
// it marks only IDR pictures as key frames.
func hasRecoveryPoint(b []byte) bool {
	for unit := range nalUnits(b) {
		if unit[0]&0x1f <= avcIDR {
			return false
		}
		if isRecoveryPoint(unit[0], unit[1]) {
			return true
		}
	}
	return false
}

// isIRAP reports whether an H.265 picture in FLV is a key frame. MediaMTX marks none.
func isIRAP(b []byte) bool {
	for unit := range nalUnits(b) {
		if kind := unit[0] >> 1 & 0x3f; kind <= lastHEVCSlice {
			return kind >= firstIRAP && kind <= lastIRAP
		}
	}
	return false
}

// hevcPicture returns the NAL units of an H.265 picture in enhanced RTMP, and nil for anything else.
func hevcPicture(tag []byte) []byte {
	const framesX, head, compositionTime = 3, 5, 3 // a packet type; bytes
	switch {
	case len(tag) < head+compositionTime || string(tag[1:head]) != "hvc1":
		return nil
	case tag[0]&0x8f == 0x80|codedFrames:
		return tag[head+compositionTime:]
	case tag[0]&0x8f == 0x80|framesX:
		return tag[head:]
	default:
		return nil
	}
}

// hasParameterSets reports whether a key frame in FLV repeats what the codec's header says.
func hasParameterSets(m Message) bool {
	const avc, head = 7, 5 // a codec ID; bytes
	if m.Type != Video || len(m.Data) < head {
		return false
	}
	if CodecOf(m) == avc {
		for unit := range nalUnits(m.Data[head:]) {
			if unit[0]&0x1f == avcSPS {
				return true
			}
		}
	}
	for unit := range nalUnits(hevcPicture(m.Data)) {
		if unit[0]>>1&0x3f == hevcSPS {
			return true
		}
	}
	return false
}

// nalScanner recognizes a key frame by its NAL units, because SRS sets no random access indicator.
// It reads an access unit only up to the first slice.
type nalScanner struct {
	codec  uint8  // stream type
	recent uint64 // the last bytes, since a start code may span two packets
	done   bool
}

// findsKeyFrame takes the next bytes of the access unit (H.264 and H.265, annex B).
func (s *nalScanner) findsKeyFrame(b []byte) (isKey bool) {
	for i := 0; i < len(b) && !s.done; i++ {
		s.recent = s.recent<<8 | uint64(b[i])
		if s.recent>>16&0xffffff != 1 {
			continue
		}
		first := uint8(s.recent >> 8)
		switch s.codec {
		case streamAVC:
			unit := first & 0x1f
			isKey = unit == avcIDR || isRecoveryPoint(first, b[i])
			s.done = isKey || unit < avcIDR
		case streamHEVC:
			unit := first >> 1 & 0x3f
			isKey = unit >= firstIRAP && unit <= lastIRAP
			s.done = unit <= lastHEVCSlice
		default:
			s.done = true
		}
	}
	return isKey
}
