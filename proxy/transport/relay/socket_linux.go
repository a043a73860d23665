package relay

import (
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"srsx/proxy/inet/tcpinfo"
	"srsx/proxy/transport/freeze"
	"srsx/proxy/transport/netloop"
)

// loopSocket is a socket on an event loop. It calls back without its lock.
//
// A socket leaves the processor's cache between two frames, so the fields that each frame needs are adjacent:
// from lastRead to OnRead.
type loopSocket struct {
	watchErr            error // the next sweep reports it
	lastWrite, lastRead time.Time
	unsent              []byte

	reading, readFailed, writeFailed, ended bool

	mu     sync.Mutex // guards all fields but config
	conn   netloop.Conn
	loop   *loop
	config SocketConfig
}

// attachToLoop returns nil if a loop cannot serve the connection.
func attachToLoop(loops *loopGroup, conn net.Conn, config SocketConfig) Socket {
	l, conns := loops.Adopt(conn)
	if l == nil {
		return nil
	}
	s := &loopSocket{config: config, loop: l, conn: conns[0], lastRead: time.Now()}
	l.Register(s.conn.FD(), s)
	return s
}

func (s *loopSocket) move(to *loop) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended || s.loop == to {
		return false
	}
	s.loop.Remove(&s.conn)
	to.Register(s.conn.FD(), s)
	s.loop = to
	s.watch()
	return true
}

func (s *loopSocket) watch() {
	if s.ended {
		return
	}
	var events uint32
	if s.reading && !s.readFailed {
		events |= unix.EPOLLIN
	}
	if len(s.unsent) > 0 && !s.writeFailed {
		events |= unix.EPOLLOUT
	}
	if err := s.loop.WatchConn(&s.conn, events); err != nil {
		s.watchErr = err
	}
}

// Ready reads first, so that a failed write does not hide the last input.
func (s *loopSocket) Ready(events uint32, now time.Time) {
	if b, err := s.read(events, now); err != nil {
		s.config.OnError(End{Err: err})
	} else if len(b) > 0 {
		freeze.Await()
		s.config.OnRead(b)
	}
	if events&^unix.EPOLLIN != 0 {
		if drained, err := s.flush(now); err != nil {
			s.config.OnError(End{Writing: true, Err: err})
		} else if drained {
			s.config.OnDrain()
		}
	}
}

func (s *loopSocket) read(events uint32, now time.Time) (b []byte, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.conn.Readable(events) {
		return nil, nil
	}
	n, err := s.conn.Read(s.loop.State)
	if n >= bulkRead {
		s.loop.SkipTick()
	}
	s.lastRead = now
	s.readFailed = err != nil
	s.watch()
	return s.loop.State[:n], err
}

func (s *loopSocket) flush(now time.Time) (drained bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.conn.Watches(unix.EPOLLOUT) {
		return false, nil
	}
	n, err := s.conn.Write(s.unsent)
	if n > 0 {
		s.unsent = advance(s.unsent, n)
		s.lastWrite = now
	}
	s.writeFailed = err != nil
	s.watch()
	return s.unsent == nil, err
}

func (s *loopSocket) Sweep(now time.Time) {
	s.mu.Lock()
	end := End{Err: s.watchErr}
	switch {
	case s.conn.Watches(unix.EPOLLOUT) && now.Sub(s.lastWrite) > s.config.WriteTimeout:
		s.lastWrite = now
		end = End{Writing: true, Err: os.ErrDeadlineExceeded}
	case s.conn.Watches(unix.EPOLLIN) && s.config.ReadTimeout > 0 && now.Sub(s.lastRead) > s.config.ReadTimeout:
		s.readFailed = true
		end = End{Err: os.ErrDeadlineExceeded}
	}
	s.watch()
	s.mu.Unlock()
	if end.Err != nil {
		s.config.OnError(end)
	}
}

func (s *loopSocket) Abort(reason error) {
	s.mu.Lock()
	s.readFailed = true
	s.writeFailed = true
	s.watch()
	s.mu.Unlock()
	s.config.reportPanic(reason)
}

func (s *loopSocket) Write(b []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended || len(b) == 0 {
		return
	}
	if len(s.unsent) == 0 {
		n, _ := s.conn.Write(b) // flush gets an error again
		b = b[n:]
		if len(b) == 0 {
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

func (s *loopSocket) ReadAt() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastRead
}

func (s *loopSocket) Info() tcpinfo.Info {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended { // the descriptor may belong to another connection by now
		return tcpinfo.Info{}
	}
	return tcpinfo.Read(s.conn.FD())
}

func (s *loopSocket) Unread() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return 0
	}
	return tcpinfo.Unread(s.conn.FD())
}

func (s *loopSocket) SetReading(reading bool) { //nolint:revive // the bool is state, not a mode
	s.mu.Lock()
	defer s.mu.Unlock()
	if reading != s.reading {
		s.reading = reading
		s.lastRead = time.Now()
		s.watch()
	}
}

// release takes the connection off its loop. Only the first call reports true, and its caller owns
// the connection.
func (s *loopSocket) release() (unsent []byte, first bool) {
	s.mu.Lock()
	first = !s.ended
	if first {
		s.loop.Remove(&s.conn)
	}
	l := s.loop
	unsent = s.unsent
	s.ended = true
	s.unsent = nil
	s.mu.Unlock()
	if first {
		l.Release()
	}
	return unsent, first
}

func (s *loopSocket) Detach() (conn net.Conn, unsent []byte, err error) {
	unsent, first := s.release()
	if !first {
		return nil, nil, net.ErrClosed
	}
	conn, err = s.conn.Take()
	return conn, unsent, err
}

func (s *loopSocket) Close() {
	if _, first := s.release(); first {
		s.conn.Close()
	}
}
