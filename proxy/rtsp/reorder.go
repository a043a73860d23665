package rtsp

import (
	"bytes"
	"slices"
	"time"
)

// The wait for a missing packet ends after this many later ones, or with the first one after this time.
const (
	maxHeld     = 64
	reorderTime = 100 * time.Millisecond
)

// reorderer sorts the packets of one track that come by UDP. The origin gets them by TCP, and so expects them in order.
type reorderer struct {
	source uint32
	next   uint16
	held   []rtpPacket // sorted
	since  time.Time   // when the wait began; zero before the first packet
}

// add passes on the packets that are due. It drops those that come twice or too late.
func (r *reorderer) add(p rtpPacket, now time.Time, pass func(rtpPacket)) {
	isNewRun := r.since.IsZero() || p.source() != r.source || r.distance(p) < -16*maxHeld
	if isNewRun {
		*r = reorderer{source: p.source(), next: p.sequence()}
	}

	at, isHeld := slices.BinarySearchFunc(r.held, p, func(a, b rtpPacket) int { return r.distance(a) - r.distance(b) })
	if isHeld || r.distance(p) < 0 {
		return
	}

	if len(r.held) == 0 {
		r.since = now
	}
	if r.distance(p) > 0 {
		p = bytes.Clone(p)
	}

	r.held = slices.Insert(r.held, at, p)

	for len(r.held) > 0 && (r.distance(r.held[0]) == 0 || len(r.held) > maxHeld || now.Sub(r.since) > reorderTime) {
		r.next = r.held[0].sequence() + 1
		pass(r.held[0])
		r.held = slices.Delete(r.held, 0, 1)
	}
}

func (r *reorderer) distance(p rtpPacket) int { return int(int16(p.sequence() - r.next)) }
