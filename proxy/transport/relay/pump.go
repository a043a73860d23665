package relay

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"srsx/proxy/inet/tcpinfo"
	"srsx/proxy/panics"
	"srsx/proxy/transport/freeze"
	"srsx/proxy/transport/listen"
)

const recordSize = 16 << 10 // bytes of a TLS record, the most that a read returns

// pumpSocket is a socket with a goroutine for each direction.
type pumpSocket struct {
	SocketConfig

	conn    net.Conn
	running sync.WaitGroup

	mu                 sync.Mutex // guards what follows
	readable, writable sync.Cond
	unsent             []byte
	reading, stopped   bool
}

func startPumps(conn net.Conn, config SocketConfig) Socket {
	s := &pumpSocket{SocketConfig: config, conn: conn}
	s.readable.L = &s.mu
	s.writable.L = &s.mu
	s.running.Go(s.read)
	s.running.Go(s.write)
	return s
}

func (s *pumpSocket) read() {
	defer panics.Recover(s.reportPanic)
	for b := make([]byte, recordSize); s.awaitReading(); {
		if n, err := s.conn.Read(b); n > 0 { // the next read repeats any error
			freeze.Await()
			s.OnRead(b[:n])
		} else if err != nil {
			s.OnError(End{Err: normalize(err)})
			return
		}
	}
}

// awaitReading sets the deadline of the next read. It returns false after the end.
func (s *pumpSocket) awaitReading() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.reading && !s.stopped {
		s.readable.Wait()
	}
	var until time.Time
	if s.ReadTimeout > 0 {
		until = time.Now().Add(s.ReadTimeout)
	}
	_ = s.conn.SetReadDeadline(until) // the read reports a closed connection
	return !s.stopped
}

func (s *pumpSocket) write() {
	defer panics.Recover(s.reportPanic)
	for b := s.awaitBacklog(); b != nil; b = s.awaitBacklog() {
		deadline := time.Now().Add(s.WriteTimeout)
		_ = s.conn.SetWriteDeadline(deadline) // the write reports a closed connection
		n, err := s.conn.Write(b[:min(len(b), 4*recordSize)])
		s.mu.Lock()
		s.unsent = advance(s.unsent, n)
		drained := s.unsent == nil
		s.mu.Unlock()
		if err != nil {
			failedEarly := time.Now().Before(deadline) // as TLS does after its first timeout
			s.OnError(End{Writing: true, Err: normalize(err)})
			if failedEarly {
				return
			}
		}
		if drained {
			s.OnDrain()
		}
	}
}

// awaitBacklog returns nil after the end.
func (s *pumpSocket) awaitBacklog() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.stopped {
		if len(s.unsent) > 0 {
			return s.unsent
		}
		s.writable.Wait()
	}
	return nil
}

func (s *pumpSocket) Write(b []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unsent = append(s.unsent, b...)
	s.writable.Signal()
}

func (s *pumpSocket) Backlog() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.unsent)
}

func (*pumpSocket) ReadAt() time.Time { return time.Now() }

func (s *pumpSocket) Info() tcpinfo.Info {
	tcp, _ := listen.TCPConn(s.conn)
	return tcpinfo.Of(tcp)
}

func (s *pumpSocket) Unread() int {
	tcp, _ := listen.TCPConn(s.conn)
	return tcpinfo.UnreadOf(tcp)
}

func (s *pumpSocket) SetReading(reading bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reading = reading
	s.readable.Signal()
}

func (s *pumpSocket) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	s.readable.Signal()
	s.writable.Signal()
	_ = s.conn.SetReadDeadline(time.Unix(1, 0))
}

func (s *pumpSocket) Detach() (conn net.Conn, unsent []byte, err error) {
	s.stop()
	s.running.Wait()
	return s.conn, s.unsent, s.conn.SetDeadline(time.Time{})
}

func (s *pumpSocket) Close() {
	s.stop()
	_ = s.conn.Close()
}

// normalize unwraps errors to match those of a socket on a loop.
func normalize(err error) error {
	for _, known := range []error{io.EOF, os.ErrDeadlineExceeded} {
		if errors.Is(err, known) {
			return known
		}
	}
	return err
}
