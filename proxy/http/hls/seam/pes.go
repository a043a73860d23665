package seam

import (
	"bytes"
	"slices"
	"time"
)

// MPEG-TS (ISO 13818-1, section 2.4.3), in bytes.
const (
	packetSize  = 188
	packetHead  = 4
	payloadSize = packetSize - packetHead
	pesHead     = 9 // its last byte is the length of the rest of the header
	stampSize   = 5
)

const pesStart = "\x00\x00\x01"

func isAudioStream(id byte) bool { return id&0xe0 == 0xc0 }
func isVideoStream(id byte) bool { return id&0xf0 == 0xe0 }

func pidOf(packet []byte) int { return int(packet[1]&0x1f)<<8 | int(packet[2]) }

func payloadOf(packet []byte) []byte {
	start := packetHead
	if packet[3]&0x20 != 0 { // there is an adaptation field
		start += 1 + int(packet[packetHead])
	}
	return packet[min(start, packetSize):packetSize]
}

// streamID returns the id of the PES packet that starts in a TS packet.
func streamID(packet []byte) (id byte, isPES bool) {
	payload := payloadOf(packet)
	if packet[1]&0x40 == 0 || len(payload) < pesHead || !bytes.HasPrefix(payload, []byte(pesStart)) {
		return 0, false
	}
	return payload[len(pesStart)], true
}

// elementaryOf returns the content of the PES packet that some TS packets start with.
func elementaryOf(packets []byte) []byte {
	var pes []byte
	for packet := range slices.Chunk(packets, packetSize) {
		if pidOf(packet) == pidOf(packets) {
			pes = append(pes, payloadOf(packet)...)
		}
	}
	return pes[min(pesHead+int(pes[pesHead-1]), len(pes)):]
}

// appendSound appends frames for the track of the TS packet that will follow them.
func appendSound(to []byte, frames []frame, following []byte) []byte {
	id, _ := streamID(following)
	start := len(to)
	for _, f := range frames {
		to = appendPackets(to, pidOf(following), newPES(id, f))
	}
	counter := following[3]
	for at := len(to) - packetSize; at >= start; at -= packetSize {
		counter--
		to[at+3] |= counter & 0x0f
	}
	return to
}

// newPES returns a PES packet with a PTS (section 2.4.3.6).
func newPES(id byte, f frame) []byte {
	const afterLength = 3 + stampSize
	size := afterLength + len(f.data)
	ticks := uint64(f.stamp / time.Microsecond * 9 / 100) // 90 kHz
	pes := append([]byte(pesStart), id, byte(size>>8), byte(size), 0x80, 0x80, stampSize)
	pes = append(pes, 0x21|byte(ticks>>29)&0x0e, byte(ticks>>22), byte(ticks>>14)|1, byte(ticks>>7), byte(ticks<<1)|1)
	return append(pes, f.data...)
}

// appendPackets appends a PES packet as TS packets, whose continuity counters are 0.
func appendPackets(to []byte, pid int, pes []byte) []byte {
	const syncByte, hasPayload, hasAdaptation = 0x47, 0x10, 0x20
	startsUnit := byte(0x40)
	for payload := range slices.Chunk(pes, payloadSize) {
		packet := []byte{syncByte, startsUnit | byte(pid>>8), byte(pid), hasPayload}
		if free := payloadSize - len(payload); free > 0 {
			packet[3] |= hasAdaptation
			adaptation := append([]byte{byte(free - 1), 0}, bytes.Repeat([]byte{0xff}, free)...)
			packet = append(packet, adaptation[:free]...)
		}
		to = append(to, packet...)
		to = append(to, payload...)
		startsUnit = 0
	}
	return to
}
