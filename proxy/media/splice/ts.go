package splice

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/ts"
)

// Types of messages that hold whole MPEG-TS packets.
const (
	tsTables   = 0x40 + iota // PAT and PMT
	tsKeyFrame               // random access point: a key frame, or any audio without video
	tsVideo
	tsOther // sound, or further pictures
	tsData  // a passenger, such as KLV, subtitles or SCTE-35: it never steers the clock
	tsLoose // packets that start no unit, such as further tables; they go with the message before
)

// IsTS reports whether a message holds packets of MPEG-TS.
func IsTS(m Message) bool { return m.Type >= tsTables && m.Type <= tsLoose }

// isData reports whether a message is neither picture nor sound, nor a table of MPEG-TS.
func isData(m Message) bool { return m.Type == Data || m.Type == tsData }

// tsCounters holds the last continuity counter of each PID, across feeds.
type tsCounters []tsCounter

type tsCounter struct {
	pid  uint16
	last byte
	cues ts.CueShifter
}

// of returns the counter of a packet's PID. Beyond maxTracks, a PID keeps its own numbers.
func (c *tsCounters) of(p []byte) *tsCounter {
	pid := uint16(ts.PID(p))
	for i := range *c {
		if (*c)[i].pid == pid {
			return &(*c)[i]
		}
	}
	*c = append((*c)[:min(len(*c), maxTracks)], tsCounter{pid: pid, last: (p[3] - 1) & 0x0f})
	return &(*c)[len(*c)-1]
}

// note records the counters of packets that pass unchanged.
func (c *tsCounters) note(b []byte) {
	for ; len(b) >= ts.PacketSize; b = b[ts.PacketSize:] {
		c.of(b).last = b[3] & 0x0f
	}
}

// rewrite renumbers packets and shifts their PCR, PTS, DTS and SCTE-35 cues by shift ms.
func (c *tsCounters) rewrite(b []byte, shift uint32) {
	ticks := uint64(int64(int32(shift)) * ts.TicksPerMS)
	for ; len(b) >= ts.PacketSize; b = b[ts.PacketSize:] {
		p := b[:ts.PacketSize]
		counter := c.of(p)
		if p[3]&0x10 != 0 { // there is a payload
			counter.last = (counter.last + 1) & 0x0f
		}
		p[3] = p[3]&0xf0 | counter.last
		if ticks == 0 {
			continue
		}
		counter.cues.Shift(p, ticks)
		hasPCR := p[3]&0x20 != 0 && p[4] >= 7 && p[5]&0x10 != 0
		if hasPCR {
			shiftPCR(p[6:12], ticks)
		}
		if ts.StartsUnit(p) {
			for stamp := range slices.Chunk(ts.Stamps(ts.Payload(p)), ts.StampSize) {
				ts.WriteStamp(stamp, ts.ReadStamp(stamp)+ticks)
			}
		}
	}
}

// shiftPCR shifts the 33-bit base of a PCR.
func shiftPCR(pcr []byte, ticks uint64) {
	base := uint64(binary.BigEndian.Uint32(pcr))<<1 | uint64(pcr[4]>>7)
	base = (base + ticks) % ts.ClockWrap
	binary.BigEndian.PutUint32(pcr, uint32(base>>1))
	pcr[4] = pcr[4]&0x7f | byte(base&1)<<7
}

// sumTS returns the sum in the [signature] of a PES packet. It leaves out counters and timestamps,
// which differ between feeds, and reads the end of the frame, since parameter sets fill its start.
func sumTS(b []byte) uint32 {
	var tail [headSize]byte
	free := len(tail)
	size := 0
	pid := ts.PID(b)
	for ; len(b) >= ts.PacketSize; b = b[:len(b)-ts.PacketSize] {
		if p := b[len(b)-ts.PacketSize:]; ts.PID(p) == pid {
			part := ts.Elementary(p)
			size += len(part)
			part = part[max(len(part)-free, 0):]
			free -= copy(tail[free-len(part):], part)
		}
	}
	return checksum(tail[free:]) + uint32(size)
}

// sumAfterHead returns a checksum of a PES packet's frame without its first headSize bytes, where origins write
// their own delimiters. It does not depend on how the frame is cut into packets.
func sumAfterHead(b []byte) (sum uint32) {
	head := headSize
	for pid := ts.PID(b); len(b) >= ts.PacketSize; b = b[ts.PacketSize:] {
		if ts.PID(b) != pid {
			continue
		}

		part := ts.Elementary(b[:ts.PacketSize])
		skipped := min(head, len(part))
		head -= skipped
		sum = crc32.Update(sum, crc32.IEEETable, part[skipped:])
	}

	return sum
}

// isRecoveryPoint reports whether a picture of H.264 is a key frame without being an IDR picture.
func isRecoveryPoint(b []byte) bool {
	finder := codec.KeyFrameFinder{Codec: codec.H264}

	for pid := ts.PID(b); len(b) >= ts.PacketSize && !finder.Unit().IsDecisive(); b = b[ts.PacketSize:] {
		if ts.PID(b) == pid {
			finder.Read(ts.Elementary(b[:ts.PacketSize]))
		}
	}

	return finder.Unit() == codec.OpenGOP
}

// programOf returns the elementary streams of the PMT with which a message ends, or nil.
func programOf(m Message) []byte {
	if m.Type != tsTables {
		return nil
	}
	if last := m.Data[len(m.Data)-ts.PacketSize:]; ts.StartsUnit(last) && ts.PID(last) != 0 {
		return ts.StreamList(ts.Payload(last))
	}
	return nil
}
