package rtmp

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"srsx/proxy/panics"
	"srsx/proxy/session/failover"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/relay"
	"srsx/proxy/transport/rtmpwire"
)

// An exchange carries its session message by message between the client and any number of origins
// (ADR 0017). It acknowledges each side and answers its pings, so no connection depends on another.
// It runs on the relay's event loops. Every entry goes through [exchange.do], and nothing inside
// may block.

// Limits on the unwritten bytes of a connection.
const (
	congestion = 256 << 10 // its source pauses

	// An origin that is behind another by minBacklog and for backlogTime, or by maxBacklog, is dropped.
	minBacklog = 8 << 20
	maxBacklog = 32 << 20
)

// direction is what differs between a publisher and a player.
type direction interface {
	// fromClient and fromOrigin carry a message. An error ends that side.
	fromClient(m *rtmpwire.Message) error
	fromOrigin(l *leg, m *rtmpwire.Message)
	// opened reports that a further origin has accepted publish or play.
	opened(l *leg)
	// prepare starts the wait for the moment at which a further leg can take over.
	prepare(l *leg)
	// activate makes a further leg carry the stream.
	activate(l *leg)
	// lost reports a leg that has ended and was dropped.
	lost(l *leg, err error)
}

// run hands both connections to the relay's engine, and returns.
func (x *exchange) run(ctx context.Context) {
	maxMessage := 2 * rtmpwire.MaxCommand
	var idleTimeout time.Duration
	if x.start.publish {
		maxMessage = rtmpwire.MaxMessage
		idleTimeout = x.client.config.IdleTimeout
		x.client.conn.Await(firstMediaTimeout) // awaitMedia has done this for a player
	}
	x.do(func() {
		read := x.readClient
		if p, isPublisher := x.direction.(*publishing); isPublisher {
			p.startMeasuring()
			read = p.read
			if local, isLocal := x.client.conn.Conn.(*localConn); isLocal {
				local.session.Store(p)
				idleTimeout = 0 // its pipe is silent while media flows
			}
		}
		ahead := x.toClient.attach(x.client.config.Engine, x.client.conn, maxMessage, relay.SocketConfig{
			OnRead:      func(data []byte) { x.do(func() { read(data) }) },
			OnDrain:     func() { x.do(func() {}) },
			OnError:     func(end relay.End) { x.do(func() { x.end(x.clientFailure(end)) }) },
			ReadTimeout: idleTimeout, WriteTimeout: x.client.config.WriteTimeout,
		})
		first := &x.first
		first.attach(x.setup)
		first.state = active
		first.fed = x.start.publish
		first.forwardsStatus = true
		x.legs = append(x.firstOnly[:0], first)
		x.client.dropSetupState(&x.start)
		x.setup = nil
		config := failover.Config{Publish: x.start.publish, StallLimit: follow.StallLimit}
		x.follower = follow.Start(x.session, config, x, &legHandle{x, first})
		first.upstream = x.follower.First()
		first.readAhead()
		read(ahead)
	})
	context.AfterFunc(ctx, func() { x.End(context.Cause(ctx)) })
}

// do runs f unless the session has ended, then sends what f has queued.
func (x *exchange) do(f func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	defer panics.Recover(x.abort)
	if !x.toClient.closed {
		f()
	}
	if !x.toClient.closed {
		x.flush()
	}
}

func (x *exchange) readClient(data []byte) {
	if x.toClient.closed {
		return
	}
	err := x.toClient.in.Decode(data, &x.toClient.out, x.receive)
	if err != nil {
		x.end(x.clientError(err))
	}
}

// receive takes one message of the client. An error ends the session.
func (x *exchange) receive(m *rtmpwire.Message) error {
	if x.toClient.closed {
		return net.ErrClosed
	}

	pass, err := x.admit(m)
	if !pass {
		return err
	}
	return x.direction.fromClient(m)
}

// sendStatus queues an origin's message for the client, and notes what it says.
func (x *exchange) sendStatus(m *rtmpwire.Message) {
	x.recordStatus(statusInfo(m))
	x.toClient.out.Queue(m)
}

// relayAnswer passes on what the first origin says, but not how a further one starts.
func (x *exchange) relayAnswer(l *leg, m *rtmpwire.Message) {
	if l == x.legs[0] && (l.forwardsStatus || isReply(rtmpwire.CommandName(m))) {
		x.sendStatus(m)
	}
}

// broadcast sends a client's message to every origin. Between two origins this peer answers it.
func (x *exchange) broadcast(m *rtmpwire.Message) error {
	for _, l := range x.legs {
		if err := l.send(m); err != nil {
			return err
		}
	}
	command, _ := rtmpwire.ParseCommand(m) // anything else has no name
	switch {
	case len(x.legs) > 0:
		first := x.legs[0]
		first.forwardsStatus = first.forwardsStatus || x.stopped || command.Name == "pause"
	case x.stopped:
		x.end(errClientLeft)
	case command.Transaction > 0 && !isReply(command.Name):
		x.sendStatus(command.Result(nil).Message(rtmpwire.CSIDCommand))
	}
	return nil
}

// flush writes to all connections and applies back-pressure. The fastest origin sets the client's
// pace, so a slow copy stalls no other.
func (x *exchange) flush() {
	x.toClient.flush()
	clientKeepsUp := x.toClient.backlog < congestion
	var fed, keepingUp bool
	var slowest *leg
	for _, l := range x.legs {
		l.flush()
		l.setReading(clientKeepsUp && l.isRead() && l.backlog < minBacklog)
		if l.fed || !x.start.publish {
			fed = true
			keepingUp = keepingUp || l.backlog < congestion
		}
		if l.fed && l.backlog == 0 {
			l.upstream.Flowing()
		}
		if l.checkBacklog() {
			slowest = l
		}
	}
	x.toClient.setReading(clientKeepsUp && (keepingUp || !fed))
	if slowest != nil && (keepingUp || !slowest.fed) {
		slowest.fail(x.originFailure(relay.End{Writing: true, Err: os.ErrDeadlineExceeded}))
	}
}

// abort is end after a panic, which may have interrupted end itself. It sends nothing more.
func (x *exchange) abort(reason error) {
	x.toClient.closed = true
	if x.toClient.socket != nil {
		x.toClient.socket.Close()
	}
	for _, l := range x.legs {
		l.drop()
	}
	go x.finishLocked(reason)
}

// End implements [follow.Protocol].
func (x *exchange) End(err error) {
	x.do(func() {
		if p, isPlayer := x.direction.(*playing); isPlayer && errors.Is(err, errOriginEnded) {
			p.sendNotices()
		}
		x.end(err)
	})
}

// end tells the client the reason, closes all connections and ends the session.
//
//nolint:contextcheck // the session has its own context
func (x *exchange) end(err error) {
	if x.toClient.closed {
		return
	}
	x.toClient.closed = true
	x.follower.Stop()
	err = cause(x.session.Context(), err)
	var closing sync.WaitGroup
	for _, l := range x.legs {
		closing.Go(l.retire())
	}
	if isUnreachable(err) {
		x.toClient.socket.Close()
	} else {
		if status := x.lastStatus(err); status != nil {
			x.toClient.out.Queue(status)
		}
		x.toClient.flush()
		closing.Go(func() { x.toClient.hangUp(x.client.config.WriteTimeout, lingerTimeout) })
	}
	go func() {
		closing.Wait()
		x.finishLocked(err)
	}()
}

// finishLocked takes the lock and ends the session.
func (x *exchange) finishLocked(err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.follower != nil {
		x.follower.Stop()
	}
	x.finish(err)
}
