package edge

import (
	"encoding/binary"
	"hash/maphash"
)

// The types of messages that carry MPEG-TS: packets in a row, whole ones.
const (
	tsTables = 0x40 + iota // PAT and PMT
	tsStart                // a picture, or sound where there is none, at which a player may start
	tsPicture
	tsOther
)

// isTS reports whether a message is of MPEG-TS.
func isTS(m Message) bool { return m.Type >= tsTables && m.Type <= tsOther }

// TS is the format of HTTP-TS.
type TS struct{ Framing Framing }

// Append implements [Format].
func (f TS) Append(b []byte, m Message) []byte {
	return f.Framing.put(b, len(m.Data), func(b []byte) []byte { return append(b, m.Data...) })
}

// packets makes those of one feed after another such as if they came from one.
type packets map[int]byte

// rewrite numbers packets and moves their times by so many ms.
func (c packets) rewrite(b []byte, shift uint32) {
	ticks := uint64(int64(int32(shift)) * ticksMS)
	for ; len(b) >= tsPacket; b = b[tsPacket:] {
		p := b[:tsPacket]
		pid := pidOf(p)
		if p[3]&0x10 != 0 { // there is a payload
			c[pid] = (c[pid] + 1) & 0x0f
		}
		p[3] = p[3]&0xf0 | c[pid]
		if ticks == 0 {
			continue
		}
		if p[3]&0x20 != 0 && p[4] >= 7 && p[5]&0x10 != 0 {
			moveReference(p[6:12], ticks)
		}
		if startsUnit(p) {
			for _, stamp := range stampsOf(payloadOf(p)) {
				writeStamp(stamp, readStamp(stamp)+ticks)
			}
		}
	}
}

// moveReference moves a PCR, whose first 33 bits are of our clock.
func moveReference(pcr []byte, ticks uint64) {
	base := uint64(binary.BigEndian.Uint32(pcr))<<1 | uint64(pcr[4]>>7)
	base = (base + ticks) % clockEnd
	binary.BigEndian.PutUint32(pcr, uint32(base>>1))
	pcr[4] = pcr[4]&0x7f | byte(base&1)<<7
}

// sumOf tells pictures apart whichever connection they come by: it is of what the packets
// carry, and not of how they are numbered and timed.
func sumOf(seed maphash.Seed, m Message) uint64 {
	if !isTS(m) {
		return maphash.Bytes(seed, m.Data)
	}
	var h maphash.Hash
	h.SetSeed(seed)
	first := pidOf(m.Data)
	for b := m.Data; len(b) >= tsPacket; b = b[tsPacket:] {
		payload := payloadOf(b[:tsPacket])
		if startsUnit(b) && len(payload) > pesHeader {
			payload = payload[min(pesHeader+int(payload[pesHeader-1]), len(payload)):]
		}
		if pidOf(b) == first {
			_, _ = h.Write(payload)
		}
	}
	return h.Sum64()
}
