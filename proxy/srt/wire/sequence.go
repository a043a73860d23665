package wire

import "encoding/binary"

// maxSequence is the mask of the 31-bit sequence numbers.
const maxSequence = 1<<31 - 1

// Sequence returns the number of a data packet.
func Sequence(p []byte) uint32 { return binary.BigEndian.Uint32(p) }

func reaches(n, limit uint32) bool { return (n-limit)&maxSequence < maxSequence/2 }

// NextSequence returns the sequence number after the data packet p, or next if p is older than that.
func NextSequence(p []byte, next uint32) uint32 {
	if n := Sequence(p); reaches(n, next) {
		return (n + 1) & maxSequence
	}
	return next
}

// Advance returns the sequence number that is count packets after n.
func Advance(n, count uint32) uint32 { return (n + count) & maxSequence }

// ShiftSent adds to the sequence numbers in a sender's packet: data, or a drop request.
func ShiftSent(p []byte, by uint32) {
	shift := func(n uint32) uint32 { return n + by }
	if !IsControl(p) {
		mapSequences(p[:4], shift)
	} else if IsA(p, ControlDrop) {
		mapSequences(p[HeaderSize:], shift)
	}
}

// ShiftFeedback adds to the sequence numbers in an ACK or NAK. It caps them at what the sender has
// sent, which is all before next: libsrt breaks the connection otherwise.
func ShiftFeedback(p []byte, by, next uint32) {
	numbers := p[HeaderSize:]
	limit := next - 1
	if IsA(p, ControlAck) {
		numbers = numbers[:min(len(numbers), 4)]
		limit = next
	} else if !IsA(p, ControlNak) {
		return
	}
	mapSequences(numbers, func(n uint32) uint32 {
		if reaches(n+by, limit) {
			return limit
		}
		return n + by
	})
}

// SetAck replaces the sequence number of an ACK. Other packets stay as they are.
func SetAck(p []byte, next uint32) {
	if IsA(p, ControlAck) && len(p) >= HeaderSize+4 {
		binary.BigEndian.PutUint32(p[HeaderSize:], next)
	}
}

// mapSequences keeps the top bit of each word, which starts a range in a NAK.
func mapSequences(words []byte, change func(uint32) uint32) {
	for ; len(words) >= 4; words = words[4:] {
		n := binary.BigEndian.Uint32(words)
		binary.BigEndian.PutUint32(words, n&^maxSequence|change(n)&maxSequence)
	}
}
