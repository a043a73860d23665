package wire

import (
	"encoding/binary"
	"iter"
	"time"
)

// Distance returns how many packets the sequence number to is after from. It is negative if to is earlier.
func Distance(from, to uint32) int { return int(int32((to-from)<<1) >> 1) }

// IsParity reports whether a data packet belongs to a packet filter (FEC), which has the message number 0.
func IsParity(p []byte) bool { return binary.BigEndian.Uint32(p[4:])&(1<<26-1) == 0 }

// IsEncrypted reports whether the payload of a data packet is encrypted (draft section 3.1).
func IsEncrypted(p []byte) bool { return p[4]&0x18 != 0 }

// AckNumber returns the number of an ACK, which its ACKACK repeats. It is 0 for an ACK that gets no answer.
func AckNumber(p []byte) uint32 { return binary.BigEndian.Uint32(p[4:]) }

// Acknowledgement is the content of an ACK (draft section 3.2.4). A light ACK has only Next.
type Acknowledgement struct {
	Next      uint32        // the first packet that the receiver still waits for
	RoundTrip time.Duration // from end to end
	Free      uint32        // room in the receiver's buffer, in packets
	IsLight   bool
}

// ParseAck returns false for an ACK without content.
func ParseAck(p []byte) (ack Acknowledgement, ok bool) {
	const light, small = 4, 16 // bytes
	body := p[HeaderSize:]
	if len(body) < light {
		return ack, false
	}
	ack.Next = binary.BigEndian.Uint32(body) & maxSequence
	ack.IsLight = len(body) < small
	if !ack.IsLight {
		ack.RoundTrip = time.Duration(binary.BigEndian.Uint32(body[4:])) * time.Microsecond
		ack.Free = binary.BigEndian.Uint32(body[12:])
	}
	return ack, true
}

// Packet returns a full ACK with a number. It leaves the estimates of rates at zero, since a live sender
// does not use them.
func (a Acknowledgement) Packet(timestamp, destination, number uint32) []byte {
	roundTrip := Micros(a.RoundTrip)
	variance := roundTrip / 16

	p := AppendControl(nil, ControlAck, timestamp, destination, a.Next&maxSequence, roundTrip, variance, a.Free, 0, 0, 0)
	binary.BigEndian.PutUint32(p[4:], number)
	return p
}

// AckAck returns the answer to the ACK with a number (draft section 3.2.8).
func AckAck(timestamp, destination, number uint32) []byte {
	p := AppendControl(nil, ControlAckAck, timestamp, destination, 0)
	binary.BigEndian.PutUint32(p[4:], number)
	return p
}

// Range is a run of sequence numbers, with both ends.
type Range struct{ First, Last uint32 }

// MaxRanges fit in a NAK that is smaller than a usual data packet.
const MaxRanges = 150

// Nak requests up to [MaxRanges] ranges of packets again (draft section 3.2.5).
func Nak(timestamp, destination uint32, missing []Range) []byte {
	p := AppendControl(nil, ControlNak, timestamp, destination)
	for _, r := range missing {
		if r.First != r.Last {
			p = binary.BigEndian.AppendUint32(p, r.First|(maxSequence+1))
		}
		p = binary.BigEndian.AppendUint32(p, r.Last&maxSequence)
	}
	return p
}

// ParseDrop returns the packets that a [Drop] names, or false if it is too short.
func ParseDrop(p []byte) (dropped Range, ok bool) {
	body := p[HeaderSize:]
	if len(body) < 8 {
		return dropped, false
	}
	return Range{binary.BigEndian.Uint32(body), binary.BigEndian.Uint32(body[4:])}, true
}

// Losses yields the first and the last number of each range in a NAK (draft appendix A).
func Losses(p []byte) iter.Seq2[uint32, uint32] {
	return func(yield func(first, last uint32) bool) {
		for words := p[HeaderSize:]; len(words) >= 4; words = words[4:] {
			first := binary.BigEndian.Uint32(words)
			if first > maxSequence && len(words) >= 8 {
				words = words[4:]
			}
			if !yield(first&maxSequence, binary.BigEndian.Uint32(words)&maxSequence) {
				return
			}
		}
	}
}

// Latency returns how long a receiver holds each packet, from a listener's conclusion (draft section
// 3.2.1.1). If the two directions differ, it is the longer time.
func Latency(p []byte) (latency time.Duration) {
	_, list, _ := extensionsOf(p) // a malformed packet has none
	for _, e := range list {
		if e.kind == extensionResponse && len(e.content) >= optionsSize {
			ms := max(binary.BigEndian.Uint16(e.content[8:]), binary.BigEndian.Uint16(e.content[10:]))
			latency = time.Duration(ms) * time.Millisecond
		}
	}
	return latency
}
