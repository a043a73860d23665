package rtsp

import (
	"io"
	"net"
	"net/netip"
	"time"

	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/rtspwire"
)

// connection is what outlives a session. A recorder may have one session after the other on it.
type connection struct {
	config *Config
	conn   net.Conn // an event loop returns another one for the same socket
	in     rtspwire.Reader
	addr   netip.AddrPort // the real client, if a trusted proxy named it

	allowance allowance
	described string // the URL of the last DESCRIBE that has succeeded; it may hold secrets

	refusals    int    // see maxRefusals
	withoutAuth string // method and URL of the last attempt, if that was refused and had no password
	refusal     error  // for the log: of the last request, unless a session has logged it
}

// allowance is what a client may still use while no media flows. Only an admitted client gets a new one.
type allowance struct {
	since, until time.Time
	requests     int
	bytes        int
}

func (c *connection) allow(timeout time.Duration) {
	now := time.Now()
	c.allowance = allowance{since: now, until: now.Add(timeout), requests: maxRequests, bytes: maxSetupSize}

	_ = c.conn.SetDeadline(c.allowance.until) // the next read or write reports a closed connection
}

// Read implements [io.Reader] within the allowance.
func (c *connection) Read(b []byte) (int, error) {
	if c.allowance.bytes == 0 {
		return 0, rtspwire.ErrTooLong
	}

	n, err := c.conn.Read(b[:min(len(b), c.allowance.bytes)])
	c.allowance.bytes -= n

	return n, err
}

// nextRequest skips frames and answers. With an error, the message has the header that was read so far.
func (c *connection) nextRequest() (m rtspwire.Message, err error) {
	for m.Method == "" {
		m, err = c.in.Read(c)
		if err != nil {
			return m, refusalOfInput(err)
		}
	}

	if c.allowance.requests == 0 {
		return m, errTooManyRequests
	}

	c.allowance.requests--

	return m, nil
}

// countRefusal notes how a DESCRIBE or ANNOUNCE has ended. Clients first ask without their password, also for each
// further session. So that request and its repetition are one attempt.
func (c *connection) countRefusal(m *rtspwire.Message, err error) {
	request := m.Method + " " + m.Target
	hasAuth := m.Header.Get("Authorization") != ""

	if hasAuth && request == c.withoutAuth {
		c.refusals--
	}

	c.withoutAuth = ""
	if err == nil {
		return
	}

	c.refusals++
	if !hasAuth {
		c.withoutAuth = request
	}
}

// closer returns a function for another goroutine, which interrupts the dialogue.
func (c *connection) closer() func() {
	conn := c.conn
	return func() { _ = conn.Close() }
}

// sendLast delivers the last bytes of a connection. It blocks, since a close with unread bytes could destroy them.
func sendLast(conn net.Conn, b []byte) {
	_ = conn.SetDeadline(time.Now().Add(lingerTimeout)) // the write reports a closed connection

	_, err := conn.Write(b)
	if err == nil && listen.CloseWrite(conn) == nil {
		_, _ = io.Copy(io.Discard, conn)
	}
}
