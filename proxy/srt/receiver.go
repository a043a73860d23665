package srt

import (
	"time"

	"srsx/proxy/meter"
	"srsx/proxy/srt/wire"
)

// receiver follows the end of a flow that gets the media, which is a player or a publisher's origin. Its
// ACKs and NAKs are never encrypted. flow.mu guards it.
type receiver struct {
	packets, lost uint32
	size          uint32 // of a usual payload, in bytes

	acknowledged   uint32 // the sequence number in the last ACK
	reported       uint32 // the number after the newest packet in a NAK
	free, capacity uint32 // of its buffer, in packets
	freeAt         uint32 // when it said so; see millisOf
	roundTrip      time.Duration
	latency        time.Duration

	// The stream's rate, in packets a second. It tells how many packets the latency explains.
	rate      float32
	counted   uint32 // packets at countedAt
	countedAt time.Time
}

func newReceiver(f *flow) receiver {
	return receiver{acknowledged: f.next, reported: f.next, latency: wire.Latency(f.reply), countedAt: time.Now()}
}

// noteData counts a packet that goes to the receiver for the first time.
func (r *receiver) noteData(p []byte) {
	const smoothing = 16
	r.packets++
	r.size = (r.size*(smoothing-1) + uint32(len(p)-wire.HeaderSize)) / smoothing
}

// noteAck reads an ACK. next is the number after the newest packet of the flow.
func (r *receiver) noteAck(p []byte, next uint32) {
	ack, ok := wire.ParseAck(p)
	if !ok || wire.Distance(ack.Next, next) < 0 {
		return
	}
	r.acknowledged = ack.Next
	if wire.Distance(r.reported, ack.Next) > 0 {
		r.reported = ack.Next
	}
	if !ack.IsLight {
		r.roundTrip = ack.RoundTrip
		r.free = ack.Free
		r.freeAt = millisOf(time.Now())
		r.capacity = max(r.capacity, ack.Free)
	}
}

// noteNak counts the packets that a NAK names for the first time. passed counts those of a range that have
// left this peer, since the others were lost before it.
func (r *receiver) noteNak(p []byte, next uint32, passed func(first uint32, count int) int) {
	for first, last := range wire.Losses(p) {
		if wire.Distance(first, r.reported) > 0 {
			first = r.reported
		}
		count := wire.Distance(first, last) + 1
		if count > 0 && count <= wire.Distance(first, next) {
			r.lost += uint32(passed(first, count))
			r.reported = last + 1
		}
	}
}

// link describes the way to the receiver. The backlog is what the receiver has not acknowledged or not read
// yet, beyond what it holds on purpose.
func (r *receiver) link(next uint32, now time.Time) meter.Link {
	if elapsed := now.Sub(r.countedAt); elapsed >= max(r.latency, time.Second) {
		rate := float32(r.packets-r.counted) / float32(elapsed.Seconds())
		r.rate = max(rate, (r.rate+rate)/2)
		r.counted = r.packets
		r.countedAt = now
	}
	link := meter.Link{Datagrams: true, RoundTrip: r.roundTrip, Packets: r.packets, Lost: r.lost}
	if r.counted == 0 {
		return link
	}
	link.Blocked = r.capacity > 0 && r.free <= 2 // libsrt never reports less
	waiting := max(wire.Distance(r.acknowledged, next), 0)
	// A receiver sends no ACK while nothing comes, so after a burst it reads its buffer without telling.
	const freshAck = 250 // ms
	if link.Blocked || int32(millisOf(now)-r.freeAt) < freshAck {
		waiting += int(r.capacity - r.free)
	}
	held := int(float64(r.rate) * r.latency.Seconds())
	if r.latency >= time.Second { // a burst stays in the buffer for that long, and is not in the rate yet
		held += int(r.packets - r.counted)
	}
	link.Backlog = max(waiting-held, 0) * int(r.size)
	return link
}

// millisOf returns a clock that takes little memory, and wraps after 49 days.
func millisOf(t time.Time) uint32 { return uint32(t.UnixMilli()) }
