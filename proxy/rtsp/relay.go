package rtsp

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/meter"
	"srsx/proxy/panics"
	"srsx/proxy/session/failover"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/relay"
	"srsx/proxy/transport/rtspwire"
)

// exchange is a session after PLAY or RECORD. Every event goes through [exchange.do], and nothing inside may block.
type exchange struct {
	*client

	session proxy.Session   // the client forgets its own at the end
	ctx     context.Context //nolint:containedctx // its cause is why the exchange has ended
	cancel  context.CancelCauseFunc
	drained chan struct{}  // the client has taken its backlog
	closing sync.WaitGroup // legs that deliver their last bytes

	mu        sync.Mutex
	direction direction
	toClient  endpoint
	legs      []*leg // oldest first
	sent      int    // bytes of media to the client that are not counted yet
	follower  *follow.Follower
}

// direction is what differs between an encoder and a player.
type direction interface {
	// fromClient and fromOrigin carry a packet. They may change it.
	fromClient(channel int, b []byte, now time.Time)
	fromOrigin(l *leg, channel int, b []byte, now time.Time)
	// prepare and activate are the methods of [follow.Conn] for a further leg.
	prepare(l *leg)
	activate(l *leg)
	// pace ends each event. It pauses the connections whose packets cannot be written.
	pace()
	// tick comes every keepAliveInterval.
	tick()
	// explain returns the reason for the session's end.
	explain(err error) error
}

func newExchange(c *client) *exchange {
	x := &exchange{client: c, session: c.session, drained: make(chan struct{}, 1)}
	x.ctx, x.cancel = context.WithCancelCause(c.session.Context())

	return x
}

// run returns why the session has ended.
func (x *exchange) run() error {
	defer x.close()

	x.attach()

	if x.feed != nil {
		x.End(x.playFeed())
	}

	for x.ctx.Err() == nil {
		jobs.Sleep(x.ctx, keepAliveInterval)
		x.do(x.direction.tick)
	}

	x.mu.Lock()
	defer x.mu.Unlock()

	return x.direction.explain(context.Cause(x.ctx))
}

// attach hands the connections to the event loops.
func (x *exchange) attach() {
	x.mu.Lock()
	defer x.mu.Unlock()

	if x.request.Publish {
		x.direction = newPublishing(x)
	} else {
		x.direction = newPlaying(x)
		x.measurePlayer()
	}

	x.toClient.socket = x.config.Engine.Attach(x.conn, relay.SocketConfig{
		OnRead:       func(b []byte) { x.do(func() { x.readClient(b) }) },
		OnDrain:      func() { x.do(func() { jobs.Signal(x.drained) }) },
		OnError:      func(end relay.End) { x.do(func() { x.End(x.clientFailure(end.Err)) }) },
		WriteTimeout: listen.WriteTimeout,
	})

	if x.origin != nil {
		first := x.addLeg(x.origin)
		first.state = active

		x.follower = follow.Start(x.session, failover.Config{Publish: x.request.Publish, StallLimit: follow.StallLimit}, x, first)
		first.upstream = x.follower.First()
		first.read(nil)
	}

	for channel, r := range x.routes {
		if !r.isUDP() {
			continue
		}

		err := r.udp.Start(func(b []byte, _ datagram.Path, _ *datagram.Sender) {
			x.do(func() { x.direction.fromClient(channel, b, time.Now()) })
		})
		if err != nil {
			x.End(err)
		}
	}

	x.readClient(nil)
	x.flush()
}

// do runs f unless the session has ended, then sends what f has queued.
func (x *exchange) do(f func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	defer panics.Recover(x.cancel)

	if x.ctx.Err() == nil {
		f()
		x.flush()
	}
}

func (x *exchange) flush() {
	x.toClient.flush(x.routes)
	for _, l := range x.legs {
		l.flush(nil)
	}

	if x.sent > 0 {
		x.session.Count(0, int64(x.sent))
		x.sent = 0
	}

	if x.ctx.Err() == nil {
		x.direction.pace()
	} else {
		x.toClient.socket.SetReading(false) // what follows TEARDOWN is for the next session
	}
}

// readClient handles new bytes, after those that the dialogue has left.
func (x *exchange) readClient(b []byte) {
	x.in.Feed(b)
	now := x.toClient.socket.ReadAt()

	var m rtspwire.Message
	for x.ctx.Err() == nil {
		isComplete, err := x.in.Next(&m)

		switch {
		case err != nil:
			x.toClient.queue(answer{}.appendTo(nil, &m, refusalOfInput(err)))
			x.End(err)
		case !isComplete:
			return
		case m.Method != "":
			x.answer(m)
		case m.IsFrame() && x.channelOf(m.Channel) >= 0:
			x.direction.fromClient(x.channelOf(m.Channel), m.Body, now)
		}
	}

	x.in.Keep()
}

func (x *exchange) answer(m rtspwire.Message) {
	a, err := x.control(&m)
	text := a.appendTo(nil, &m, err)

	if m.Method == "TEARDOWN" {
		x.farewell = text
		x.End(errTeardown)

		return
	}

	x.toClient.queue(text)

	if !x.request.Publish {
		x.measurePlayer()
	}
}

func (x *exchange) measurePlayer() {
	if x.isPaused {
		x.session.Meter().MeasureViewer(meter.AtRest{})
	} else {
		x.session.Meter().MeasureViewer(x)
	}
}

// send queues a packet for the client, if that has asked for it.
func (x *exchange) send(channel int, packet []byte) {
	r := x.routes[channel]
	if x.isPaused || !r.isSetUp() {
		return
	}

	b := x.toClient.batch()

	var queued []byte
	if r.isTCP {
		b.stream = rtspwire.AppendFrame(b.stream, r.channel, packet)
		queued = b.stream
	} else {
		b.datagrams = rtspwire.AppendFrame(b.datagrams, channel, packet)
		queued = b.datagrams
	}

	if x.numberings != nil { // other players share the packet itself
		x.numberings[channel/2].apply(channel, queued[len(queued)-len(packet):])
	}

	if channel%2 == 0 {
		x.sent += len(packet)
	}
}

// clientFailure classifies the end of the client's connection.
func (x *exchange) clientFailure(err error) error {
	switch {
	case errors.Is(err, panics.ErrPanic):
		return err
	case x.request.Publish:
		return proxy.ErrPublisherLost
	case listen.IsTimeout(err):
		return proxy.ErrSlow
	default:
		return io.EOF
	}
}

// End implements [follow.Protocol]. It needs no lock, and only its first call counts.
func (x *exchange) End(err error) { x.cancel(err) }

// close closes all connections, but the client's only without TEARDOWN. A player gets its backlog at the end of the stream,
// and not if it is cut.
func (x *exchange) close() {
	x.End(panics.ErrPanic) // any other reason has come before
	defer x.closing.Wait()

	x.mu.Lock()
	defer x.mu.Unlock()

	if x.follower != nil {
		x.follower.Stop()
	}

	for _, l := range x.legs {
		l.close()
	}

	reason := context.Cause(x.ctx)

	switch {
	case errors.Is(reason, errTeardown):
		x.closing.Go(x.handBack)
	case !x.request.Publish && (proxy.IsNormalEnd(reason) || errors.Is(reason, proxy.ErrOriginEnded)):
		x.hangUp(&x.toClient)
	default:
		x.toClient.socket.Close()
	}
}

// handBack returns the client's connection to the dialogue. It waits for callbacks, so it must not hold the lock.
func (x *exchange) handBack() {
	defer panics.Recover(nil)

	conn, unsent, err := x.toClient.socket.Detach()
	if err != nil {
		return // the answer then finds the connection closed
	}

	x.conn = conn
	x.farewell = slices.Concat(unsent, x.farewell) // the backlog may end a frame that has begun
}

func (x *exchange) hangUp(e *endpoint) {
	x.closing.Go(func() {
		defer panics.Recover(nil)
		e.hangUp()
	})
}

// ViewerLink implements [meter.ViewerProbe].
func (x *exchange) ViewerLink() (meter.Link, time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()

	if x.ctx.Err() != nil {
		return meter.Link{Resting: true}, 0
	}

	backlog := x.toClient.backlog
	if x.feed != nil {
		backlog += x.feed.Backlog()
	}

	return meter.Sending(x.toClient.socket.Info(), backlog), 0
}
