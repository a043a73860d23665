package edge

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// RoleOf returns the role of a player's origin, and the origin to change over to, if there is one.
func RoleOf(session proxy.Session) (role proxy.Role, next *lb.Origin) {
	origin := session.Origin().ID
	targets := session.Targets()
	if origin != session.Origin().ID { // a dial has failed over meanwhile
		return RoleOf(session)
	}
	if i := slices.IndexFunc(targets, func(t proxy.Target) bool { return t.Role == proxy.Joining }); i >= 0 {
		next = &targets[i].Origin
	}
	return targets.Role(origin), next
}

// At returns a view of a session that connects to one origin, without failover.
func At(session proxy.Session, origin lb.Origin) proxy.Session { return &pinned{session, origin} }

type pinned struct {
	proxy.Session
	origin lb.Origin
}

func (p *pinned) Origin() lb.Origin { return p.origin }

func (p *pinned) Dial(ctx context.Context) (net.Conn, error) { return p.DialOrigin(ctx, p.origin) }

func (*pinned) Unreachable(_ context.Context, cause error) error { return cause }

const (
	// RetryDelay is the time between two requests for a stream that an origin does not have yet.
	RetryDelay = 100 * time.Millisecond
	// maxRefusals is how often the next origin may refuse. SRS does while it clears away a stream
	// that has ended.
	maxRefusals = 4
)

// Outage paces a player's requests from the end of an upstream until media flows again.
type Outage struct {
	session         proxy.Session
	expired         func()
	tries, refusals int

	await sync.Once
	stop  func()
}

// NewOutage starts an outage, which the caller must end. expired is called on another goroutine if
// the stream does not come back.
func NewOutage(session proxy.Session, expired func()) *Outage {
	return &Outage{session: session, expired: expired, stop: func() {}}
}

// Retry returns nil when the player should ask the session's origin again. cause ended the last
// upstream or request: io.EOF if the origin announced the end of the stream. The errors are those of
// [proxy.Follower.Recover].
func (o *Outage) Retry(ctx context.Context, cause error) error {
	o.tries++
	from := o.session.Origin()
	if err := o.findOrigin(ctx, from, cause); err != nil {
		return err
	}
	o.await.Do(func() { o.stop = o.session.AwaitPublisher(o.expired) })
	if o.tries == 1 && o.session.Origin().ID != from.ID {
		return nil
	}
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(RetryDelay):
		return nil
	}
}

func (o *Outage) findOrigin(ctx context.Context, from lb.Origin, cause error) error {
	if role, _ := RoleOf(o.session); role == proxy.Live && (errors.Is(cause, io.EOF) || errors.Is(cause, lb.ErrNotFound)) {
		return nil // the origin works, and only the publisher is missing
	}
	err := o.session.Recover(ctx, from, cause)
	if o.tries > 1 && errors.Is(err, cause) {
		o.refusals++
		if o.refusals < maxRefusals {
			return nil
		}
	}
	return err
}

// End stops the wait for the stream. It may run concurrently with Retry.
func (o *Outage) End() {
	o.await.Do(func() {})
	o.stop()
}
