package rtmp

import (
	"context"
	"errors"
	"fmt"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/rtmpwire"
)

// attempt repeats a client's commands at a further origin.
type attempt struct {
	permit   *proxy.Permit
	ctx      context.Context //nolint:containedctx // bounds a later redirect too
	origin   lb.Origin
	upstream follow.Upstream
	client   *client // a copy, without a connection
	start    start
	restart  *rtmpwire.Message // see [script]
	openedAt time.Time
	legHandle
}

// Open implements [follow.Protocol].
func (x *exchange) Open(ctx context.Context, origin lb.Origin, u follow.Upstream) (follow.Conn, error) {
	a := &attempt{permit: x.session.Permit(), ctx: ctx, origin: origin, upstream: u, x: x}
	err := errClientLeft
	x.do(func() {
		if !x.stopped && x.refusal == "" {
			a.restart = x.script.restart
			a.client, a.start, err = x.script.restore(*x.client, x.start)
		}
	})
	if err != nil {
		return nil, err
	}
	conn, err := a.connect(x.session) //nolint:contextcheck // the attempt has its own
	err = x.adopt(a, conn, err)
	if err != nil {
		return nil, err
	}
	return &a.legHandle, nil
}

// connect repeats the commands. For a publisher it waits for the answer. The caller must close a
// connection that comes with an error.
func (a *attempt) connect(session proxy.Session) (*originConn, error) {
	tcp, err := session.DialOrigin(a.client.withProxyHeader(a.ctx), a.origin)
	if err != nil {
		return nil, err
	}
	conn, err := a.client.setUpOrigin(a.ctx, tcp, a.origin, a.start)
	if isRedirect(err) {
		conn, err = a.client.followRedirects(a.ctx, a.permit, err, a.start)
	}
	switch {
	case errors.As(err, new(handshakeError)):
		return nil, fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
	case err != nil || !a.start.publish:
		return conn, err
	default:
		return conn, conn.awaitPublish(a.client.config.StepTimeout)
	}
}

// awaitPublish waits for the origin's answer to publish.
func (u *originConn) awaitPublish(timeout time.Duration) error {
	defer panics.Unwind(u.abort)
	u.setTimeout(timeout)
	for {
		m, err := u.conn.ReadMessage()
		if isGone(err) {
			return fmt.Errorf("%w: %w", errOriginClosed, proxy.ErrRefused) // how SRS refuses
		}
		if err != nil {
			return fmt.Errorf("publish at origin: %w", err)
		}
		command, _ := rtmpwire.ParseCommand(m) // anything else has no name
		switch {
		case isReply(command.Name) && u.unanswered.remove(command.Transaction):
		case command.Info(0).Text("level") == "error":
			return refusedError{"publish", command.Info(0)}
		case command.Name == "onStatus", isReply(command.Name):
			return nil
		}
	}
}

// adopt makes the result of an attempt its leg, or else closes the connection.
func (x *exchange) adopt(a *attempt, conn *originConn, err error) error {
	adopted := false
	x.do(func() {
		missedCommand := x.stopped || x.script.restart != a.restart
		if err != nil || missedCommand || !conn.stop() {
			return
		}
		adopted = true
		a.openedAt = time.Now()
		l := &leg{x: x, upstream: a.upstream, ids: newTranslator(a.client, conn, a.start), attempt: a}
		l.attach(conn)
		x.legs = append(x.legs, l)
		x.direction.opened(l)
		redirected := a.leg
		a.leg = l
		switch {
		case redirected == nil:
		case redirected.state == active:
			l.activate()
		default:
			l.prepare()
		}
	})
	if adopted {
		return nil
	}
	if conn != nil {
		_ = conn.Close()
	}
	if err == nil {
		return proxy.ErrOriginLost
	}
	return err
}

// redirect replaces a leg by one to where its origin points. SRS does that after it has accepted play.
func (x *exchange) redirect(l *leg, status error) {
	a := l.attempt
	go func() {
		defer panics.Recover(x.End)
		conn, err := a.client.followRedirects(a.ctx, a.permit, status, a.start)
		err = x.adopt(a, conn, err)
		if err != nil {
			a.upstream.Ended(err)
		}
	}()
}
