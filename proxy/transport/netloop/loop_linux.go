package netloop

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"srsx/proxy/panics"
)

// Handler serves one descriptor. Its methods run on the loop with no lock held, and must not
// block. A call may still arrive just after [Loop.Unregister], and events may be spurious.
type Handler interface {
	Ready(events uint32, now time.Time) // handles epoll events
	Sweep(now time.Time)                // checks deadlines
	Abort(reason error)                 // ends the handler's session after a panic in Ready or Sweep
}

// Loop is one goroutine with an epoll set. Its methods are safe for concurrent use.
type Loop[S any] struct {
	State S

	group  *Group[S]
	poller *poller
	users  int // guarded by group.mu

	// Used by the loop's goroutine only.
	skipTick, stopped bool
	scratch           []Handler

	mu       sync.Mutex // guards what follows
	handlers []Handler  // by descriptor; a map costs a cache miss for each event
	posted   []func()
}

// Register sets the handler of a descriptor. [Loop.Watch] selects its events.
func (l *Loop[S]) Register(fd int32, h Handler) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.handlers = append(l.handlers, make([]Handler, max(0, int(fd)+1-len(l.handlers)))...)
	l.handlers[fd] = h
}

// Unregister removes a descriptor. Call it before closing, since the number will be reused.
func (l *Loop[S]) Unregister(fd int32) {
	_ = control(l.poller.epoll, unix.EPOLL_CTL_DEL, int(fd), 0) // fails if it was not watched
	l.mu.Lock()
	defer l.mu.Unlock()
	if uint(fd) < uint(len(l.handlers)) {
		l.handlers[fd] = nil
	}
}

// Watch changes the epoll events of a descriptor from old to events.
func (l *Loop[S]) Watch(fd int32, old, events uint32) error {
	op := unix.EPOLL_CTL_MOD
	switch {
	case events == old:
		return nil
	case old == 0:
		op = unix.EPOLL_CTL_ADD
	case events == 0: // epoll reports a reset even with an empty mask
		op = unix.EPOLL_CTL_DEL
	}
	return control(l.poller.epoll, op, int(fd), events)
}

// Post runs f on the loop, after the events of a turn.
func (l *Loop[S]) Post(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.posted = append(l.posted, f)
	if len(l.posted) == 1 {
		l.poller.wake()
	}
}

// SkipTick starts the next turn without a pause. Only [Handler.Ready] may call it.
func (l *Loop[S]) SkipTick() { l.skipTick = true }

func (l *Loop[S]) run() {
	const overload = 0.8 // share of the time spent working
	defer l.poller.close()
	var pause, worked time.Duration
	for g, swept := l.group, time.Now(); !l.stopped; {
		events := l.poller.wait(pause, g.SweepEvery)
		now := l.poller.woke
		l.turn(events, now)

		if elapsed := now.Sub(swept); g.SweepEvery > 0 && elapsed >= g.SweepEvery {
			if g.Move != nil && float64(worked) > overload*float64(elapsed) {
				l.rebalance()
			}
			l.sweep(now)
			swept = now
			worked = 0
		}

		took := time.Since(now)
		worked += took
		pause = max(0, g.Tick-took)
		if l.skipTick {
			pause = 0
			l.skipTick = false
		}
	}
}

func (l *Loop[S]) turn(events []unix.EpollEvent, now time.Time) {
	for _, event := range events {
		var h Handler
		l.mu.Lock()
		if uint(event.Fd) < uint(len(l.handlers)) {
			h = l.handlers[event.Fd]
		}
		l.mu.Unlock()
		if h != nil { // nil: a wake-up, or the descriptor was just removed
			callReady(h, event.Events, now)
		}
	}
	l.mu.Lock()
	posted := l.posted
	l.posted = nil
	l.mu.Unlock()
	for _, f := range posted {
		callPosted(f)
	}
}

func callReady(h Handler, events uint32, now time.Time) {
	defer panics.Recover(h.Abort)
	h.Ready(events, now)
}

func callSweep(h Handler, now time.Time) {
	defer panics.Recover(h.Abort)
	h.Sweep(now)
}

func callPosted(f func()) {
	defer panics.Recover(nil)
	f()
}

func (l *Loop[S]) sweep(now time.Time) {
	for _, h := range l.snapshot() {
		callSweep(h, now)
	}
	clear(l.scratch) // let ended handlers be collected
	l.stopIfUnused()
}

// snapshot lists the handlers, so that they can be called without the lock.
func (l *Loop[S]) snapshot() []Handler {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.scratch = l.scratch[:0]
	for _, h := range l.handlers {
		if h != nil {
			l.scratch = append(l.scratch, h)
		}
	}
	return l.scratch
}
