package follow

import (
	"context"
	"errors"
	"slices"

	"srsx/lb"
	"srsx/proxy/panics"
	"srsx/proxy/session/failover"
	"srsx/proxy/transport/freeze"
)

// act carries out one action. What may block runs on a goroutine of its own.
func (f *Follower) act(action failover.Action) {
	switch a := action.(type) {
	case failover.Open:
		f.open(a)
	case failover.Prepare:
		f.connection(a.ID).conn.Prepare()
	case failover.Switch:
		f.connection(a.ID).conn.Switch()
		f.connection(a.ID).endOverlap()
	case failover.Close:
		f.close(a.ID)
	case failover.Recover:
		go f.recover(a)
	case failover.Joined:
		f.session.Joined(a.Origin, a.Err)
	case failover.Left:
		f.session.Left(a.Origin)
	case failover.Await:
		f.stopAwait = f.session.AwaitPublisher(func() { f.send(failover.Expired(a)) })
	case failover.StopAwait:
		f.endAwait()
	case failover.Idle:
		if waiter, ok := f.protocol.(Waiter); !ok || !waiter.KeepWaiting() {
			f.end(a.Err)
		}
	case failover.End:
		f.end(a.Err)
	}
}

// connection returns nil for an upstream that is closed.
func (f *Follower) connection(id failover.ID) *connection {
	if i := slices.IndexFunc(f.conns, func(c *connection) bool { return c.id == id }); i >= 0 {
		return f.conns[i]
	}
	return nil
}

func (f *Follower) open(a failover.Open) {
	ctx, cancel := context.WithCancel(f.session.Context())
	overlap, endOverlap := context.WithCancel(ctx)
	f.conns = append(f.conns, &connection{id: a.ID, cancel: cancel, endOverlap: endOverlap})
	go func() {
		defer panics.Recover(f.abort)
		conn, err := f.connect(ctx, overlap, a)
		if err != nil {
			f.send(failover.Ended{ID: a.ID, Err: err})
			return
		}

		freeze.Await() // media may have come with the origin's answer
		f.post(func() { f.opened(a.ID, conn) })
	}()
}

// seatHolder is a session that counts its connections towards the limits of origins.
type seatHolder interface {
	// BorrowSeat takes a further seat until ctx ends, or returns [lb.ErrNoRoom].
	BorrowSeat(ctx context.Context, origin lb.Origin) error
	// SetFallback names the origin to which a stalled connection stays open, or "".
	SetFallback(id lb.OriginID)
}

// connect opens an upstream. overlap ends when that is closed, or carries the stream.
func (f *Follower) connect(ctx, overlap context.Context, a failover.Open) (Conn, error) {
	if holder, ok := f.session.(seatHolder); ok && a.IsSecond {
		err := holder.BorrowSeat(overlap, a.Origin)
		if err != nil {
			return nil, err
		}
	}

	err := f.session.ConfirmShow(ctx)
	if err != nil {
		return nil, err
	}

	return f.protocol.Open(ctx, a.Origin, Upstream{f, a.ID})
}

func (f *Follower) opened(id failover.ID, conn Conn) {
	c := f.connection(id)
	if c == nil {
		conn.Close()
		return
	}
	c.conn = conn
	f.handle(failover.Opened{ID: id})
}

func (f *Follower) close(id failover.ID) {
	c := f.connection(id)
	f.conns = slices.DeleteFunc(f.conns, func(other *connection) bool { return other == c })
	if c.cancel != nil { // first, so that the protocol starts nothing more for it
		c.cancel()
	}
	if c.conn != nil {
		c.conn.Close()
	}
}

// causeError makes a cause comparable, since the router returns it for a dismissal.
type causeError struct{ error }

func (e *causeError) Unwrap() error { return e.error }

func (f *Follower) recover(a failover.Recover) {
	defer panics.Recover(f.abort)
	cause := &causeError{a.Cause}
	err := f.session.Recover(f.session.Context(), a.From, cause)
	f.send(failover.Recovered{ID: a.ID, Origin: f.session.Origin(), Err: err, Dismissed: errors.Is(err, cause)})
}

// abort ends the session after a panic.
func (f *Follower) abort(reason error) { f.post(func() { f.end(reason) }) }

func (f *Follower) endAwait() {
	if f.stopAwait != nil {
		f.stopAwait()
		f.stopAwait = nil
	}
}
