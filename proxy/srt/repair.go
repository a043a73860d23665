package srt

import (
	"time"

	"srsx/proxy/session/failover"
	"srsx/proxy/srt/wire"
)

// The peer keeps no packets, so only their sender can repeat a lost one. This file keeps that possible
// while a flow has several legs.

// latency returns how long the flow's receiver waits for a lost packet. An origin serves a publisher's
// media that much later. f.mu is held.
func (f *flow) latency() time.Duration { return min(wire.Latency(f.reply), maxLatency) }

// holdBackAck lowers an origin's ACK to what every origin has, because a publisher forgets a packet once it
// is acknowledged. An origin that is far behind must not fill the publisher's window. flow.mu is held.
func (l *leg) holdBackAck(p []byte) {
	ack, ok := wire.ParseAck(p)
	if !ok {
		return
	}

	if wire.Distance(l.acked, ack.Next) > 0 {
		l.acked = ack.Next
		l.unacked = 0
	}

	lowest := ack.Next
	for _, other := range l.flow.legs {
		keepsUp := wire.Distance(other.acked, ack.Next) < int(l.flow.hello.Window/2)
		if keepsUp && wire.Distance(other.acked, lowest) > 0 {
			lowest = other.acked
		}
	}

	wire.SetAck(p, lowest)
}

// dropMissed answers a NAK for the packets that a publisher sent during the leg's handshake. The publisher may have
// forgotten them, and an origin with tlpktdrop off would wait for ever. p is the origin's last packet.
//
// The origin must miss them first. If libsrt 1.5 gets a drop request before any media, it sees no loss, and may never
// wake the thread that delivers the media.
func (l *leg) dropMissed(p []byte) {
	if !l.later || !l.flow.request.Publish || !wire.IsA(p, wire.ControlNak) {
		return
	}

	l.flow.mu.Lock()
	first, next, originID := l.next, l.acked, l.originID
	l.flow.mu.Unlock()

	for lost := range wire.Losses(p) {
		if lost == first && wire.Distance(first, next) > 0 {
			l.socket.send(wire.Drop(wire.Micros(time.Since(l.started)), originID, first, next))
			return
		}
	}
}

// Prepare implements [follow.Conn].
func (l *leg) Prepare() {
	f := l.flow
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.playsEncrypted() {
		l.upstream.Ready(0)
		return
	}

	l.prepared = true
	wait := f.server.config.JoinTime + f.latency()
	if !f.request.Publish { // the origin hears nothing from a player until then
		wait = min(wait, max(f.server.config.JoinTime, failover.MeetingWait))
	}
	if l.start.Load() != nil { // the key frame shortens this
		wait += keyFrameWait
	}

	l.upstream.Ready(wait)
}

// notePlayersAck ends the preparation of a player's next leg early, once the player lacks only packets that
// this leg can repeat. flow.mu is held.
func (l *leg) notePlayersAck(p []byte) {
	ack, ok := wire.ParseAck(p)
	hasMet := l.flow.meeting == nil
	if !ok || !l.prepared || !hasMet || wire.Distance(l.acked+l.shift, ack.Next) < 0 {
		return
	}

	l.prepared = false
	l.upstream.Ready(max(0, l.flow.server.config.JoinTime-time.Since(l.established)))
}
