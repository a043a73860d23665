package loadtest

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// detach duplicates the socket and closes conn. This removes it from Go's poller, which would wake
// a thread for every packet.
func detach(conn net.Conn) (fd int, err error) {
	defer conn.Close()
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return -1, fmt.Errorf("%T is not a TCP connection", conn)
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return -1, err
	}
	var dupErr error
	err = raw.Control(func(own uintptr) { fd, dupErr = unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0) })
	return fd, errors.Join(err, dupErr)
}

var errStuck = errors.New("write to the relay timed out")

// write writes all of b to a non-blocking socket, waiting when its buffer is full.
func write(fd int, b []byte) error {
	for len(b) > 0 {
		n, err := unix.Write(fd, b)
		switch {
		case err == nil:
			b = b[n:]
		case errors.Is(err, unix.EAGAIN):
			const timeout = 10_000 // ms
			ready := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
			n, err = unix.Poll(ready, timeout)
			if n == 0 && err == nil {
				return errStuck
			}
		case !errors.Is(err, unix.EINTR):
			return err
		}
	}
	return nil
}

// reader reads the sockets of all sessions in one goroutine.
type reader struct {
	epoll int

	mu       sync.Mutex
	sessions map[int32]*session // guarded by mu; by socket
}

func newReader() (*reader, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	return &reader{epoll: epoll, sessions: make(map[int32]*session)}, err
}

// add decodes the bytes already read from a session's socket, then starts polling it.
func (r *reader) add(s *session, d decoder, before []byte) error {
	s.decoder = d
	if err := s.decode(before, 0); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sessions[int32(s.in)] = s
	return unix.EpollCtl(r.epoll, unix.EPOLL_CTL_ADD, s.in, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(s.in)})
}

// end closes the sockets of a session.
func (r *reader) end(s *session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.sessions, int32(s.in))
	for _, fd := range []int{s.in, s.out} {
		if fd >= 0 {
			_ = unix.Close(fd)
		}
	}
}

// run reads until done is closed.
func (r *reader) run(done <-chan struct{}) {
	// The buffer must hold a complete chunk or tag.
	buffer := make([]byte, 128<<10)
	ready := make([]unix.EpollEvent, 256)
	const pollTimeout = 100 // ms, between checks of done
	for !isClosed(done) {
		n, err := unix.EpollWait(r.epoll, ready, pollTimeout)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return
		}
		r.mu.Lock()
		for _, event := range ready[:max(n, 0)] {
			if s := r.sessions[event.Fd]; s != nil && !s.read(buffer) {
				delete(r.sessions, event.Fd)
				_ = unix.EpollCtl(r.epoll, unix.EPOLL_CTL_DEL, int(event.Fd), nil)
			}
		}
		r.mu.Unlock()
	}
}

// read reads once and reports whether there may be more.
func (s *session) read(buffer []byte) bool {
	before := copy(buffer, s.rest)
	n, err := unix.Read(s.in, buffer[before:])
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EINTR) {
		return true
	}
	if err != nil || n == 0 {
		return false
	}
	if err := s.decode(buffer[:before+n], before); err != nil {
		s.meter.countBad()
		return false
	}
	return true
}

// Pace calls do perSecond times a second, evenly spaced, until done is closed.
func Pace(done <-chan struct{}, perSecond int, do func()) {
	step := time.Second / time.Duration(perSecond)
	for due := time.Now(); !isClosed(done); due = due.Add(step) {
		sleepUntil(due)
		do()
	}
}

// sleepUntil is finer than time.Sleep, which has a resolution of a millisecond.
func sleepUntil(due time.Time) {
	for wait := time.Until(due); wait > 0; wait = time.Until(due) { // again after a signal
		sleep := unix.NsecToTimespec(wait.Nanoseconds())
		_ = unix.Nanosleep(&sleep, nil)
	}
}
