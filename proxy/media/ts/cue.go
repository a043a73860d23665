package ts

import "encoding/binary"

// A cue is a splice_info_section of SCTE-35. It has its packets to itself, so its pointer field is 0.
// Offsets count from that field.
const (
	cueTable      = 0xfc
	cueLengthEnd  = 4
	adjustmentEnd = 10 // pts_adjustment is the 33 bits before it
	crcSize       = 4
)

// CueSize returns the bytes of payload of the SCTE-35 cue that starts in a packet, or 0 if none does.
func CueSize(p []byte) int {
	if !StartsUnit(p) {
		return 0
	}

	b := Payload(p)
	if len(b) < adjustmentEnd || b[0] != 0 || b[1] != cueTable || b[2]&0xc0 != 0 {
		return 0
	}

	size := cueLengthEnd + int(binary.BigEndian.Uint16(b[2:])&0x0fff)
	if size < adjustmentEnd+crcSize {
		return 0
	}

	return size
}

// CueCommand returns the bytes in a cue's first packet that no shift changes. [CueSize] must not be 0.
func CueCommand(p []byte) []byte {
	b := Payload(p)

	return b[adjustmentEnd:min(CueSize(p)-crcSize, len(b))]
}

// CueShifter moves the SCTE-35 cues of one PID in time. A receiver adds pts_adjustment to each time in a cue, so only
// that field and the CRC change. The zero value is ready.
type CueShifter struct {
	left      int32  // bytes of the current cue that are still to come
	crcChange uint32 // the bits of its CRC that must flip; a wrong CRC stays wrong
}

// Shift takes each packet of the PID, and rewrites those of a cue in place.
func (s *CueShifter) Shift(p []byte, ticks uint64) {
	if StartsUnit(p) {
		s.begin(p, ticks)
	}
	if s.left == 0 {
		return
	}

	b := Payload(p)
	for i := range min(len(b), int(s.left)) {
		s.left--
		if s.left < crcSize {
			b[i] ^= byte(s.crcChange >> (8 * s.left))
		}
	}
}

func (s *CueShifter) begin(p []byte, ticks uint64) {
	const polynomial = 0x04c11db7 // annex A

	*s = CueShifter{}
	size := CueSize(p)
	if size == 0 {
		return
	}

	word := Payload(p)[adjustmentEnd-8:]
	old := binary.BigEndian.Uint64(word)
	change := (old ^ (old + ticks)) % ClockWrap
	binary.BigEndian.PutUint64(word, old^change)

	// A CRC is linear: it changes by the CRC of the changed bits and the zeros after them.
	s.left = int32(size)
	for range 64 + 8*(size-adjustmentEnd-crcSize) {
		carry := s.crcChange>>31 ^ uint32(change>>63)
		s.crcChange = s.crcChange<<1 ^ carry*polynomial
		change <<= 1
	}
}
