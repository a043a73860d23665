package netloop

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// poller is an epoll set with two ways to sleep (ADR 0027). While events are frequent it uses
// raw system calls, which wake one thread but hold a processor. Otherwise it parks in Go's
// poller, which frees the processor but wakes several threads.
type poller struct {
	epoll  int
	wakeFD int // an eventfd in the set

	// gate is a second epoll set. It holds the first and is registered with Go's poller. It is
	// open only while the loop is parked, or each event would wake Go's poller too.
	gate   *os.File
	gateFD int
	raw    syscall.RawConn
	check  func(uintptr) bool // the callback of raw.Read, allocated once

	parkAfter time.Duration
	woke      time.Time // when wait last returned
	busy      bool      // the last two wake-ups were less than parkAfter apart
	events    [512]unix.EpollEvent
	ready     int // number of valid events
}

// maxRawPause is the time after which the runtime interrupts a goroutine that holds a processor.
const maxRawPause = 10 * time.Millisecond

// rawSleepers counts the processors that sleeping loops hold.
var rawSleepers atomic.Int32 //nolint:gochecknoglobals // processors belong to the process

func newPoller(parkAfter time.Duration) (*poller, error) {
	epoll, epollErr := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	gate, gateErr := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	wake, wakeErr := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	p := &poller{epoll: epoll, gateFD: gate, wakeFD: wake, parkAfter: parkAfter, woke: time.Now()}
	p.check = func(uintptr) bool { return p.poll(0) }

	// A descriptor that could not be created is -1, which all later calls reject.
	err := cmp.Or(epollErr, gateErr, wakeErr,
		control(epoll, unix.EPOLL_CTL_ADD, wake, unix.EPOLLIN|unix.EPOLLET), // edge-triggered: needs no read
		control(gate, unix.EPOLL_CTL_ADD, epoll, 0),
		unix.SetNonblock(gate, true))
	p.gate = os.NewFile(uintptr(gate), "epoll")
	if err == nil {
		p.raw, err = p.gate.SyscallConn()
	}
	if err != nil {
		p.close()
		return nil, fmt.Errorf("create event loop: %w", err)
	}
	return p, nil
}

func (p *poller) close() {
	_ = p.gate.Close()
	_ = unix.Close(p.wakeFD)
	_ = unix.Close(p.epoll)
}

func control(epoll, op, fd int, events uint32) error {
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(epoll, op, fd, &unix.EpollEvent{Events: events, Fd: int32(fd)}))
}

// wake causes an event. Any goroutine may call it.
func (p *poller) wake() { _, _ = unix.Write(p.wakeFD, []byte{1, 0, 0, 0, 0, 0, 0, 0}) }

// wait sleeps for pause, then until there are events or the timeout ends; 0: no timeout.
func (p *poller) wait(pause, timeout time.Duration) []unix.EpollEvent {
	p.ready = 0
	if pause >= maxRawPause || !p.sleepRaw(pause) {
		time.Sleep(pause)
	}
	if p.ready == 0 {
		p.park(timeout)
	}
	now := time.Now()
	p.busy = p.ready > 0 && now.Sub(p.woke) < pause+p.parkAfter
	p.woke = now
	return p.events[:p.ready]
}

// sleepRaw sleeps and polls in raw system calls. It returns false instead of taking the last
// processor, which the rest of the program needs.
func (p *poller) sleepRaw(pause time.Duration) bool {
	defer rawSleepers.Add(-1)
	if int(rawSleepers.Add(1)) >= runtime.GOMAXPROCS(0) {
		return false
	}
	if pause > 0 {
		nanosleep(pause)
	}
	if p.busy {
		p.poll(p.parkAfter)
	} else {
		p.poll(0)
	}
	return true
}

// nanosleep is a raw nanosleep(2) that goes on after a signal. The runtime sends one every 10 to 20 ms,
// which would otherwise cut many batches short.
func nanosleep(pause time.Duration) {
	for end := time.Now().Add(pause); pause > 0; pause = time.Until(end) {
		t := unix.NsecToTimespec(int64(pause))
		_, _, errno := unix.RawSyscall(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&t)), 0, 0)
		if errno != unix.EINTR {
			return
		}

		runtime.Gosched() // the signal was the runtime's request to yield
	}
}

// poll is a raw epoll_wait(2). It reports whether there are events.
func (p *poller) poll(timeout time.Duration) bool {
	for deadline := time.Now().Add(timeout); ; timeout = time.Until(deadline) {
		n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(p.epoll),
			uintptr(unsafe.Pointer(&p.events[0])), uintptr(len(p.events)), uintptr(max(0, timeout/time.Millisecond)), 0, 0)
		if errno != unix.EINTR {
			p.ready = int(n)
			return p.ready > 0
		}
		runtime.Gosched() // the signal was the runtime's request to yield
	}
}

func (p *poller) park(timeout time.Duration) {
	var deadline time.Time
	if timeout > 0 {
		deadline = time.Now().Add(timeout)
	}
	_ = p.gate.SetReadDeadline(deadline)
	// Open the gate first, then check: opening may not report events that are already pending.
	// Read misses nothing that arrives between its check and its wait.
	_ = control(p.gateFD, unix.EPOLL_CTL_MOD, p.epoll, unix.EPOLLIN)
	_ = p.raw.Read(p.check)
	_ = control(p.gateFD, unix.EPOLL_CTL_MOD, p.epoll, 0)
}
