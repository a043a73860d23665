package clips

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"
)

// The library that writes MPEG-TS knows no SCTE-35, so this file adds it to the finished packets.
const (
	packetSize = 188
	cuePID     = "\x20" // the low byte of 0x120
	pmtStart   = "\x47\x50\x00"

	// Offsets in a packet of one section.
	sectionStart = 5
	lengthEnd    = 8
	crcSize      = 4
)

// announceCues adds the PID of the cues to each PMT in some packets.
func announceCues(packets []byte) {
	for p := range slices.Chunk(packets, packetSize) {
		if bytes.HasPrefix(p, []byte(pmtStart)) {
			end := lengthEnd + int(p[lengthEnd-1]) - crcSize
			copy(p, sealed(slices.Concat(p[:end], []byte("\x86\xe1"+cuePID+"\xf0\x06\x05\x04CUEI"))))
		}
	}
}

// cuePacket returns a time_signal with a private descriptor that holds a name. count is the number of cues before it.
func cuePacket(name []byte, ticks int64, count byte) []byte {
	p := append([]byte("\x47\x41"+cuePID), 0x10|count&0x0f, 0, 0xfc, 0x30, 0)
	p = append(p, make([]byte, 7)...) // version, pts_adjustment and cw_index
	p = append(p, 0xff, 0xf0, 5, 6, 0xfe)
	p = binary.BigEndian.AppendUint32(p, uint32(ticks))
	p = append(p, 0, byte(6+len(name)), 0xff, byte(4+len(name)))

	return sealed(slices.Concat(p, []byte("TEST"), name))
}

// FindCue returns the offset of a cue of [TSWriter] in MPEG-TS, and the timestamp that it names. A cue with a wrong
// CRC is not found.
func FindCue(stream, name []byte) (offset int, at time.Duration, found bool) {
	const adjustmentEnd, timeEnd, clockWrap = 14, 24, 1 << 33

	for p := range slices.Chunk(stream, packetSize) {
		isCue := len(p) == packetSize && bytes.HasPrefix(p, []byte("\x47\x41"+cuePID))
		if isCue && bytes.Contains(p, name) && crcOf(p[sectionStart:min(lengthEnd+int(p[lengthEnd-1]), packetSize)]) == 0 {
			ticks := binary.BigEndian.Uint64(p[adjustmentEnd-8:]) + binary.BigEndian.Uint64(p[timeEnd-8:])
			return offset, fromTicks(int64(ticks % clockWrap)), true
		}

		offset += packetSize
	}

	return 0, 0, false
}

// sealed completes the packet of a section with its length, its CRC and stuffing.
func sealed(p []byte) []byte {
	p[lengthEnd-1] = byte(len(p) - lengthEnd + crcSize)
	p = binary.BigEndian.AppendUint32(p, crcOf(p[sectionStart:]))

	return append(p, bytes.Repeat([]byte{0xff}, packetSize-len(p))...)
}

// crcOf follows ISO 13818-1, annex A.
func crcOf(section []byte) uint32 {
	crc := ^uint32(0)
	for _, b := range section {
		crc ^= uint32(b) << 24
		for range 8 {
			crc = crc<<1 ^ crc>>31*0x04c11db7
		}
	}

	return crc
}
