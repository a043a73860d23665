package relay

import (
	"cmp"
	"net"
	"sync"
	"time"

	"srsx/proxy/panics"
)

// SocketConfig holds the callbacks and timeouts of a [Socket]. The callbacks must not block. They
// may call any method but Detach, may run concurrently, and may still arrive just after Close.
type SocketConfig struct {
	// OnRead gets the bytes in order. They are valid during the call.
	OnRead func(b []byte)
	// OnDrain is called when a backlog has been written.
	OnDrain func()
	// OnError is called when reading or writing stops for good, also after a panic. It sets Writing and Err.
	OnError func(End)

	ReadTimeout, WriteTimeout time.Duration // as in [Side]
}

// reportPanic passes the reason to OnError, which may be the callback that has panicked.
func (c *SocketConfig) reportPanic(reason error) {
	defer panics.Recover(nil)
	c.OnError(End{Err: reason})
}

// Socket is one connection that an engine serves. It is safe for concurrent use. It must end with
// Close or Detach.
type Socket interface {
	// Write does not block: it copies what the connection does not take into the backlog.
	Write(b []byte)
	// Backlog returns the number of unwritten bytes, which the caller must bound.
	Backlog() int
	// SetReading starts or pauses reading. A new socket is paused.
	SetReading(reading bool)
	// Detach hands the connection back, with its backlog. It may wait for callbacks and for a write.
	Detach() (conn net.Conn, unsent []byte, err error)
	// Close drops the connection and its backlog.
	Close()
}

// Attach takes over a connection.
func (e *Engine) Attach(conn net.Conn, config SocketConfig) Socket {
	config.WriteTimeout = cmp.Or(config.WriteTimeout, defaultWriteTimeout)
	if s := attachToLoop(e.loops, conn, config); s != nil {
		return s
	}
	s := &pumpSocket{SocketConfig: config, conn: conn}
	s.readable.L = &s.mu
	s.writable.L = &s.mu
	s.running.Go(s.read)
	s.running.Go(s.write)
	return s
}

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

func (s *pumpSocket) read() {
	defer panics.Recover(s.reportPanic)
	for b := make([]byte, recordSize); s.awaitReading(); {
		if n, err := s.conn.Read(b); n > 0 { // the next read repeats any error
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
		_ = s.conn.SetWriteDeadline(time.Now().Add(s.WriteTimeout)) // the write reports a closed connection
		n, err := s.conn.Write(b[:min(len(b), 4*recordSize)])
		s.mu.Lock()
		s.unsent = advance(s.unsent, n)
		drained := s.unsent == nil
		s.mu.Unlock()
		if err != nil {
			s.OnError(End{Writing: true, Err: normalize(err)})
			return
		}
		if drained {
			s.OnDrain()
		}
	}
}

// advance drops n bytes, and frees the buffer with the last one.
func advance(b []byte, n int) []byte {
	if n == len(b) {
		return nil
	}
	return b[n:]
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
