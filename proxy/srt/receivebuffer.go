package srt

import (
	"bytes"
	"time"

	"srsx/proxy/srt/wire"
)

// receiveWindow caps a [receiveBuffer], in packets: 24 MB, or [maxRepairTime] at 57 Mbit/s.
const receiveWindow = 1 << 14

// receiveBuffer puts the packets of a pull in order, and decides which to request again (draft section
// 4.8). A payload can be read as soon as no earlier one is missing, so a line without loss adds no
// latency. It does no I/O, and is not safe for concurrent use.
type receiveBuffer struct {
	first    uint32 // sequence number of slots[0]
	slots    []slot // up to the newest packet
	readable int    // slots before the first missing packet

	packets, lost uint32 // totals; a repaired packet counts as lost
}

// slot is a packet that has arrived, is missing, or was given up.
type slot struct {
	payload []byte
	loss    *loss // nil unless it is missing
}

type loss struct{ noticed, requested time.Time }

// add copies a payload. It ignores duplicates, and packets for which there is no room.
func (b *receiveBuffer) add(sequence uint32, payload []byte, now time.Time) {
	i := wire.Distance(b.first, sequence)
	if i >= receiveWindow && len(b.slots) == 0 { // the gap is beyond repair
		b.first = sequence
		i = 0
	}
	if i < b.readable || i >= receiveWindow {
		return
	}

	if skipped := i - len(b.slots); skipped >= 0 {
		b.packets += uint32(skipped) + 1
		b.lost += uint32(skipped)
	}

	for len(b.slots) < i {
		b.slots = append(b.slots, slot{loss: &loss{noticed: now}})
	}

	arrived := slot{payload: bytes.Clone(payload)}
	if i == len(b.slots) {
		b.slots = append(b.slots, arrived)
	} else {
		b.slots[i] = arrived
	}
	b.advance()
}

func (b *receiveBuffer) advance() {
	for b.readable < len(b.slots) && b.slots[b.readable].loss == nil {
		b.readable++
	}
}

// drop gives up the missing packets from first to last, which the sender no longer has.
func (b *receiveBuffer) drop(first, last uint32) {
	end := min(wire.Distance(b.first, last)+1, len(b.slots))
	for i := max(wire.Distance(b.first, first), 0); i < end; i++ {
		b.slots[i].loss = nil
	}
	b.advance()
}

// expire gives up the packets that were already missing at a time.
func (b *receiveBuffer) expire(at time.Time) {
	for b.readable < len(b.slots) && !b.slots[b.readable].loss.noticed.After(at) {
		b.readable++
		b.advance()
	}
}

// request returns the missing packets that were not requested within the interval, as many as one NAK
// holds.
func (b *receiveBuffer) request(now time.Time, interval time.Duration) (missing []wire.Range) {
	for i := b.readable; i < len(b.slots) && len(missing) < wire.MaxRanges; i++ {
		lost := b.slots[i].loss
		if lost == nil || now.Sub(lost.requested) < interval {
			continue
		}
		lost.requested = now

		sequence := b.first + uint32(i)
		if n := len(missing); n > 0 && missing[n-1].Last+1 == sequence {
			missing[n-1].Last = sequence
		} else {
			missing = append(missing, wire.Range{First: sequence, Last: sequence})
		}
	}
	return missing
}

// acknowledgement returns what an ACK says about the buffer.
func (b *receiveBuffer) acknowledgement() wire.Acknowledgement {
	return wire.Acknowledgement{Next: b.first + uint32(b.readable), Free: uint32(receiveWindow - b.readable)}
}

// read moves readable bytes into p, and returns their number.
func (b *receiveBuffer) read(p []byte) (n int) {
	for b.readable > 0 {
		oldest := &b.slots[0]
		copied := copy(p[n:], oldest.payload)
		n += copied
		if copied < len(oldest.payload) {
			oldest.payload = oldest.payload[copied:]
			break
		}

		*oldest = slot{}
		b.slots = b.slots[1:]
		b.first++
		b.readable--
	}
	return n
}
