package camera

import "encoding/binary"

// packet is an RTP packet (RFC 3550, section 5.1). TCP keeps the order, so its sequence number is of no use.
type packet struct {
	payloadType int
	isMarked    bool
	stamp       uint32
	payload     []byte
}

// parsePacket skips extensions and padding without checking them, because cameras put their own data there.
func parsePacket(b []byte) (p packet, ok bool) {
	const fixedSize, hasPadding, hasExtension = 12, 0x20, 0x10

	if len(b) < fixedSize || b[0]>>6 != 2 {
		return p, false
	}

	start := fixedSize + 4*int(b[0]&0x0f)
	if b[0]&hasExtension != 0 && start+4 <= len(b) {
		start += 4 + 4*int(binary.BigEndian.Uint16(b[start+2:]))
	}

	end := len(b)
	if padding := int(b[end-1]); b[0]&hasPadding != 0 && padding <= end-start {
		end -= padding
	}
	if start >= end {
		return p, false
	}

	return packet{payloadType: int(b[1] & 0x7f), isMarked: b[1]>>7 == 1, stamp: binary.BigEndian.Uint32(b[4:]), payload: b[start:end]}, true
}
