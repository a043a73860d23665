package netloop

import (
	"errors"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"srsx/proxy/panics"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

type panickingHandler struct {
	loop    *Loop[int]
	fd      int32
	aborted chan error
}

func (*panickingHandler) Ready(uint32, time.Time) { panic("test") }

func (*panickingHandler) Sweep(time.Time) { panic("test") }

func (h *panickingHandler) Abort(reason error) {
	h.loop.Unregister(h.fd)
	h.aborted <- reason
}

// writableFD returns a descriptor that always has the event EPOLLOUT.
func writableFD(t *testing.T) int32 {
	t.Helper()
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Close(fd) })
	return int32(fd)
}

func TestPanicAbortsOneHandler(t *testing.T) {
	for method, test := range map[string]struct {
		events     uint32
		sweepEvery time.Duration
	}{"Ready": {events: unix.EPOLLOUT}, "Sweep": {sweepEvery: time.Millisecond}} {
		t.Run(method, func(t *testing.T) {
			recorded := proxytest.ExpectPanics(t)
			l := acquire(t, newGroup(test.sweepEvery))
			defer l.Release()
			victim := &panickingHandler{loop: l, fd: writableFD(t), aborted: make(chan error, 1)}
			l.Register(victim.fd, victim)
			_ = l.Watch(victim.fd, 0, test.events)
			if err := receive(t, victim.aborted); !errors.Is(err, panics.ErrPanic) {
				t.Errorf("aborted with %v; want ErrPanic", err)
			}
			recorded.RequireOne(t, "panickingHandler)."+method)

			neighbour := &countingHandler{}
			fd := writableFD(t)
			l.Register(fd, neighbour)
			defer l.Unregister(fd)
			_ = l.Watch(fd, 0, unix.EPOLLOUT)
			waittest.Eventually(t, "the loop goes on", func() bool { return neighbour.ready.Load() > 0 })
		})
	}
}

func TestPanicSkipsOnePostedFunction(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	l := acquire(t, newGroup(0))
	defer l.Release()
	ran := make(chan struct{})
	l.Post(func() { // both run in the next turn
		l.Post(func() { panic("test") })
		l.Post(func() { close(ran) })
	})
	receive(t, ran)
	recorded.RequireOne(t, t.Name())
}
