// Package packet reads RTP packets (RFC 3550) without encryption.
package packet

import (
	"encoding/binary"

	"github.com/pion/rtp"
)

// HeaderSize is that of the fixed header, in bytes.
const HeaderSize = 12

// Parse splits a packet. The payload may be empty: publishers probe bandwidth with padding.
// Unlike rtp.Packet it accepts a padding length of 0.
func Parse(b []byte, head *rtp.Header) (payload []byte, ok bool) {
	size, err := head.Unmarshal(b)
	if err != nil {
		return nil, false
	}

	payload = b[size:]
	if !head.Padding {
		return payload, true
	}

	if len(payload) == 0 || int(payload[len(payload)-1]) > len(payload) {
		return nil, false
	}

	return payload[:len(payload)-int(payload[len(payload)-1])], true
}

// Append appends a packet with only the fixed header: no extensions, contributing sources or padding.
func Append(b []byte, head *rtp.Header, payload []byte) []byte {
	const version, marker = 2 << 6, 0x80

	b = append(b, version, head.PayloadType)
	if head.Marker {
		b[len(b)-1] |= marker
	}

	b = binary.BigEndian.AppendUint16(b, head.SequenceNumber)
	b = binary.BigEndian.AppendUint32(b, head.Timestamp)
	b = binary.BigEndian.AppendUint32(b, head.SSRC)

	return append(b, payload...)
}

// Extend returns the index closest to near whose low 16 bits are sequence.
func Extend(near uint64, sequence uint16) uint64 {
	return near + uint64(int64(int16(sequence-uint16(near))))
}
