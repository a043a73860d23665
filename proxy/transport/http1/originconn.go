package http1

import (
	"bufio"
	"context"
	"errors"
	"net"
	"os"
	"syscall"
	"time"

	"srsx/lb"
	"srsx/proxy/inet"
	"srsx/proxy/transport/uplink"
)

const (
	originBuffer = 4 << 10 // bytes: a head and most playlists
	// checkInterval is how often a read checks its context and timeout. The socket's deadline
	// moves only then, which saves each request a timer and a context callback.
	checkInterval = 250 * time.Millisecond
)

// originConn is a connection to an origin. The goroutine that makes a request does all its I/O.
type originConn struct {
	net.Conn

	client  *Client
	addr    string
	secret  string          // the part of addr that clients must not see
	socket  syscall.RawConn // nil: not TCP, and never pooled
	in      *bufio.Reader
	plain   bool // no TLS, so socket may be read and written directly
	reused  bool
	endless bool        // reads and writes have no timeout
	unwatch func() bool // stops closing with a context; may be nil
	leave   func()      // frees its seat; may be nil

	ctx      context.Context //nolint:containedctx // of the current request
	timeLeft time.Duration   // only reading uses it up: the client may be the slow side
	origin   lb.OriginID
	lastRead time.Time
	lastHead string // see readHead
	call     socketCall
}

func newOriginConn(client *Client, conn net.Conn, endpoint string) *originConn {
	addr := uplink.Authority(endpoint)
	c := &originConn{Conn: conn, client: client, addr: endpoint, secret: addr, socket: socketOf(conn)}
	c.plain = c.socket != nil && !uplink.HasTLS(endpoint)
	if host, _, err := net.SplitHostPort(addr); err == nil && inet.RevealsAddress(host, addr) {
		c.secret = host
	}
	c.in, _ = client.readers.Get().(*bufio.Reader)
	if c.in == nil {
		c.in = bufio.NewReaderSize(nil, originBuffer)
	}
	c.in.Reset(c)
	c.call.callback = c.call.step
	return c
}

func (c *originConn) close() {
	if c.unwatch != nil {
		c.unwatch()
	}
	_ = c.Close()
	if c.leave != nil {
		c.leave()
		c.leave = nil
	}
}

// roundTrip sends a request and reads the response's head. On failure it closes the connection.
func (c *originConn) roundTrip(ctx context.Context, r *OriginRequest) (response *Response, err error) {
	c.ctx = ctx
	c.timeLeft = r.Timeout
	c.origin = r.Origin
	if c.reused && c.plain && len(r.wire) <= originBuffer {
		c.call.request = r.wire // the first read sends it
	} else {
		if !c.endless {
			_ = c.SetWriteDeadline(time.Now().Add(r.Timeout)) // the write fails too
		}
		_, err = c.Write(r.wire)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = ErrTimeout
		}
	}
	if err == nil {
		response, err = c.readResponse(r)
	}
	if err != nil {
		uplink.ResetAtClose(c.Conn)
		c.close()
		return nil, OriginFailure(err)
	}
	c.timeLeft = r.Timeout
	return response, nil
}

// Read implements io.Reader for c.in.
func (c *originConn) Read(p []byte) (int, error) {
	return c.timed(func() (int, error) {
		if c.call.request != nil {
			return c.call.run(c.socket, p)
		}
		return c.Conn.Read(p)
	})
}

// timed runs a read until it has a result, the context ends or no time is left.
func (c *originConn) timed(read func() (int, error)) (int, error) {
	if c.endless {
		return read()
	}
	for before := c.timeLeft; ; {
		c.lastRead = time.Now()
		n, err := read()
		c.timeLeft -= time.Since(c.lastRead)
		switch {
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return n, err
		case c.ctx.Err() != nil:
			return 0, context.Cause(c.ctx)
		case c.timeLeft <= 0, before-c.timeLeft > time.Second && c.isDown():
			return 0, ErrTimeout
		}
		err = c.SetReadDeadline(time.Now().Add(min(checkInterval, c.timeLeft)))
		if err != nil {
			return 0, err
		}
	}
}

func (c *originConn) isDown() bool {
	if c.origin == "" {
		return false
	}
	status, known := c.client.Origins.Origin(c.origin)
	return known && status.State == lb.Down
}

// socketCall writes a request and reads the start of the response within one
// [syscall.RawConn.Read]. A separate read would first try the socket and get EAGAIN.
type socketCall struct {
	callback func(fd uintptr) bool // step, allocated once
	request  []byte                // nil once it is written
	into     []byte
	n        int
	err      error
}

func (s *socketCall) run(socket syscall.RawConn, into []byte) (int, error) {
	s.into = into
	if err := socket.Read(s.callback); err != nil {
		return 0, err
	}
	if s.err != nil {
		return 0, s.err
	}
	return s.n, nil
}

func (s *socketCall) step(fd uintptr) (done bool) {
	socket := rawSocket{fd: fd}
	if s.request != nil {
		_, s.err = socket.Write(s.request) // an idle socket has room
		s.request = nil
		return s.err != nil
	}

	s.n, s.err = socket.Read(s.into)
	return !errors.Is(s.err, syscall.EAGAIN)
}
