package relay

import (
	"io"
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"srsx/proxy/netloop"
)

// loopSocket is a socket on an event loop. It calls back without its lock.
type loopSocket struct {
	SocketConfig

	mu                  sync.Mutex // guards what follows
	loop                *loop
	fd                  int32  // -1 after the end
	events              uint32 // watched by the loop
	watchErr            error  // the next sweep reports it
	unsent              []byte
	lastRead, lastWrite time.Time

	reading, readFailed, writeFailed bool
}

// attachToLoop returns nil if a loop cannot serve the connection.
func attachToLoop(loops *loopGroup, conn net.Conn, config SocketConfig) Socket {
	l, fds := loops.Adopt(conn)
	if l == nil {
		return nil
	}
	s := &loopSocket{SocketConfig: config, loop: l, fd: fds[0]}
	l.Register(fds[0], s)
	return s
}

func (s *loopSocket) move(to *loop) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd < 0 || s.loop == to {
		return false
	}
	s.loop.Unregister(s.fd)
	to.Register(s.fd, s)
	s.loop, s.events = to, 0
	s.watch()
	return true
}

func (s *loopSocket) watch() {
	old := s.events
	if s.events = 0; s.fd < 0 {
		return
	}
	if s.reading && !s.readFailed {
		s.events |= unix.EPOLLIN
	}
	if len(s.unsent) > 0 && !s.writeFailed {
		s.events |= unix.EPOLLOUT
	}
	if err := s.loop.Watch(s.fd, old, s.events); err != nil {
		s.watchErr = err
	}
}

// Ready reads first, so that a failed write does not hide the last input.
func (s *loopSocket) Ready(events uint32, now time.Time) {
	if events&^unix.EPOLLOUT != 0 {
		if b, err := s.read(now); err != nil {
			s.OnError(End{Err: err})
		} else if len(b) > 0 {
			s.OnRead(b)
		}
	}
	if events&^unix.EPOLLIN != 0 {
		if drained, err := s.flush(now); err != nil {
			s.OnError(End{Writing: true, Err: err})
		} else if drained {
			s.OnDrain()
		}
	}
}

func (s *loopSocket) read(now time.Time) (b []byte, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.events&unix.EPOLLIN == 0 {
		return nil, nil
	}
	n, errno := netloop.Read(s.fd, s.loop.State)
	switch {
	case n >= bulkRead:
		s.loop.SkipTick()
	case n == 0 && errno == 0:
		err = io.EOF
	case netloop.IsFatal(errno):
		err = errno
	}
	s.lastRead, s.readFailed = now, err != nil
	s.watch()
	return s.loop.State[:n], err
}

func (s *loopSocket) flush(now time.Time) (drained bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.events&unix.EPOLLOUT == 0 {
		return false, nil
	}
	n, errno := netloop.Write(s.fd, s.unsent)
	if n > 0 {
		s.unsent, s.lastWrite = advance(s.unsent, n), now
	} else if netloop.IsFatal(errno) {
		s.writeFailed, err = true, errno
	}
	s.watch()
	return s.unsent == nil, err
}

func (s *loopSocket) Sweep(now time.Time) {
	s.mu.Lock()
	end := End{Err: s.watchErr}
	switch {
	case s.events&unix.EPOLLOUT != 0 && now.Sub(s.lastWrite) > s.WriteTimeout:
		s.writeFailed, end = true, End{Writing: true, Err: os.ErrDeadlineExceeded}
	case s.events&unix.EPOLLIN != 0 && s.ReadTimeout > 0 && now.Sub(s.lastRead) > s.ReadTimeout:
		s.readFailed, end = true, End{Err: os.ErrDeadlineExceeded}
	}
	s.watch()
	s.mu.Unlock()
	if end.Err != nil {
		s.OnError(end)
	}
}

func (s *loopSocket) Write(b []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd < 0 || len(b) == 0 {
		return
	}
	if len(s.unsent) == 0 {
		n, _ := netloop.Write(s.fd, b) // flush gets an error again
		if b = b[n:]; len(b) == 0 {
			return
		}
		s.lastWrite = time.Now()
	}
	s.unsent = append(s.unsent, b...)
	s.watch()
}

func (s *loopSocket) Backlog() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.unsent)
}

func (s *loopSocket) SetReading(reading bool) { //nolint:revive // the bool is state, not a mode
	s.mu.Lock()
	defer s.mu.Unlock()
	if reading != s.reading {
		s.reading, s.lastRead = reading, time.Now()
		s.watch()
	}
}

// release takes the descriptor off its loop. Later calls return -1.
func (s *loopSocket) release() (fd int32, unsent []byte) {
	s.mu.Lock()
	l := s.loop
	fd, unsent = s.fd, s.unsent
	s.fd, s.events, s.unsent = -1, 0, nil
	s.mu.Unlock()
	if fd >= 0 {
		l.Unregister(fd)
		l.Release()
	}
	return fd, unsent
}

func (s *loopSocket) Detach() (conn net.Conn, unsent []byte, err error) {
	fd, unsent := s.release()
	conn, err = takeDescriptor(&fd)
	return conn, unsent, err
}

func (s *loopSocket) Close() {
	if fd, _ := s.release(); fd >= 0 {
		_ = unix.Close(int(fd))
	}
}
