package splice

// Stream types of a PMT (ISO 13818-1, table 2-34).
const (
	streamAVC  = 0x1b
	streamHEVC = 0x24
)

// nalScanner recognizes a key frame by its NAL units, because SRS sets no random access indicator.
// It reads an access unit only up to the first slice.
type nalScanner struct {
	codec  uint8  // stream type
	recent uint64 // the last bytes, since a start code may span two packets
	done   bool
}

// findsKeyFrame takes the next bytes of the access unit (H.264 and H.265, annex B and table 7-1).
func (s *nalScanner) findsKeyFrame(b []byte) (isKey bool) {
	const (
		avcIDR, avcSEI                     = 5, 6
		recoveryPoint                      = 6 // the SEI message that starts an open group of pictures
		firstIRAP, lastIRAP, lastHEVCSlice = 16, 23, 31
	)
	for i := 0; i < len(b) && !s.done; i++ {
		s.recent = s.recent<<8 | uint64(b[i])
		if s.recent>>16&0xffffff != 1 {
			continue
		}
		switch first := uint8(s.recent >> 8); s.codec {
		case streamAVC:
			unit := first & 0x1f
			isKey = unit == avcIDR || (unit == avcSEI && b[i] == recoveryPoint)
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
