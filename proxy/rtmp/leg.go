package rtmp

import (
	"net"
	"slices"
	"time"

	"srsx/proxy"
	"srsx/proxy/media/splice"
	"srsx/proxy/origin/kind"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/relay"
	"srsx/proxy/transport/rtmpwire"
)

// leg is an exchange's connection to one origin. Its methods need the exchange's lock.
type leg struct {
	x              *exchange
	upstream       follow.Upstream
	state          legState
	forwardsStatus bool // its start is over, so its statuses are for the client
	fed            bool // a publisher's media goes to it
	unpublished    bool // its origin has announced the end, and has sent a player no media since
	habits         kind.RTMPHabits
	hasPicture     bool // its origin has got a picture of H.264
	endpoint
	ids translator

	ahead   []byte      // read in the command phase, and not decoded yet
	lead    splice.Lead // of a player, while it prepares
	attempt *attempt    // how it was opened; nil for the first leg

	congestedAt time.Time // zero while it keeps up
}

// legState is what the follower has asked of a leg.
type legState uint8

const (
	idle legState = iota
	preparing
	active
)

// attach takes over a connection on which the origin has got publish or play.
func (l *leg) attach(conn *originConn) {
	x := l.x
	l.habits = conn.habits
	l.ahead = l.endpoint.attach(x.client.config.Engine, conn.conn, rtmpwire.MaxMessage, relay.SocketConfig{
		OnRead:       func(data []byte) { x.do(func() { l.read(data) }) },
		OnDrain:      func() { x.do(func() {}) },
		OnError:      func(end relay.End) { x.do(func() { l.socketFailed(end) }) },
		WriteTimeout: x.client.config.originWriteTimeout(),
	})
}

func (l *leg) prepare() {
	l.state = preparing
	l.x.direction.prepare(l)
	l.readAhead()
}

func (l *leg) activate() {
	l.state = active
	if !l.closed {
		l.x.direction.activate(l)
		l.readAhead()
	}
}

// close ends a leg on purpose. A publisher's origin still gets what was sent to it.
func (l *leg) close() {
	switch {
	case l.closed:
	case l.fed:
		go l.retire()()
	default:
		l.drop()
	}
}

// isRead reports whether the leg's messages have a use now. A complete lead waits for the switch.
func (l *leg) isRead() bool { return l.state == active || (l.state == preparing && !l.lead.Complete()) }

// checkBacklog notes when a congestion begins, and reports whether the leg is too far behind to keep.
func (l *leg) checkBacklog() (isTooLong bool) {
	if l.backlog < congestion {
		l.congestedAt = time.Time{}
		return false
	}
	if l.congestedAt.IsZero() {
		l.congestedAt = time.Now()
	}

	mayCatchUp := l.fed && l.backlog <= maxBacklog && time.Since(l.congestedAt) < backlogTime
	return l.backlog > minBacklog && !mayCatchUp
}

func (l *leg) readAhead() {
	ahead := l.ahead
	l.ahead = nil
	l.read(ahead)
}

func (l *leg) read(data []byte) {
	if l.closed {
		return
	}
	err := l.in.Decode(data, &l.out, func(m *rtmpwire.Message) error {
		if l.closed {
			return net.ErrClosed
		}
		if !l.ids.toClient(m) {
			return nil
		}
		info := statusInfo(m)
		if info.Text("description") == proxy.ErrShutdown.Error() { // another peer can carry the session on
			return proxy.ErrUpstreamStops
		}
		if !l.forwardsStatus && info.Text("level") == "error" {
			return refusedError{"the stream", info}
		}
		l.x.direction.fromOrigin(l, m)
		return nil
	})
	if err != nil {
		l.fail(l.x.originError(err))
	}
}

// sendMedia queues a client's audio, video or data.
func (l *leg) sendMedia(m rtmpwire.Message) {
	m.StreamID = l.ids.streams.atOrigin(m.StreamID)
	startsInMidStream := l.attempt != nil
	if startsInMidStream && l.habits.GuessesH264 && !l.hasPicture {
		l.markFirstPicture(&m)
	}
	l.out.Queue(&m)
}

// markFirstPicture keeps SRS from guessing the wrong format of H.264 from its first picture. The
// encoder chooses that picture for the first origin only.
func (l *leg) markFirstPicture(m *rtmpwire.Message) {
	media, _ := viewOf(m)
	if splice.IsAVCPicture(media) {
		l.hasPicture = true
		m.Body = splice.Unambiguous(media)
	}
}

// send queues any message of the client.
func (l *leg) send(m *rtmpwire.Message) error {
	if m.IsMedia() {
		l.sendMedia(*m)
		return nil
	}
	translated := *m
	err := l.ids.toOrigin(&translated)
	if err == nil {
		l.out.Queue(&translated)
	}
	return err
}

func (l *leg) socketFailed(end relay.End) {
	err := l.x.originFailure(end)
	if end.Writing && isTimeout(err) && !l.x.stopped {
		l.upstream.Stalled(err)
	} else {
		l.fail(err)
	}
}

// fail handles a leg that has ended.
func (l *leg) fail(err error) {
	if l.closed {
		return
	}
	l.drop()
	x := l.x
	switch {
	case isRedirect(err) && l.attempt != nil:
		x.redirect(l, err)
	case x.refusal != "", x.stopped && l.state == active, isUnreachable(err):
		x.end(err) // a client that has closed its stream has nothing to repeat at another origin
	default:
		x.direction.lost(l, err)
	}
}

// remove takes a leg out of use. Loops over the legs are not disturbed.
func (l *leg) remove() {
	l.x.legs = slices.DeleteFunc(slices.Clone(l.x.legs), func(other *leg) bool { return other == l })
	l.closed = true
	l.lead = splice.Lead{}
}

// drop removes a leg and closes it at once.
func (l *leg) drop() {
	l.remove()
	l.socket.Close()
}

// retire removes a leg. The result closes it after its backlog, and blocks.
func (l *leg) retire() (hangUp func()) {
	l.remove()
	l.flush()
	return func() { l.hangUp(lingerTimeout, halfCloseTimeout) }
}

// legHandle is the [follow.Conn] of a leg. A redirect replaces the leg.
type legHandle struct {
	x   *exchange
	leg *leg // guarded by the exchange's lock
}

func (h *legHandle) Prepare() { h.x.do(func() { h.leg.prepare() }) }

func (h *legHandle) Switch() { h.x.do(func() { h.leg.activate() }) }

func (h *legHandle) Close() { h.x.do(func() { h.leg.close() }) }
