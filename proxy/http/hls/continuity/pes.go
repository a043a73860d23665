package continuity

import (
	"bytes"
	"slices"
	"time"

	"srsx/proxy/media/ts"
)

// elementaryOf returns the content of the PES packet that some TS packets start with.
func elementaryOf(packets []byte) (content []byte) {
	for packet := range slices.Chunk(packets, ts.PacketSize) {
		if ts.PID(packet) == ts.PID(packets) {
			content = append(content, ts.Elementary(packet)...)
		}
	}
	return content
}

// appendSound appends frames for the track of the TS packet that will follow them.
func appendSound(to []byte, frames []frame, following []byte) []byte {
	id := ts.StreamID(following)
	start := len(to)
	for _, f := range frames {
		to = appendPackets(to, ts.PID(following), newPES(id, f))
	}

	counter := following[3]
	for at := len(to) - ts.PacketSize; at >= start; at -= ts.PacketSize {
		counter--
		to[at+3] |= counter & 0x0f
	}
	return to
}

// newPES returns a PES packet with a PTS (section 2.4.3.6).
func newPES(id byte, f frame) []byte {
	const afterLength = 3 + ts.StampSize
	size := afterLength + len(f.header) + len(f.data)
	ticks := uint64(f.stamp / time.Microsecond * 9 / 100) // 90 kHz

	stamp := [ts.StampSize]byte{0x21} // the prefix of a PTS without a DTS
	ts.WriteStamp(stamp[:], ticks)

	pes := append([]byte{0, 0, 1, id, byte(size >> 8), byte(size), 0x80, 0x80, ts.StampSize}, stamp[:]...)
	return slices.Concat(pes, f.header, f.data)
}

// appendPackets appends a PES packet as TS packets, whose continuity counters are 0.
func appendPackets(to []byte, pid int, pes []byte) []byte {
	const payloadSize, hasPayload, hasAdaptation = ts.PacketSize - 4, 0x10, 0x20
	startsUnit := byte(0x40)
	for payload := range slices.Chunk(pes, payloadSize) {
		packet := []byte{ts.SyncByte, startsUnit | byte(pid>>8), byte(pid), hasPayload}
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
