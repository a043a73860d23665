package rtsp

import (
	"encoding/binary"

	"srsx/proxy/media/packet"
)

// rtpPacket has at least the fixed header of RTP (RFC 3550, section 5.1).
type rtpPacket []byte

// isRTP reports whether the bytes on a channel are an [rtpPacket].
func isRTP(channel int, b []byte) bool {
	return channel%2 == 0 && len(b) >= packet.HeaderSize && b[0]>>6 == 2
}

// A sender report without blocks (RFC 3550, section 6.4.1).
const (
	senderReportType = 200
	senderReportSize = 28 // bytes
	reportStampAt    = 16 // offset of its RTP timestamp
)

// isSenderReport reports whether the bytes on a channel start with one.
func isSenderReport(channel int, b []byte) bool {
	return channel%2 == 1 && len(b) >= senderReportSize && b[1] == senderReportType
}

func (p rtpPacket) isMarked() bool   { return p[1]&0x80 != 0 }
func (p rtpPacket) payloadType() int { return int(p[1] & 0x7f) }
func (p rtpPacket) sequence() uint16 { return binary.BigEndian.Uint16(p[2:]) }
func (p rtpPacket) stamp() uint32    { return binary.BigEndian.Uint32(p[4:]) }
func (p rtpPacket) source() uint32   { return binary.BigEndian.Uint32(p[8:]) }

func (p rtpPacket) set(sequence uint16, stamp, source uint32) {
	binary.BigEndian.PutUint16(p[2:], sequence)
	binary.BigEndian.PutUint32(p[4:], stamp)
	binary.BigEndian.PutUint32(p[8:], source)
}

// payload includes any padding.
func (p rtpPacket) payload() []byte {
	const hasExtension = 0x10

	start := packet.HeaderSize + 4*int(p[0]&0x0f)
	if p[0]&hasExtension != 0 && start+4 <= len(p) {
		start += 4 + 4*int(binary.BigEndian.Uint16(p[start+2:]))
	}

	return p[min(start, len(p)):]
}

// isEntry reports whether a decoder of a track can start with this packet.
func (p rtpPacket) isEntry(t *track) bool { return packet.StartsKeyFrame(t.codec, p.payload()) }
