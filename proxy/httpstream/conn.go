package httpstream

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"srsx/proxy/identify"
	"srsx/proxy/listen"
)

var (
	errLine    = errors.New("line of the header is malformed") // answered with 400 by net/http
	errRequest = errors.New("malformed or incomplete request")
)

// clientListener wraps each connection of a client as a [clientConn].
type clientListener struct {
	net.Listener
	server  *Server
	serving context.Context //nolint:containedctx // whose end closes the connections, which have no other way to know
}

func (l clientListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &clientConn{Conn: conn, server: l.server, serving: l.serving, writeTimeout: l.server.config.WriteTimeout, empty: true}, nil
}

// clientConn does what net/http leaves out. One goroutine reads at a time, one
// writes.
//
// Reading, it refuses shapes of header that net/http puts up with and that a
// proxy in front of us may read otherwise, so that one request becomes two: a
// line that ends in LF alone, and one that continues the line before (RFC
// 9112 sections 2.2 and 5.2). Requests with a body are refused, so all that a
// client sends is header. Requests that come again it answers itself, see [repeats].
//
// Writing, it gives each write its own deadline: a client may take as long as
// it needs for a whole body, but not for one piece of it.
//
// Closing, it logs a client whose last bytes made no request.
type clientConn struct {
	net.Conn
	server       *Server
	serving      context.Context //nolint:containedctx // see clientListener
	writeTimeout time.Duration

	unserved atomic.Bool  // bytes came since the last request was served
	resting  atomic.Bool  // net/http waits for a request
	answers  atomic.Int32 // noAnswer, answering or lastOne

	taking deadline // for the client to take what is written
	idle   deadline // for the next request, while it answers by itself
	fd     uintptr  // of the socket, while that is in use; 0: it is not

	said              []byte  // the request that is being read, unless it is long
	playlist, segment *replay // nil: there is nothing to replay
	awaited           awaited // for the request to come

	last   byte // before the next read
	inside bool // the current line is not the first of its request
	empty  bool // nothing of the current line has been read
}

// NetConn returns the connection below, for who takes it over.
func (c *clientConn) NetConn() net.Conn { return c.Conn }

// isWrapped reports whether the bytes of a connection are not those that are written to
// it, as with encryption.
func isWrapped(conn net.Conn) bool {
	_, ok := conn.(interface{ NetConn() net.Conn })
	return ok
}

// rawConn returns what there is of a TCP connection for calls of the system.
func rawConn(conn net.Conn) (syscall.RawConn, error) {
	tcp, ok := listen.TCPConn(conn)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	return tcp.SyscallConn()
}

// tlsState is what net/http would find out by itself if the connection were not wrapped.
func (c *clientConn) tlsState() *tls.ConnectionState {
	encrypted, ok := c.Conn.(*tls.Conn)
	if !ok {
		return nil
	}
	state := encrypted.ConnectionState()
	return &state
}

func (c *clientConn) Write(b []byte) (int, error) {
	if err := c.allowWrite(); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

// allowWrite gives the client its time to take one more piece.
func (c *clientConn) allowWrite() error {
	if end, due := c.taking.renew(time.Now(), c.writeTimeout); due {
		return c.SetWriteDeadline(end)
	}
	return nil
}

func (c *clientConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err == nil && c.resting.Load() {
		if n, err = c.answerRepeats(b, n); err != nil {
			c.awaited.forget()
		} else if c.server.cache == nil {
			c.hear(b[:n])
		}
	}
	if n > 0 {
		c.unserved.Store(true)
	}
	for _, x := range b[:n] {
		if !c.accept(x) {
			return 0, errLine // with what came along: it must not be served
		}
	}
	return n, err
}

// served notes that what has been read became a request.
func (c *clientConn) served() { c.unserved.Store(false) }

// send writes an answer that most likely fits in what the socket has room for: only if not it
// takes a deadline.
func (c *clientConn) send(b []byte) error {
	if c.fd > 0 {
		n, _ := writeNow(c.fd, b) // what goes wrong does so again
		if b = b[max(n, 0):]; len(b) == 0 {
			return nil
		}
	}
	_, err := c.Write(b)
	return err
}

func (c *clientConn) Close() error {
	// To net/http the connection is idle, and may be closed when no more are wanted.
	if c.serving.Err() == nil && c.answers.CompareAndSwap(answering, lastOne) {
		return nil
	}
	if c.unserved.Swap(false) {
		c.server.refusals.Log(identify.AddrPortOf(c.RemoteAddr()), errRequest)
	}
	return c.Conn.Close()
}

// accept looks at the next byte and reports whether it may stand there.
func (c *clientConn) accept(x byte) bool {
	switch x {
	case '\n':
		if c.last != '\r' {
			return false
		}
		c.inside = !c.empty // an empty line ends the header
		c.empty = true
	case '\r': // no part of the line
	default:
		if c.inside && c.empty && (x == ' ' || x == '\t') {
			return false
		}
		c.empty = false
	}
	c.last = x
	return true
}
