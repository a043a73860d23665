package srt

import (
	"time"

	"srsx/proxy/media/describe"
	"srsx/proxy/meter"
	"srsx/proxy/srt/wire"
)

// observer measures a flow by its packets. It sees them with the numbers that the client knows, and only
// those of the leg that the client hears. flow.mu is held, and flow.next does not count the packet yet.
type observer interface {
	fromClient(p []byte)
	fromOrigin(p []byte)
}

// startMeasuring reports an established flow to its session's meter.
func (f *flow) startMeasuring() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.request.Publish {
		o := &publisherObserver{flow: f, origin: newReceiver(f)}
		o.tap.Start(f.session.Meter(), o)
		f.observer = o
		return
	}
	o := &playerObserver{flow: f, player: newReceiver(f)}
	f.session.Meter().MeasureViewer(o)
	f.observer = o
}

// playerObserver is the [meter.ViewerProbe] of a player.
type playerObserver struct {
	flow    *flow
	player  receiver
	missing gaps // lost on the way from the origin
}

func (o *playerObserver) fromClient(p []byte) {
	switch {
	case wire.IsA(p, wire.ControlAck):
		o.player.noteAck(p, o.flow.next)
	case wire.IsA(p, wire.ControlNak):
		o.player.noteNak(p, o.flow.next, func(first uint32, count int) int { return o.missing.arrived(first, count, o.flow.next) })
	}
}

func (o *playerObserver) fromOrigin(p []byte) {
	if wire.IsControl(p) {
		return
	}

	if _, isNew := o.missing.note(wire.Sequence(p), o.flow.next); isNew {
		o.player.noteData(p)
	}
}

// ViewerLink implements [meter.ViewerProbe].
func (o *playerObserver) ViewerLink() (meter.Link, time.Duration) {
	o.flow.mu.Lock()
	defer o.flow.mu.Unlock()

	next := o.flow.next
	link := o.player.link(next, time.Now())
	if o.missing.isAny(o.player.acknowledged, next, next) && !link.Blocked { // it waits for the origin
		link.Backlog = 0
	}

	return link, 0
}

// publisherObserver is the [meter.PublisherProbe] of a publisher.
type publisherObserver struct {
	flow *flow

	// The encoder's link.
	packets, lost, replies uint32
	flushedAt              uint32 // by the encoder's clock
	unrepaired             bool   // since the last reading
	hasFEC                 bool   // so the origin may have rebuilt what is missing here
	missing                gaps
	roundTrip              ackTimer
	tap                    meter.Tap

	origin       receiver
	leg          *leg      // the one that origin describes
	waitingSince time.Time // for any packet from the origin, after media; zero: not waiting
}

func (o *publisherObserver) fromClient(p []byte) {
	const flushInterval = 50_000 // microseconds
	if wire.IsControl(p) {
		o.replies++
		if wire.IsA(p, wire.ControlAckAck) {
			o.roundTrip.stop(wire.AckNumber(p))
		}
		return
	}
	skipped, isNew := o.missing.note(wire.Sequence(p), o.flow.next)
	if wire.Distance(o.flow.next, wire.Sequence(p)) >= 0 { // count each packet once, whether it came or not
		o.packets += uint32(skipped) + 1
	}
	o.lost += uint32(skipped)
	if !isNew {
		o.hasFEC = o.hasFEC || wire.IsParity(p)
		return
	}
	o.origin.noteData(p)
	payload := p[wire.HeaderSize:]
	if wire.IsEncrypted(p) {
		o.tap.Opaque(len(payload))
	} else {
		o.tap.TS(payload)
	}
	if sent := wire.Timestamp(p); sent-o.flushedAt >= flushInterval {
		o.flushedAt = sent
		o.tap.Flush()
		if o.waitingSince.IsZero() {
			o.waitingSince = time.Now()
		}
	}
}

func (o *publisherObserver) fromOrigin(p []byte) {
	o.waitingSince = time.Time{}
	if current := o.flow.legs[0]; current != o.leg { // another origin may have a smaller buffer
		o.leg = current
		o.origin.capacity = 0
		o.origin.free = 0
	}
	next := o.flow.next
	switch {
	case wire.IsA(p, wire.ControlAck):
		before := o.origin.acknowledged
		o.origin.noteAck(p, next)
		o.unrepaired = o.unrepaired || o.missing.isAny(before, o.origin.acknowledged, next)
		o.roundTrip.start(wire.AckNumber(p))
	case wire.IsA(p, wire.ControlNak):
		o.origin.noteNak(p, next, func(first uint32, count int) int { return o.missing.arrived(first, count, next) })
	}
}

// Links implements [meter.PublisherProbe].
func (o *publisherObserver) Links() (encoder, origin meter.Link) {
	f := o.flow
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	encoder = meter.Link{Datagrams: true, RoundTrip: o.roundTrip.take(), Packets: o.packets, Lost: o.lost, Replies: o.replies}
	encoder.Unrepaired = o.unrepaired && !o.hasFEC
	o.unrepaired = false

	origin = o.origin.link(f.next, now)
	origin.Absent = len(f.legs) == 0
	origin.RoundTrip = max(origin.RoundTrip-encoder.RoundTrip, 0)
	if o.missing.isAny(o.origin.acknowledged, f.next, f.next) { // the origin waits for the encoder, not the other way round
		origin.Backlog = 0
	}
	// A receiver acknowledges every 10 ms, unless it waits for a lost packet.
	const ackTime = 200 * time.Millisecond
	if !o.waitingSince.IsZero() {
		origin.Unanswered = max(now.Sub(o.waitingSince)-ackTime, 0)
	}
	return encoder, origin
}

// Media implements [meter.PublisherProbe].
func (o *publisherObserver) Media() describe.Media {
	o.flow.mu.Lock()
	defer o.flow.mu.Unlock()
	return o.tap.Reader.Media()
}

// gapWindow is how many of the newest packets [gaps] remembers. It is libsrt's default buffer, beyond which
// no packet is repaired: 3.4 s at 25 Mbit/s.
const gapWindow = 8192

// gaps has a bit for each recent packet, which is set while the packet is missing.
type gaps struct {
	bits *[gapWindow / 64]uint64 // nil until the first loss
}

func (g *gaps) has(sequence uint32) bool {
	return g.bits != nil && g.bits[sequence%gapWindow/64]>>(sequence%64)&1 != 0
}

// note takes a data packet, when next is the number that should come. It returns how many packets were
// skipped, and false if the packet has come before or is too old to tell.
func (g *gaps) note(sequence, next uint32) (skipped int, isNew bool) {
	distance := wire.Distance(next, sequence)
	if distance < 0 && (distance < -gapWindow || !g.has(sequence)) {
		return 0, false
	}

	if g.bits == nil {
		if distance == 0 {
			return 0, true
		}

		g.bits = new([gapWindow / 64]uint64)
	}

	for i := 1; i <= min(distance, gapWindow); i++ {
		lost := sequence - uint32(i)
		g.bits[lost%gapWindow/64] |= 1 << (lost % 64)
	}
	g.bits[sequence%gapWindow/64] &^= 1 << (sequence % 64)
	return max(distance, 0), true
}

// arrived counts the packets of a range that are known to have come.
func (g *gaps) arrived(first uint32, count int, next uint32) (n int) {
	tooOld := max(wire.Distance(first, next)-gapWindow, 0)
	for i := tooOld; i < count; i++ {
		if !g.has(first + uint32(i)) {
			n++
		}
	}
	return n
}

// isAny reports whether a packet from first on, and before end, is known to be missing.
func (g *gaps) isAny(first, end, next uint32) bool {
	if g.bits == nil {
		return false
	}

	tooOld := max(wire.Distance(first, next)-gapWindow, 0)
	count := wire.Distance(first, end)

	return g.arrived(first, count, next) < count-tooOld
}

// ackTimer measures the round trip to an encoder, from an ACK that passes this peer to its ACKACK. The
// round trip that the ACKs carry includes the origin's leg.
type ackTimer struct {
	started     time.Time // zero while no ACK is timed
	number      uint32
	least, last time.Duration // since the last take, and before it
}

// start times some of the ACKs, of which there are 100 in a second.
func (t *ackTimer) start(number uint32) {
	const every, patience = 8, 256 // ACKs
	isDue := t.least == 0 || number%every == 0
	isBusy := !t.started.IsZero() && number-t.number < patience
	if number != 0 && isDue && !isBusy {
		t.number = number
		t.started = time.Now()
	}
}

func (t *ackTimer) stop(number uint32) {
	if t.started.IsZero() || int32(number-t.number) < 0 {
		return
	}
	elapsed := max(time.Since(t.started), 1)
	t.started = time.Time{}
	if number == t.number && (t.least == 0 || elapsed < t.least) { // else the answer was lost
		t.least = elapsed
	}
}

// take returns the shortest time since its last call. A longer one may be the encoder's own delay.
func (t *ackTimer) take() time.Duration {
	if t.least > 0 {
		t.last = t.least
		t.least = 0
	}
	return t.last
}
