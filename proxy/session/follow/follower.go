// Package follow keeps a session on its stream when that changes origins. A [Follower] runs the
// state machine of package failover: it brings it events from the router, the clock and a
// [Protocol], and carries out its actions. At rest it has no goroutine and no timer.
package follow

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/session/failover"
)

// StallLimit is how long a client waits for an origin that stalls, if there is no other.
const StallLimit = time.Minute

// Protocol is what a protocol supplies for a session. The follower holds no lock when it calls a
// method of this interface or of [Conn].
type Protocol interface {
	// Open repeats the client's request at an origin, on a goroutine of its own. The connection
	// reports to u, and carries no media before Prepare or Switch. ctx ends when it is closed.
	Open(ctx context.Context, origin lb.Origin, u Upstream) (Conn, error)
	// End ends the session, because it cannot go on at any origin.
	End(err error)
}

// Conn is a protocol's connection to one origin. Its methods run one at a time for a session. They
// must not block, and may come after the connection or the session has ended.
type Conn interface {
	// Prepare starts the work that leads to [Upstream.Ready]; see [failover.Prepare].
	Prepare()
	// Switch makes the connection carry the stream; see [failover.Switch].
	Switch()
	Close()
}

// Waiter is a [Protocol] whose player may stay at an origin that has no publisher.
type Waiter interface {
	// KeepWaiting is called when the publisher has not come back. false ends the session.
	KeepWaiting() bool
}

// Follower changes the origins of one session. It is safe for concurrent use.
type Follower struct {
	watchesMedia atomic.Bool // see [failover.Machine.WatchesMedia]
	session      proxy.Session
	protocol     Protocol

	mu      sync.Mutex
	queue   []func() // guarded by mu
	running bool     // guarded by mu; a goroutine works on the queue

	// Only that goroutine uses what follows.
	machine   *failover.Machine
	conns     []*connection
	timer     *time.Timer
	stopAwait func()
	settled   []chan<- error // see Settle
	stopped   bool
	reason    error // why it has stopped
}

// connection is an upstream of the machine.
type connection struct {
	id         failover.ID
	conn       Conn               // nil while it opens
	cancel     context.CancelFunc // nil for the first
	endOverlap context.CancelFunc // the same; see connect
}

// Start follows a session whose connection first carries the stream at the session's origin. The
// session needs [proxy.Request.Movable]. The caller must Stop the follower when the session ends.
func Start(session proxy.Session, config failover.Config, protocol Protocol, first Conn) *Follower {
	f := &Follower{
		session: session, protocol: protocol,
		machine: failover.New(config, session.Origin()),
		conns:   []*connection{{id: failover.First, conn: first}},
	}
	session.Watch(f.review)
	return f
}

// First returns the upstream that the first connection reports to.
func (f *Follower) First() Upstream { return Upstream{f, failover.First} }

// Stop closes all connections, soon. It does not block.
func (f *Follower) Stop() { f.post(func() { f.stop(context.Canceled) }) }

// Settle reads the targets, and waits until the session has followed them. An error means that the
// session has ended.
func (f *Follower) Settle() error {
	result := make(chan error, 1)
	f.post(func() { f.settled = append(f.settled, result) })
	return <-result
}

// review makes the machine read the targets and the clock, as it does after every step.
func (f *Follower) review() { f.post(func() {}) }

// send gives the machine an event.
func (f *Follower) send(event failover.Event) { f.post(func() { f.handle(event) }) }

// post queues a step. It does not block, so a protocol may call it under any lock.
//
//nolint:contextcheck // the steps use the session's context, not the caller's
func (f *Follower) post(step func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.queue = append(f.queue, step)
	if !f.running {
		f.running = true
		go f.run()
	}
}

func (f *Follower) run() {
	for {
		f.mu.Lock()
		steps := f.queue
		f.queue = nil
		f.running = len(steps) > 0
		f.mu.Unlock()
		if len(steps) == 0 {
			return
		}
		for _, step := range steps {
			f.runStep(step)
		}
		f.runStep(f.catchUp)
		f.answerSettle()
	}
}

// runStep ends the session if a step panics, since the machine may be half changed.
func (f *Follower) runStep(step func()) {
	defer panics.Recover(func(reason error) {
		f.session.End(reason)
		f.post(func() { f.end(reason) })
	})
	step()
}

// catchUp reviews the targets until nothing is left to do, and sets the timer.
func (f *Follower) catchUp() {
	for busy := true; busy && !f.stopped && f.session.Context().Err() == nil; {
		busy = f.handle(failover.Review{Targets: f.session.Targets()})
	}
	if f.timer != nil {
		f.timer.Stop()
		f.timer = nil
	}
	if deadline := f.machine.Deadline(); !deadline.IsZero() && !f.stopped {
		f.timer = time.AfterFunc(time.Until(deadline), f.review)
	}
}

func (f *Follower) answerSettle() {
	err := f.reason
	if err == nil {
		err = context.Cause(f.session.Context())
	}
	if err == nil && !f.machine.Settled() {
		return
	}
	for _, result := range f.settled {
		result <- err
	}
	f.settled = nil
}

// handle gives the machine an event, and reports whether that has caused any action.
//
//nolint:contextcheck // as for post
func (f *Follower) handle(event failover.Event) (acted bool) {
	if f.stopped {
		return false
	}

	fallback := f.machine.Fallback()
	actions := f.machine.Handle(time.Now(), event)
	f.watchesMedia.Store(f.machine.WatchesMedia()) // before Switch lets media flow

	if holder, ok := f.session.(seatHolder); ok && f.machine.Fallback() != fallback {
		holder.SetFallback(f.machine.Fallback())
	}

	for _, action := range actions {
		f.act(action)
	}
	return len(actions) > 0
}

func (f *Follower) end(err error) {
	if !f.stopped {
		defer f.protocol.End(err)
		f.stop(err)
	}
}

func (f *Follower) stop(reason error) {
	if f.stopped {
		return
	}
	f.stopped = true
	f.reason = reason
	f.watchesMedia.Store(false)
	f.endAwait()
	for len(f.conns) > 0 {
		f.close(f.conns[0].id)
	}
}
