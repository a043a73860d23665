package rtmp

import (
	"context"
	"net"
	"os"
	"sync"
	"time"

	"srsx/proxy/panics"
	"srsx/proxy/rtmp/wire"
	"srsx/proxy/transport/relay"
)

// Limits on the unwritten bytes of a connection.
const (
	congestion = 256 << 10 // its source pauses
	maxBacklog = 8 << 20   // an origin that is this far behind another is dropped
)

// bridge carries a session message by message between its client and any number of origins. It
// acknowledges each side and answers its pings, so no connection depends on another. It runs on
// the relay's event loops. Every entry goes through [bridge.do], and nothing inside may block.
type bridge struct {
	*exchange

	direction  direction
	near       *link  // to the client
	legs       []*leg // oldest first; only the first talks to the client
	recovering int    // calls of Session.Recover in progress
}

// direction is what differs between a publisher and a player.
type direction interface {
	// up and down carry a message from the client and from an origin. An error ends that side.
	up(m *wire.Message) error
	down(l *leg, m *wire.Message) error
	// opened reports that a further origin has accepted publish or play.
	opened(l *leg)
	// leaving reports that the stream is moving away from an origin.
	leaving(l *leg)
	// lost reports a leg that has ended and was dropped.
	lost(l *leg, err error)
	// dismissed reports that a healthy origin has closed a leg on purpose.
	dismissed(err error)
}

// startBridge takes over both connections. failures are those that the relay has seen.
func (x *exchange) startBridge(client, origin *link, failures []relay.End) {
	first := &leg{origin: x.session.Origin(), ids: &x.ids, cancel: func() {}, started: true, audible: true}
	b := &bridge{exchange: x, near: client, legs: []*leg{first}}
	b.direction = (&playing{bridge: b})
	if x.start.publish {
		b.direction = &publishing{bridge: b}
	}
	ctx := x.session.Context()
	b.do(func() {
		x.up = nil
		client.attach(x.client.config.Engine, b.socketConfig(nil, x.idleTimeout()))
		b.attach(first, origin)
		for _, end := range failures {
			if end.Side == relay.Client {
				b.failed(nil, end)
			} else {
				b.failed(first, end)
			}
		}
		b.read(first, nil)
		b.read(nil, nil)
	})
	context.AfterFunc(ctx, func() { b.do(func() { b.end(context.Cause(ctx)) }) }) //nolint:contextcheck // the session has its own context
	x.session.Watch(func() { go b.do(b.reconcile) })
}

// do runs f unless the session has ended, then sends what f has queued.
func (b *bridge) do(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer panics.Recover(b.abort)
	if !b.near.closed {
		f()
	}
	if !b.near.closed {
		b.flush()
	}
}

// socketConfig returns the callbacks for a leg. Here and below, nil stands for the client.
func (b *bridge) socketConfig(l *leg, readTimeout time.Duration) relay.SocketConfig {
	return relay.SocketConfig{
		OnRead:      func(data []byte) { b.do(func() { b.read(l, data) }) },
		OnDrain:     func() { b.do(func() {}) },
		OnError:     func(end relay.End) { b.do(func() { b.failed(l, end) }) },
		ReadTimeout: readTimeout, WriteTimeout: b.client.config.WriteTimeout,
	}
}

func (b *bridge) attach(l *leg, to *link) {
	l.link = to
	if b.start.publish {
		to.chunkSize = max(to.chunkSize, wire.LargeChunkSize)
	}
	to.attach(b.client.config.Engine, b.socketConfig(l, 0))
}

func (b *bridge) read(l *leg, data []byte) {
	from := b.near
	if l != nil {
		from = l.link
	}
	if from.closed {
		return
	}
	deliver := func(m *wire.Message) error {
		if from.closed {
			return net.ErrClosed
		}
		return b.deliver(l, m)
	}
	data, err := from.pass(data)
	if taken := b.chunks.taken; err == nil && taken != nil && l != nil {
		b.chunks.taken = nil
		err = deliver(taken)
	}
	if err == nil && len(data) > 0 {
		err = from.in.Decode(data, &from.out, deliver)
	}
	if err != nil {
		b.failed(l, relay.End{Err: err})
	}
}

func (b *bridge) deliver(l *leg, m *wire.Message) error {
	if l == nil {
		pass, err := b.fromClient(m)
		if !pass {
			return err
		}
		return b.direction.up(m)
	}
	if !l.ids.toClient(m) {
		return nil
	}
	if info := statusInfo(m); info.Text("level") == "error" && !l.audible {
		return refusedError{"the stream", info}
	}
	return b.direction.down(l, m)
}

// tell queues a message for the client.
func (b *bridge) tell(m *wire.Message) {
	b.recordStatus(statusInfo(m))
	b.near.out.Queue(m)
}

// relayAnswer passes on what the first origin says, but not how a further one starts.
func (b *bridge) relayAnswer(l *leg, m *wire.Message) {
	if l == b.legs[0] && (l.audible || isReply(wire.CommandName(m))) {
		b.tell(m)
	}
}

// broadcast sends a client's message to every origin. Between two origins this peer answers it.
func (b *bridge) broadcast(m *wire.Message) error {
	for _, l := range b.legs {
		if err := l.send(m); err != nil {
			return err
		}
	}
	switch command, _ := wire.ParseCommand(m); { // anything else has no name
	case len(b.legs) > 0 && b.legs[0].link != nil:
		b.legs[0].audible = b.legs[0].audible || b.stopped || command.Name == "pause"
	case b.stopped:
		b.end(errClientLeft)
	case command.Transaction > 0 && !isReply(command.Name):
		b.tell(command.Result(nil).Message(wire.CSIDCommand))
	}
	return nil
}

func (b *bridge) failed(l *leg, end relay.End) {
	if l == nil {
		end.Side = relay.Client
		b.end(b.relayError(end))
	} else {
		end.Side = relay.Origin
		b.lose(l, b.relayError(end))
	}
}

// flush writes to all connections and applies back-pressure. The fastest origin sets the client's
// pace, so a slow copy stalls no other.
func (b *bridge) flush() {
	for _, reply := range b.replies {
		b.near.out.Queue(reply)
	}
	b.replies = nil
	if len(b.legs) == 0 || b.legs[0].link == nil || !b.legs[0].passesTo(b.near) {
		b.near.flush()
	}
	clientKeepsUp := b.near.backlog() < congestion
	var fed, keepingUp bool
	var slowest *leg
	for _, l := range b.legs {
		if l.link == nil {
			continue
		}
		if !b.near.passesTo(l.link) {
			l.flush()
		}
		backlog := l.backlog()
		l.socket.SetReading(clientKeepsUp && !l.waiting && backlog < maxBacklog)
		if l.started || !b.start.publish {
			fed = true
			keepingUp = keepingUp || backlog < congestion
		}
		if backlog > maxBacklog {
			slowest = l
		}
	}
	b.near.socket.SetReading(clientKeepsUp && (keepingUp || !fed))
	if slowest != nil && (keepingUp || !slowest.started) {
		b.failed(slowest, relay.End{Writing: true, Err: os.ErrDeadlineExceeded})
	}
}

// abort is end after a panic, which may have interrupted end itself. It sends nothing more.
func (b *bridge) abort(reason error) {
	b.near.closed = true
	b.near.socket.Close()
	for _, l := range b.legs {
		b.drop(l)
	}
	go func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.finish(reason)
	}()
}

// end tells the client the reason, closes all connections and ends the session.
func (b *bridge) end(err error) {
	if b.near.closed {
		return
	}
	b.near.closed, err = true, cause(b.session.Context(), err)
	var closing sync.WaitGroup
	for _, l := range b.legs {
		closing.Go(b.retire(l))
	}
	if isUnreachable(err) {
		b.near.socket.Close()
	} else {
		if status := b.lastStatus(err); status != nil {
			b.near.out.Queue(status)
		}
		b.near.flush()
		closing.Go(func() { b.near.hangUp(b.client.config.WriteTimeout, lingerTimeout) })
	}
	go func() {
		closing.Wait()
		b.mu.Lock()
		defer b.mu.Unlock()
		b.finish(err)
	}()
}
