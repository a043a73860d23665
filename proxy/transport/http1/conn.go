package http1

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"srsx/proxy"
	"srsx/proxy/inet"
	"srsx/proxy/panics"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/tlsconn"
)

// minSpace is the least room for a read from a client, in bytes.
const minSpace = 2 << 10

type connState int

const (
	stateReading connState = iota // new, or within a request's head
	stateServing
	stateIdle
	stateHijacked
)

// clientConn is the connection of one client, or one stream of it with HTTP/2. One goroutine serves it.
type clientConn struct {
	net.Conn

	server *Server
	ctx    context.Context    //nolint:containedctx // of all its requests
	cancel context.CancelFunc // also closes the connection
	socket syscall.RawConn    // nil: not TCP
	plain  bool               // TCP without TLS, so the socket can be used directly
	tls    *tlsconn.Conn      // nil: no TLS
	raw    rawSocket
	direct io.ReadWriter // raw, or TLS over it; nil before readSocket
	stream *h2Stream     // nil with HTTP/1

	remoteAddr string               // for its requests
	tlsState   *tls.ConnectionState // nil: no TLS

	in       []byte // read and not yet served
	scanned  int    // bytes of in that are complete lines
	unread   bool   // the client may still be sending a refused request
	hijacker func(conn net.Conn, done func())

	mu    sync.Mutex // guards the rest; the serving goroutine reads without it
	state connState
	since time.Time // of stateReading and stateIdle
}

func newClientConn(ctx context.Context, s *Server, conn net.Conn) *clientConn {
	c := &clientConn{Conn: conn, server: s, socket: socketOf(conn), since: time.Now()}
	c.ctx, c.cancel = context.WithCancel(ctx)
	c.tls, _ = conn.(*tlsconn.Conn)
	c.plain = c.socket != nil && c.tls == nil
	return c
}

// socketOf returns the TCP socket below a connection, or nil.
func socketOf(conn net.Conn) syscall.RawConn {
	tcp, ok := listen.TCPConn(conn)
	if !ok {
		return nil
	}
	socket, _ := tcp.SyscallConn() // nil on error
	return socket
}

func (c *clientConn) run() {
	s := c.server // done must not keep the buffers of c alive
	cancel := c.cancel
	done := func() {
		cancel()
		s.open.Done()
	}
	stop := context.AfterFunc(c.ctx, func() { _ = c.Close() })
	s.conns.Store(c, nil)
	input, _ := s.inputs.Get().(*[minSpace]byte)
	c.in = input[:0]
	defer s.inputs.Put(input)
	c.readRequests()
	s.conns.Delete(c)
	stop()

	if c.hijacker != nil {
		c.setState(stateHijacked)      // a running sweep would take the hand-over for a hang-up
		_ = c.SetDeadline(time.Time{}) // the new owner notices a failure
		c.handOver(sync.OnceFunc(done))
		return
	}
	if c.state == stateReading && len(bytes.TrimSpace(c.in)) > 0 { // a health check may send an empty line
		s.refusals.Log(inet.AddrPortOf(c.RemoteAddr()), errMalformed)
	}
	if c.unread || len(c.in) > 0 {
		c.linger()
	}
	_ = c.Close()
	done()
}

// handOver passes the connection to the hijacker, which may call done before or after a panic.
func (c *clientConn) handOver(done func()) {
	defer panics.Recover(func(error) {
		_ = c.Close()
		done()
	})
	c.hijacker(c.Conn, done)
}

// readRequests serves requests until the connection has to end.
func (c *clientConn) readRequests() {
	defer panics.Recover(nil) // run closes the connection
	for {
		space := c.space()
		n, err := c.Read(space)
		if !c.received(n) || err != nil {
			return
		}
		// After a short read, the PROXY protocol reader holds no more bytes.
		if c.socket != nil && c.stream == nil && c.state == stateIdle && n < len(space) {
			c.direct = &c.raw
			if c.tls != nil {
				c.direct = c.tls.Over(&c.raw)
			}

			_ = c.socket.Read(c.readSocket)
			return
		}
	}
}

// readSocket is the loop of readRequests as a callback of [syscall.RawConn.Read]. The runtime
// remembers readiness for as long as that call lasts. So it is safe to wait right after a short
// read, which saves each request a read that returns EAGAIN.
func (c *clientConn) readSocket(fd uintptr) (done bool) {
	c.raw = rawSocket{fd: fd}
	for {
		n, err := c.direct.Read(c.space())
		if n > 0 && !c.received(n) {
			return true
		}
		if err != nil {
			return !errors.Is(err, syscall.EAGAIN)
		}

		if c.state != stateIdle { // the end of the connection may have come with a part of a request
			c.raw.drained = false
		}
	}
}

// space returns the free part of the input buffer.
func (c *clientConn) space() []byte {
	if len(c.in) == 0 && cap(c.in) > minSpace {
		c.in = nil // it grew for a long head
	}
	c.in = slices.Grow(c.in, minSpace)
	return c.in[len(c.in):cap(c.in)]
}

// received serves the requests that n more bytes complete. It reports whether to read on.
func (c *clientConn) received(n int) bool {
	for c.in = c.in[:len(c.in)+n]; len(c.in) > 0; {
		r, err := c.nextRequest()
		switch {
		case err != nil:
			c.setState(stateReading) // so that run logs it
			refusal := HandlerFunc(func(w *Writer) { w.Refuse(err) })
			c.respond(&Request{Request: &http.Request{Close: true}}, refusal)
			return false
		case r == nil:
			return c.hijacker == nil && c.setState(stateReading)
		case !c.setState(stateServing), !c.respond(r, c.server.Route(r)):
			return false
		}
		c.setState(stateIdle)
	}
	return c.state != stateIdle || !c.server.draining.Load()
}

// respond runs a handler and reports whether the connection can take another request.
func (c *clientConn) respond(r *Request, handler Handler) bool {
	w := c.newWriter(r)
	handler.Serve(w)
	keepAlive := c.hijacker == nil && w.End() == nil && !w.last && !w.incomplete
	w.recycle()
	return keepAlive
}

// setState reports false if the connection is closed.
func (c *clientConn) setState(state connState) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if state != c.state && state != stateServing {
		c.since = time.Now()
	}
	c.state = state
	return c.ctx.Err() == nil
}

func (c *clientConn) closeIfDue(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var due bool
	switch s := c.server; c.state {
	case stateReading:
		due = now.Sub(c.since) >= s.HeaderTimeout
	case stateServing:
		due = c.socket != nil && hasEvent(c.socket, pollHangUp)
	case stateIdle:
		due = now.Sub(c.since) >= s.IdleTimeout || s.draining.Load()
	case stateHijacked:
	}
	if due {
		c.cancel()
	}
}

// hasEvent polls a socket without waiting. Errors of the socket count as events.
func hasEvent(socket syscall.RawConn, events int16) bool {
	var ready int
	err := socket.Control(func(fd uintptr) {
		ready, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: events}}, 0)
	})
	return ready > 0 || err != nil
}

// linger gives the client time to read the last response. Closing a socket with unread input
// sends a reset, which may overtake it (RFC 9112 section 9.6).
func (c *clientConn) linger() {
	const timeout, maxDiscard = 500 * time.Millisecond, 256 << 10
	if tcp, ok := listen.TCPConn(c.Conn); ok {
		_ = listen.CloseWrite(c.Conn)
		_ = tcp.SetReadDeadline(time.Now().Add(timeout))
		_, _ = io.CopyN(io.Discard, tcp, maxDiscard)
	}
}

// send writes to the client. Most responses fit the socket's buffer and need no deadline.
func (c *clientConn) send(b []byte) error {
	if c.direct != nil && len(b) > 0 {
		n, _ := c.direct.Write(b) // an error shows again below
		b = b[n:]
	}
	if len(b) == 0 {
		return nil
	}
	c.extendWriteDeadline()
	_, err := c.Write(b)
	return c.checkWrite(err)
}

func (c *clientConn) extendWriteDeadline() {
	_ = c.SetWriteDeadline(time.Now().Add(c.server.WriteTimeout)) // the write fails too
}

// checkWrite closes the connection after a failed write, and turns a timeout into ErrSlow.
func (c *clientConn) checkWrite(err error) error {
	if err == nil {
		return nil
	}
	c.cancel()
	if listen.IsTimeout(err) {
		return proxy.ErrSlow
	}
	return err
}
