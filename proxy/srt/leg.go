package srt

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"srsx/proxy"
	"srsx/proxy/media/splice"
	"srsx/proxy/panics"
	"srsx/proxy/session/follow"
	"srsx/proxy/srt/wire"
	"srsx/proxy/transport/datagram"
)

// leg is a flow's connection to one origin.
//
// The first leg uses the caller's own handshake with another stream ID, so its packets pass unchanged. A later leg starts
// at the flow's next sequence number, with new socket IDs and a clock at zero. Its packets get the
// IDs and the time base that their receiver knows. Payloads change only in a [cleanStart], and media
// timestamps never.
type leg struct {
	flow       *flow
	socket     *originSocket
	hello      []byte // the caller's conclusion, for this origin
	later      bool
	callerID   uint32
	started    time.Time
	clientBase uint32 // the client's timestamp at the zero of this leg's clock
	results    stepResults
	start      atomic.Pointer[cleanStart] // nil when the origin gets everything; flow.mu guards its fields

	// Guarded by flow.mu. The first two are constant once the leg is up.
	originID    uint32
	originShift uint32 // added to the origin's timestamps
	next        uint32 // the origin's sequence number after the newest media that it has sent
	shift       uint32 // added to those numbers
	acked       uint32 // the first packet that a publisher's origin lacks, or that a player's has sent
	state       legState
	prepared    bool          // it waits to take over
	idle        time.Duration // since the last packet, in whole ticks
	unacked     time.Duration // for which a publisher has sent while acked stood still, in whole ticks
	err         error         // why it has failed
	established time.Time
	upstream    *follow.Upstream // nil without a follower
	video       splice.VideoFinder
	searched    int // packets in which video has looked

	confirmedKeys wire.KeyMaterial // the flow's newest, when the origin last had all
	keysRepeated  time.Time
}

type legState uint8

const (
	dialling legState = iota
	relaying
	closed
)

// clock follows a sender's timestamps. It is set again each tick, because clocks drift apart.
type clock struct {
	timestamp uint32
	at        time.Time
	fresh     bool
}

// note takes the time from a control packet. That of a data packet may be old.
func (c *clock) note(p []byte) {
	if !c.fresh {
		*c = clock{wire.Timestamp(p), time.Now(), true}
	}
}

func (c *clock) now() uint32 { return c.timestamp + wire.Micros(time.Since(c.at)) }

// fromClient relays a packet to each origin.
func (f *flow) fromClient(p []byte, out *datagram.Sender) {
	defer panics.Recover(f.abort)
	if !f.request.Publish && !wire.IsControl(p) {
		f.dropReversed("a player sends media: add m=publish to its stream id, or set -srt-default-mode or -srt-default-streamid")
		return
	}

	legs := f.noteFromClient(p)
	if wire.IsA(p, wire.ControlShutdown) {
		out.Flush() // end may close the socket
		f.clientLeft.Store(true)
		f.end(nil)
	} else if len(legs) > 0 && (!f.request.Shared || isFeedback(p)) {
		if !wire.IsControl(p) {
			f.session.Count(int64(len(p)-wire.HeaderSize), 0)
		}
		timestamp := wire.Timestamp(p)
		for _, l := range legs[1:] {
			switch {
			case wire.IsA(p, wire.ControlAckAck): // it answers the first leg's ACK
			case wire.IsA(p, wire.ControlAck): // the first leg may need the client's own number
				l.socket.send(l.translate(slices.Clone(p), timestamp))
			default:
				l.socket.send(l.translate(l.withCleanStart(p), timestamp))
			}
		}
		out.Queue(legs[0].socket.udp, legs[0].translate(legs[0].withCleanStart(p), timestamp), datagram.Path{})
	}
}

// dropReversed counts media against the direction that the caller was admitted for, and logs it once.
func (f *flow) dropReversed(cause string) {
	f.server.metrics.drop(dropDirection)

	if !f.wasReversed.Swap(true) {
		f.server.config.Log.Warn("SRT media in the wrong direction is dropped", "stream", f.request.Stream, "client", f.request.Client, "hint", cause)
	}
}

// noteFromClient follows the client's clock and numbers, and returns the legs that get the packet.
func (f *flow) noteFromClient(p []byte) []*leg {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.clientIdle = 0
	if f.observer != nil {
		f.observer.fromClient(p)
	}
	if wire.IsControl(p) {
		f.clientClock.note(p)
		f.noteKeys(p)
	} else {
		f.next = wire.NextSequence(p, f.next)
		f.noteKeyFrames(p[wire.HeaderSize:])
	}
	if f.request.Publish || len(f.legs) == 0 {
		return f.legs
	}
	if len(f.legs) > 1 && wire.IsA(p, wire.ControlAck) {
		f.legs[1].notePlayersAck(p)
	}
	if first := f.legs[0]; first.later {
		wire.ShiftFeedback(p, -first.shift, first.next)
	}
	return f.legs[:1]
}

// translate adapts a client's packet to the leg, in place.
func (l *leg) translate(p []byte, timestamp uint32) []byte {
	// A packet that the client queued before the leg started would seem to be 71 minutes ahead.
	const maxQueued = time.Minute
	timestamp -= l.clientBase
	if l.later && -timestamp < wire.Micros(maxQueued) && time.Since(l.started) < maxQueued {
		timestamp = 0
	}
	if l.later && l.flow.request.Publish {
		wire.SetAck(p, l.next) // constant for a publisher; see renumber
	}
	wire.SetTimestamp(p, timestamp)
	wire.SetDestination(p, l.originID)
	return p
}

// fromOrigin relays a packet to the client, or continues the handshake.
func (l *leg) fromOrigin(p []byte, out *datagram.Sender) {
	f := l.flow
	defer panics.Recover(f.abort)
	if f.request.Publish && !wire.IsControl(p) {
		f.dropReversed("the origin has taken an encoder for a player")
		return
	}

	state, passes := l.noteFromOrigin(p)
	switch {
	case state == dialling:
		l.handleReply(p)
	case wire.IsA(p, wire.ControlShutdown):
		out.Flush() // the client may get a shutdown too, after the last media
		l.fail(l.whyShutDown())
	case passes:
		if !wire.IsControl(p) {
			f.session.Count(0, int64(len(p)-wire.HeaderSize))
		}
		out.Queue(f.server.port, p, f.client)
	}

	l.repeatKeys(p)
	l.dropMissed(p)
}

// whyShutDown tells a kick from the timeout of an origin that hears nothing. Behind a firewall, it still sends.
func (l *leg) whyShutDown() error {
	l.flow.mu.Lock()
	defer l.flow.mu.Unlock()

	if l.unacked > 2*keepaliveInterval {
		return errOriginSilent
	}

	return errOriginEnded
}

func (l *leg) noteFromOrigin(p []byte) (state legState, passes bool) {
	l.flow.mu.Lock()
	defer l.flow.mu.Unlock()
	passes = l.state == relaying && l.accept(p)
	return l.state, passes
}

// accept adapts an origin's packet in place, and reports whether the client gets it. flow.mu is held.
func (l *leg) accept(p []byte) bool {
	f := l.flow
	l.idle = 0
	wire.SetTimestamp(p, wire.Timestamp(p)+l.originShift)
	wire.SetDestination(p, f.caller.id)
	if !f.request.Publish {
		l.renumber(p)
		l.checkVideoPID(p)
	}
	if l.upstream != nil && (f.request.Publish || !wire.IsControl(p)) { // a publisher's origin only answers
		l.upstream.Flowing()
	}
	if l == f.legs[0] && f.observer != nil {
		f.observer.fromOrigin(p)
	}
	if f.request.Publish && wire.IsA(p, wire.ControlAck) {
		l.holdBackAck(p)
	}
	switch {
	case l != f.legs[0]: // only one origin paces a publisher, but each may ask for lost packets
		return wire.IsA(p, wire.ControlNak)
	case !wire.IsControl(p):
		f.next = wire.NextSequence(p, f.next)
	case wire.IsA(p, wire.ControlHandshake), wire.IsA(p, wire.ControlShutdown):
		return false // the flow sends its own
	case l.later && f.request.Publish && wire.KeyMaterialOf(p) != nil:
		return false // see noteKeys
	default:
		f.originClock.note(p)
	}
	return true
}

// fail reports a broken leg to the follower, or ends a flow that cannot move.
func (l *leg) fail(err error) {
	if !errors.Is(err, errOriginEnded) {
		err = fmt.Errorf("%w: %w", proxy.ErrOriginLost, err)
	}

	wasRelaying := l.close(err)
	if wasRelaying && !l.flow.request.Movable {
		l.flow.end(err)
	}
}

// close ends a leg, and reports whether it was relaying. The follower hears of a failure.
func (l *leg) close(failure error) bool {
	wasRelaying := l.remove(failure)
	if !wasRelaying {
		return false
	}
	if !errors.Is(failure, errOriginEnded) && !errors.Is(failure, errOriginGone) {
		l.socket.send(wire.AppendShutdown(nil, l.originID))
	}
	l.flow.server.origins.release(l)
	return true
}

// remove is the part of close that needs the lock.
func (l *leg) remove(failure error) (wasRelaying bool) {
	f := l.flow
	f.mu.Lock()
	defer f.mu.Unlock()
	if l.state != relaying {
		return false
	}
	l.state = closed
	l.err = failure
	wasFirst := l == f.legs[0]
	f.legs = slices.DeleteFunc(slices.Clone(f.legs), func(other *leg) bool { return other == l })
	f.endMeeting(wasFirst)
	if l.upstream != nil {
		l.reportFailure()
	}
	return true
}

// originClosed handles an ICMP port unreachable.
func (l *leg) originClosed(err error) {
	l.results.deliver(stepResult{err: fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)})
	l.fail(errOriginGone)
}
