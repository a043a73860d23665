package fanout

import (
	"encoding/binary"
	"math"
	"math/rand/v2"

	"srsx/proxy/media/packet"
)

// catchUpSpeed is how much faster than real time a new viewer plays from the last key frame.
const catchUpSpeed = 3

// output is one viewer's position in a track.
type output struct {
	types *payloadMap // nil: not negotiated

	track  *track // nil: not started
	source int    // track.source at the start
	next   uint64 // index of the next packet to send
	// The viewer's sequence number is index - shift. Numbers below first used another shift.
	// Retransmitting one would encrypt two packets with the same nonce.
	shift uint64
	first uint64

	// Catch-up timestamps: of the key frame, of the join, and where playback reaches real time.
	// live is the first index sent in real time.
	from, joined, caughtUp uint32
	live                   uint64
	// Layers' clocks differ slightly. Adding lead keeps timestamps after newest, the last one sent.
	newest, lead uint32

	packets, bytes uint32 // for sender reports; both wrap
	// credit limits retransmissions to one per packet sent, so that a NACK cannot request
	// thousands.
	credit int
}

// maxCredit follows the stream's rate, as the ring does. Only the track's writer may call it.
func (o *output) maxCredit() int { return len(o.track.ring) / 4 }

// begin continues the output at an index of t.
func (o *output) begin(t *track, index uint64) {
	number := o.next - o.shift
	if o.track == nil {
		// Start in the lower half, or early loss could desynchronize the SRTP rollover counter.
		number = ringStart + rand.Uint64N(1<<15)
	}
	o.source = t.source
	o.next = index
	o.shift = index - number
	o.first = number
	o.joined = t.stamp
	o.caughtUp = t.stamp
	o.live = math.MaxUint64
	if index == t.key && t.kind == Video {
		o.from = t.keyStamp
		o.caughtUp += (o.joined - o.from) / (catchUpSpeed - 1)
	} else {
		o.from = t.stamp
	}
	if o.track != nil && o.track != t {
		o.lead = 0
		if first := o.stamp(index, o.from); !before(o.newest, first) {
			o.lead = o.newest - first + t.clock/1000
		}
	}
	o.track = t
}

// before reports whether a timestamp is earlier than another.
func before(a, b uint32) bool { return int32(a-b) < 0 }

// due paces catch-up: it reports whether to send a packet, given the track's newest timestamp.
func (o *output) due(stamp, newest uint32) bool {
	return o.live != math.MaxUint64 || !before(stamp, o.caughtUp) || !before(o.from+catchUpSpeed*(newest-o.joined), stamp)
}

// stamp returns the viewer's timestamp for a packet. Time is compressed during catch-up.
func (o *output) stamp(index uint64, stamp uint32) uint32 {
	if index < o.live && before(stamp, o.caughtUp) {
		return o.caughtUp - (o.caughtUp-stamp)/catchUpSpeed + o.lead
	}
	return stamp + o.lead
}

// rewriteHeader sets the per-viewer fields. It returns false if the viewer lacks the codec.
func (o *output) rewriteHeader(b []byte, index uint64) (ok bool) {
	payload := o.types[b[1]&127]
	b[1] = b[1]&0x80 | payload&127
	binary.BigEndian.PutUint16(b[2:], uint16(index-o.shift))
	binary.BigEndian.PutUint32(b[4:], o.stamp(index, binary.BigEndian.Uint32(b[4:])))
	return payload&mappedBit != 0
}

// find maps a sequence number that was sent to the viewer back to its index.
func (o *output) find(sequence uint16) (index uint64, ok bool) {
	if o.track == nil {
		return 0, false
	}
	end := o.next - o.shift
	number := packet.Extend(end-1, sequence)
	return number + o.shift, number >= o.first && number < end
}
