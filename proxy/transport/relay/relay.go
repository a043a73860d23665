// Package relay runs the connections of relayed sessions. On Linux a [Socket] runs on an event loop,
// with or without TLS, and needs no goroutine or buffer of its own. Elsewhere it uses two
// goroutines. The package knows no protocol: its caller carries the bytes from socket to socket.
package relay

import (
	"cmp"
	"net"
	"time"

	"srsx/proxy/inet/tcpinfo"
	"srsx/proxy/panics"
)

// End says why a socket has stopped reading or writing.
type End struct {
	Writing bool // a write failed, not a read
	// Err is io.EOF, [os.ErrDeadlineExceeded], panics.ErrPanic, or an error of the system.
	Err error
}

// SocketConfig holds the callbacks and timeouts of a [Socket]. The callbacks must not block. They
// may call any method but Detach, may run concurrently, and may still arrive just after Close.
type SocketConfig struct {
	// OnRead gets the bytes in order. They are valid during the call.
	OnRead func(b []byte)
	// OnDrain is called when a backlog has been written.
	OnDrain func()
	// OnError is called when reading or writing stops for good, also after a panic. A write timeout
	// is the exception: a socket without TLS keeps trying until it is closed, and reports each timeout.
	OnError func(End)

	// ReadTimeout is how long the other end may send nothing while it is read; 0: for ever.
	ReadTimeout time.Duration
	// WriteTimeout is how long a write may make no progress; default 10 s.
	WriteTimeout time.Duration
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
	// ReadAt returns when the bytes of the running OnRead were read. Before the first read, it is
	// the time of Attach.
	ReadAt() time.Time
	// Info asks the kernel about the connection.
	Info() tcpinfo.Info
	// Unread returns the number of bytes that wait in the kernel to be read.
	Unread() int
	// SetReading starts or pauses reading. A new socket is paused.
	SetReading(reading bool)
	// Detach hands the connection back, with its backlog. It may wait for callbacks and for a write.
	Detach() (conn net.Conn, unsent []byte, err error)
	// Close drops the connection and its backlog.
	Close()
}

// Engine runs sockets. It is safe for concurrent use and needs no shutdown.
type Engine struct {
	loops *loopGroup
}

// New returns an engine that batches the data of all sockets for one tick, because waking up costs
// the same for one socket as for hundreds. With 0 it forwards at once.
func New(tick time.Duration) *Engine { return &Engine{loops: newLoopGroup(tick)} }

// Attach takes over a connection. A wrapper around it may be closed once the socket has ended.
func (e *Engine) Attach(conn net.Conn, config SocketConfig) Socket {
	config.WriteTimeout = cmp.Or(config.WriteTimeout, 10*time.Second)
	if s := attachToLoop(e.loops, conn, config); s != nil {
		return s
	}
	return startPumps(conn, config)
}

// advance drops n bytes, and frees the buffer with the last one.
func advance(b []byte, n int) []byte {
	if n == len(b) {
		return nil
	}
	return b[n:]
}
