package edge

import (
	"encoding/binary"
	"hash/maphash"
)

// Types of messages that hold whole MPEG-TS packets.
const (
	tsTables   = 0x40 + iota // PAT and PMT
	tsKeyFrame               // random access point: a key frame, or any audio without video
	tsVideo
	tsOther
)

func isTS(m Message) bool { return m.Type >= tsTables && m.Type <= tsOther }

// TS is the format of HTTP-TS.
type TS struct{ Framing Framing }

// Append implements [Format].
func (f TS) Append(b []byte, m Message) []byte {
	return f.Framing.appendFramed(b, len(m.Data), func(b []byte) []byte { return append(b, m.Data...) })
}

// tsCounters holds the last continuity counter of each PID, across feeds.
type tsCounters map[int]byte

// rewrite renumbers packets and shifts their PCR, PTS and DTS by shift ms.
func (c tsCounters) rewrite(b []byte, shift uint32) {
	ticks := uint64(int64(int32(shift)) * ticksPerMS)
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
			shiftPCR(p[6:12], ticks)
		}
		if startsUnit(p) {
			for _, stamp := range stampsOf(payloadOf(p)) {
				writeStamp(stamp, readStamp(stamp)+ticks)
			}
		}
	}
}

// shiftPCR shifts the 33-bit base of a PCR.
func shiftPCR(pcr []byte, ticks uint64) {
	base := uint64(binary.BigEndian.Uint32(pcr))<<1 | uint64(pcr[4]>>7)
	base = (base + ticks) % clockWrap
	binary.BigEndian.PutUint32(pcr, uint32(base>>1))
	pcr[4] = pcr[4]&0x7f | byte(base&1)<<7
}

// hashFrame hashes a frame without the counters and timestamps, which differ between feeds.
func hashFrame(seed maphash.Seed, m Message) uint64 {
	if !isTS(m) {
		return maphash.Bytes(seed, m.Data)
	}
	var h maphash.Hash
	h.SetSeed(seed)
	first := pidOf(m.Data)
	for b := m.Data; len(b) >= tsPacket; b = b[tsPacket:] {
		if pidOf(b) == first {
			_, _ = h.Write(elementaryOf(b[:tsPacket]))
		}
	}
	return h.Sum64()
}
