package rtmp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/rtmp/wire"
)

// leg is a bridge's connection to one origin.
type leg struct {
	*link // nil while it connects

	origin    lb.Origin
	ids       *translator
	cancel    func() // stops connecting
	redirects int    // followed so far

	joining bool // the router awaits Session.Joined, and the session goes on without this leg
	started bool // media flows
	audible bool // its start is over, so its statuses are for the client
	waiting bool // it is not read until the player changes over to it

	openedAt, leavingAt time.Time
}

// send queues a client's message, unless the leg is still connecting.
func (l *leg) send(m *wire.Message) error {
	if l.link == nil {
		return nil
	}
	translated := *m
	err := l.ids.toOrigin(&translated)
	if err == nil {
		l.out.Queue(&translated)
	}
	return err
}

func (b *bridge) legTo(origin lb.OriginID) *leg {
	for _, l := range b.legs {
		if l.origin.ID == origin {
			return l
		}
	}
	return nil
}

// after runs f later, if the leg is still in use.
func (b *bridge) after(wait time.Duration, l *leg, f func()) {
	time.AfterFunc(wait, func() {
		b.do(func() {
			if slices.Contains(b.legs, l) {
				f()
			}
		})
	})
}

// reconcile makes the legs match the session's targets.
func (b *bridge) reconcile() {
	targets := b.session.Targets()
	for _, l := range b.legs {
		switch role := targets.Role(l.origin.ID); {
		case role == proxy.Gone:
			b.lose(l, proxy.ErrOriginLost)
		case role != proxy.Leaving:
			l.leavingAt = time.Time{}
		case l.leavingAt.IsZero():
			l.leavingAt = time.Now()
			b.direction.leaving(l)
		}
	}
	if b.recovering > 0 || len(b.legs) == 0 || b.refusal != "" {
		return
	}
	for _, t := range targets {
		wanted := t.Role == proxy.Joining || (t.Role == proxy.Live && b.start.publish)
		switch {
		case !wanted || b.legTo(t.Origin.ID) != nil:
		case b.stopped:
			b.session.Joined(t.Origin, errClientLeft)
		default:
			b.open(&leg{origin: t.Origin, joining: true}, nil)
		}
	}
}

// open connects a leg in the background: to its origin, or to where a redirect points.
func (b *bridge) open(l *leg, redirect error) {
	c, s, err := b.script.restore(*b.client, b.start)
	if err != nil {
		b.end(err)
		return
	}
	ctx, cancel := context.WithCancel(b.session.Context())
	b.legs = append(b.legs, l)
	l.cancel = cancel
	c.redirects = l.redirects
	restart := b.script.restart
	go func() {
		defer cancel()
		defer panics.Recover(b.session.End)
		up, err := c.reconnect(ctx, b.session, l.origin, s, redirect)
		b.do(func() { //nolint:contextcheck // the session has its own context
			if err == nil && (b.stopped || b.script.restart != restart) { // the origin has missed that
				err = proxy.ErrOriginLost
			}
			l.redirects = c.redirects
			if err != nil {
				b.lose(l, err)
			} else if up.stop() { // false: the leg was dropped
				l.ids = new(newTranslator(c, up, s))
				l.openedAt = time.Now()
				b.attach(l, linkOf(up.conn))
				up = nil
				b.direction.opened(l)
				b.read(l, nil)
			}
		})
		if up != nil {
			_ = up.Close()
		}
	}()
}

// reconnect repeats the client's commands at an origin. For a publisher it waits for the answer.
// The caller must close a connection that comes with an error.
func (c *client) reconnect(ctx context.Context, session proxy.Session, origin lb.Origin, s start, redirect error) (*upstream, error) {
	var up *upstream
	err := redirect
	if err == nil {
		var conn net.Conn
		conn, err = session.DialOrigin(ctx, origin)
		if err != nil {
			return nil, err
		}
		up, err = c.setUpOrigin(ctx, conn, origin, s)
	}
	if isRedirect(err) {
		up, err = c.followRedirects(ctx, err, s)
	}
	switch {
	case errors.As(err, new(handshakeError)):
		return nil, fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
	case err != nil || !s.publish:
		return up, err
	default:
		return up, up.awaitPublish(c.config.StepTimeout)
	}
}

// awaitPublish waits for the origin's answer to publish.
func (u *upstream) awaitPublish(timeout time.Duration) error {
	defer panics.Unwind(u.abort)
	for u.setTimeout(timeout); ; {
		m, err := u.conn.ReadMessage()
		if isGone(err) {
			return errOriginClosed
		} else if err != nil {
			return fmt.Errorf("publish at origin: %w", err)
		}
		switch command, _ := wire.ParseCommand(m); { // anything else has no name
		case isReply(command.Name) && u.unanswered.remove(command.Transaction):
		case command.Info(0).Text("level") == "error":
			return refusedError{"publish", command.Info(0)}
		case command.Name == "onStatus", isReply(command.Name):
			return nil
		}
	}
}

// remove takes a leg out of use. Loops over the legs are not disturbed.
func (b *bridge) remove(l *leg) {
	b.legs = slices.DeleteFunc(slices.Clone(b.legs), func(other *leg) bool { return other == l })
	l.cancel()
	if l.link != nil {
		l.closed = true
	}
}

// drop removes a leg and closes it at once.
func (b *bridge) drop(l *leg) {
	b.remove(l)
	if l.link != nil {
		l.socket.Close()
	}
}

// retire removes a leg. The result closes it after its backlog, and blocks.
func (b *bridge) retire(l *leg) (hangUp func()) {
	b.remove(l)
	if l.link == nil {
		return func() {}
	}
	if !b.near.passesTo(l.link) {
		l.flush()
	}
	return func() { l.hangUp(lingerTimeout, halfCloseTimeout) }
}

// lose handles a leg that has ended or failed to start.
func (b *bridge) lose(l *leg, err error) {
	if !slices.Contains(b.legs, l) {
		return
	}
	b.drop(l)
	switch {
	case isRedirect(err):
		b.open(&leg{origin: l.origin, joining: l.joining, redirects: l.redirects}, err)
	case b.refusal != "", b.stopped && !l.joining:
		b.end(err)
	default:
		b.direction.lost(l, err)
	}
}

// failOver asks the router in the background where the session goes on without an origin, after
// a delay.
func (b *bridge) failOver(from lb.Origin, reason error, delay time.Duration) {
	b.recovering++
	time.AfterFunc(delay, func() {
		defer panics.Recover(b.session.End)
		err := b.session.Recover(b.session.Context(), from, reason)
		b.do(func() {
			b.recovering--
			switch err {
			case nil:
				b.resume()
			case reason: //nolint:errorlint // Recover returns this very value
				b.direction.dismissed(err)
			default:
				b.end(fmt.Errorf("%w: %w", reason, err))
			}
		})
	})
}

// resume goes on at the session's origin.
func (b *bridge) resume() {
	if origin := b.session.Origin(); b.legTo(origin.ID) == nil {
		b.open(&leg{origin: origin}, nil)
	}
	b.reconcile()
}
