// Package wire encodes the parts of SRT that a relay needs: packet headers, version 5 handshakes
// and stream IDs (draft-sharabayko-srt-01, as libsrt implements it).
//
// A packet argument is a whole datagram of at least HeaderSize bytes.
package wire

import (
	"encoding/binary"
	"time"
)

// Sizes in bytes.
const (
	HeaderSize    = 16
	handshakeBody = 48                         // without extensions
	HandshakeSize = HeaderSize + handshakeBody // the smallest handshake
	// MaxHandshake is one MTU, which holds any handshake from libsrt.
	MaxHandshake = 1500
)

// Control is the type of a control packet (draft section 3.2).
type Control uint16

// The control types that a relay inspects.
const (
	ControlHandshake Control = 0x0000
	ControlKeepalive Control = 0x0001
	ControlAck       Control = 0x0002
	ControlNak       Control = 0x0003
	ControlShutdown  Control = 0x0005
	ControlAckAck    Control = 0x0006
	ControlDrop      Control = 0x0007

	controlExtension Control = 0x7FFF // its subtype is that of a handshake extension
)

// controlBit is set in the first byte of control packets.
const controlBit = 0x80

// IsControl reports whether p is a control packet rather than data.
func IsControl(p []byte) bool { return p[0]&controlBit != 0 }

// IsA reports whether p is a control packet of type c.
func IsA(p []byte, c Control) bool {
	return IsControl(p) && Control(binary.BigEndian.Uint16(p)&^(controlBit<<8)) == c
}

// Destination returns the destination socket ID. The listener is 0.
func Destination(p []byte) uint32 { return binary.BigEndian.Uint32(p[12:]) }

// SetDestination replaces the destination socket ID.
func SetDestination(p []byte, id uint32) { binary.BigEndian.PutUint32(p[12:], id) }

// Timestamp returns the sender's clock in microseconds. It wraps after 71 minutes.
func Timestamp(p []byte) uint32 { return binary.BigEndian.Uint32(p[8:]) }

// SetTimestamp replaces the timestamp.
func SetTimestamp(p []byte, t uint32) { binary.BigEndian.PutUint32(p[8:], t) }

// Micros converts a duration to the unit of timestamps.
func Micros(d time.Duration) uint32 { return uint32(d.Microseconds()) }

// AppendControl appends a control packet. The timestamp is in microseconds since the sender's
// start.
func AppendControl(b []byte, c Control, timestamp, destination uint32, body ...uint32) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(c)|controlBit<<8)
	b = append(b, 0, 0) // subtype
	b = binary.BigEndian.AppendUint32(b, 0)
	b = binary.BigEndian.AppendUint32(b, timestamp)
	b = binary.BigEndian.AppendUint32(b, destination)
	for _, word := range body {
		b = binary.BigEndian.AppendUint32(b, word)
	}
	return b
}

// AppendShutdown appends a shutdown packet, with libsrt's four bytes of padding.
func AppendShutdown(b []byte, destination uint32) []byte {
	return AppendControl(b, ControlShutdown, 0, destination, 0)
}

// Ack returns a small ACK of all packets before next, with room for window more (draft section 3.2.4).
func Ack(timestamp, destination, next, window uint32) []byte {
	const rtt, variance = 100_000, 50_000 // microseconds: the initial values
	return AppendControl(nil, ControlAck, timestamp, destination, next&maxSequence, rtt, variance, window)
}

// Drop tells a receiver not to wait for the packets from first up to next, which is left out (draft
// section 3.2.9).
func Drop(timestamp, destination, first, next uint32) []byte {
	return AppendControl(nil, ControlDrop, timestamp, destination, first, (next-1)&maxSequence)
}

// Delay advances the timestamp of a packet that was held for d. A receiver sets its time base from
// the handshake, so otherwise the wait would be added to every packet's latency.
func Delay(p []byte, d time.Duration) { SetTimestamp(p, Timestamp(p)+Micros(d)) }
