package netloop

import (
	"cmp"
	"runtime"
	"slices"
	"sync"
	"time"
)

// Group starts loops as the load needs them. A loop stops when its last user is gone. S is the
// state that the handlers of one loop share, such as a read buffer.
type Group[S any] struct {
	NewState   func() S
	Size       func(users int) int // how many loops that many users need
	Tick       time.Duration       // least time between two turns, so that events batch up
	ParkAfter  time.Duration       // idle time before a loop frees its processor; default 5 ms
	SweepEvery time.Duration       // period of [Handler.Sweep]; 0: never
	// Move moves a handler off an overloaded loop and reports whether it did. Its reference
	// moves along. The group is locked, so handlers must call Release outside their own locks.
	// nil: handlers stay.
	Move func(h Handler, to *Loop[S]) bool

	mu    sync.Mutex
	loops []*Loop[S] // guarded by mu
}

// Acquire returns the least loaded loop, which runs at least until [Loop.Release].
func (g *Group[S]) Acquire() (*Loop[S], error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	users := 0
	for _, l := range g.loops {
		users += l.users
	}
	return g.acquire(g.Size(users))
}

// acquire starts a loop if there are fewer than size. That loop gets the user, since only a release can
// make it stop. The caller holds mu.
func (g *Group[S]) acquire(size int) (*Loop[S], error) {
	if len(g.loops) < size {
		p, err := newPoller(cmp.Or(g.ParkAfter, 5*time.Millisecond))
		if err != nil {
			return nil, err
		}
		l := &Loop[S]{State: g.NewState(), group: g, poller: p, users: 1}
		g.loops = append(g.loops, l)
		go l.run()
		return l, nil
	}
	l := slices.MinFunc(g.loops, func(a, b *Loop[S]) int { return cmp.Compare(a.users, b.users) })
	l.users++
	return l, nil
}

// Release undoes [Group.Acquire]. An unused loop stops at its next sweep, or at once if it has none.
func (l *Loop[S]) Release() {
	l.group.mu.Lock()
	defer l.group.mu.Unlock()
	l.users--
	if l.users == 0 && l.group.SweepEvery == 0 {
		l.Post(l.stopIfUnused)
	}
}

func (l *Loop[S]) stopIfUnused() {
	g := l.group
	g.mu.Lock()
	defer g.mu.Unlock()
	if l.users == 0 {
		g.loops = slices.DeleteFunc(g.loops, func(other *Loop[S]) bool { return other == l })
		l.stopped = true
	}
}

// rebalance evens out the load with another loop, which is a new one while there are spare
// processors. It must run on l.
func (l *Loop[S]) rebalance() {
	g := l.group
	g.mu.Lock()
	defer g.mu.Unlock()
	if l.users < 2 {
		return
	}
	to, err := g.acquire(runtime.NumCPU())
	if err != nil {
		return // the next sweep retries
	}
	to.users-- // the lock keeps it running
	for _, h := range l.snapshot() {
		if l.users > to.users+1 && g.Move(h, to) {
			l.users--
			to.users++
		}
	}
}
