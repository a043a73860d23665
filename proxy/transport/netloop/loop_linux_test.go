package netloop

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

func newGroup(sweepEvery time.Duration) *Group[int] {
	return &Group[int]{NewState: func() int { return 0 }, Size: func(int) int { return 1 }, SweepEvery: sweepEvery}
}

func acquire(t *testing.T, g *Group[int]) *Loop[int] {
	t.Helper()
	l, err := g.Acquire()
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// loads returns the number of users of each loop.
func loads(g *Group[int]) (users []int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, l := range g.loops {
		users = append(users, l.users)
	}
	return users
}

type countingHandler struct{ ready, swept atomic.Int64 }

func (h *countingHandler) Ready(uint32, time.Time) { h.ready.Add(1) }

func (h *countingHandler) Sweep(time.Time) { h.swept.Add(1) }

func (*countingHandler) Abort(error) {}

func TestLoopsStartAndStopWithTheLoad(t *testing.T) {
	for _, sweepEvery := range []time.Duration{0, time.Millisecond} {
		baseline := proxytest.Measure(t)
		g := newGroup(sweepEvery)
		g.Size = func(users int) int { return 1 + users/2 }
		var acquired []*Loop[int]
		for range 5 {
			acquired = append(acquired, acquire(t, g))
		}
		if got := loads(g); !slices.Equal(got, []int{2, 2, 1}) {
			t.Errorf("loads = %v; want [2 2 1]", got)
		}
		for _, l := range acquired {
			l.Release()
		}
		baseline.Require(t)
	}
}

func TestLoopThatStartsBesideAnUnusedOneStopsToo(t *testing.T) {
	baseline := proxytest.Measure(t)
	g := newGroup(0)
	g.Size = func(int) int { return 2 }
	first := acquire(t, g)
	resume := make(chan struct{})
	first.Post(func() { <-resume })
	first.Release()
	second := acquire(t, g)
	close(resume)
	second.Release()
	baseline.Require(t)
}

func TestAcquireNeverReturnsAStoppedLoop(t *testing.T) {
	g := newGroup(0)
	for range 500 {
		l := acquire(t, g)
		ran := make(chan struct{})
		l.Post(func() { l.Post(func() { close(ran) }) })
		receive(t, ran)
		l.Release()
	}
}

// unusedFD is above the descriptors that the tests open.
const unusedFD = 5000

func TestHandlerIsCalledUntilUnregistered(t *testing.T) {
	l := acquire(t, newGroup(time.Millisecond))
	h := &countingHandler{}
	witness := &countingHandler{}
	defer l.Release()
	fd, err := unix.Eventfd(1, unix.EFD_CLOEXEC) // always readable
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Close(fd) }()
	l.Register(int32(fd), h)
	err = l.Watch(int32(fd), 0, unix.EPOLLIN)
	if err != nil {
		t.Fatal(err)
	}
	waittest.Eventually(t, "an event and a sweep", func() bool { return h.ready.Load() > 0 && h.swept.Load() > 0 })

	calls := make(chan int64)
	l.Unregister(int32(fd))
	l.Post(func() { calls <- h.ready.Load() + h.swept.Load() })
	before := receive(t, calls)
	l.Register(unusedFD, witness)
	waittest.Eventually(t, "two more sweeps", func() bool { return witness.swept.Load() > 1 })
	if late := h.ready.Load() + h.swept.Load() - before; late > 0 {
		t.Errorf("%d calls after Unregister; want none", late)
	}
}

func TestOverloadedLoopShedsHalfItsUsers(t *testing.T) {
	const users = 8
	g := newGroup(time.Millisecond)
	targets := make(chan *Loop[int], users)
	g.Move = func(_ Handler, to *Loop[int]) bool { targets <- to; return true }
	var l *Loop[int]
	for i := range int32(users) {
		l = acquire(t, g)
		l.Register(unusedFD+i, &countingHandler{})
	}
	g.Size = func(int) int { return 2 } // also on a machine with one processor
	defer acquire(t, g).Release()
	var work func()
	work = func() {
		if len(targets) == 0 {
			l.Post(work)
			time.Sleep(5 * time.Millisecond)
		}
	}
	l.Post(work)
	waittest.Eventually(t, "users moved", func() bool { return loads(g)[0] < users })

	done := make(chan struct{})
	l.Post(func() {
		defer close(done)
		if got := loads(g); got[0] != users-len(targets) || got[0] > users/2+1 {
			t.Errorf("loads = %v after %d moves; want about half of %d moved", got, len(targets), users)
		}
		for range users - len(targets) {
			l.Release()
		}
		for range len(targets) {
			(<-targets).Release()
		}
	})
	receive(t, done)
}
