package splice

import "encoding/binary"

// Stream types of a PMT (ISO 13818-1, table 2-34).
const (
	streamAVC  = 0x1b
	streamHEVC = 0x24
)

// Types of NAL units (H.264 and H.265, table 7-1).
const (
	avcIDR        = 5 // lower types are other slices
	avcSEI        = 6
	firstIRAP     = 16
	lastIRAP      = 23
	lastHEVCSlice = 31
)

// isRecoveryPoint takes the first two bytes of a NAL unit of H.264. A recovery point starts an open
// GOP or an intra refresh (annex D.2.8).
func isRecoveryPoint(header, seiType byte) bool {
	const recoveryPoint = 6
	return header&0x1f == avcSEI && seiType == recoveryPoint
}

// hasRecoveryPoint reads the NAL units of an H.264 picture in FLV, up to the first slice. When SRS
// converts SRT to FLV, it marks only IDR pictures as key frames, and it writes lengths of 4 bytes.
func hasRecoveryPoint(b []byte) bool {
	const lengthSize = 4
	for len(b) >= lengthSize+2 {
		size := binary.BigEndian.Uint32(b)
		b = b[lengthSize:]
		isSlice := b[0]&0x1f <= avcIDR
		if isSlice || uint64(size) > uint64(len(b)) {
			return false
		}
		if isRecoveryPoint(b[0], b[1]) {
			return true
		}
		b = b[size:]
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
