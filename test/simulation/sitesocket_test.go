package simulation

import (
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"regexp"
	"slices"
	"syscall"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/origin/kind"
)

// line connects one run of a peer to the servers.
type line struct {
	site *site
	from *host
}

func (l line) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	const retransmission = time.Second

	s := l.site
	to, port, _ := net.SplitHostPort(addr)

	pause(ctx, between(s.random.forEvent(l.from.id, to), 100*time.Microsecond, time.Millisecond))
	for !l.reaches(to, port) && ctx.Err() == nil {
		pause(ctx, retransmission)
	}

	if ctx.Err() != nil {
		return nil, &net.OpError{Op: "dial", Err: ctx.Err()}
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	o := s.serverAt(to)
	if o.isDead || !l.from.alive() {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}

	s.deliverDelayed() // what was sent before an outage ended arrives before a later connection

	c := &socket{line: l, server: o, port: port, openedAt: time.Now(), readable: make(chan struct{}, 1)}
	s.accept(c)

	return c, nil
}

func (l line) reaches(host, port string) (isOpen bool) {
	l.site.locked(func() { isOpen = l.site.serverAt(host).silentPort != port })

	return isOpen && l.site.reachesServer(l.from.id, host)
}

// DialForCheck and Await give the namer an SRS 7.0.18.
func (l line) DialForCheck(ctx context.Context, addr string) (net.Conn, error) {
	return l.dial(ctx, "tcp", addr)
}

func (line) Await(context.Context, lb.Origin) kind.Profile {
	return kind.Profile{MisnamesFiles: true}
}

// serverID stands for a request to a server's API.
func (l line) serverID(ctx context.Context, o lb.Origin) (string, error) {
	conn, err := l.dial(ctx, "tcp", o.Endpoints.API[0])
	if err != nil {
		return "", err
	}
	defer conn.Close()

	c := conn.(*socket) //nolint:errcheck // dial returns no other
	_, _ = c.Write(nil)

	return string(c.server.ID), c.awaitAnswer(ctx)
}

// isUnfed stands for a player that asks a server without an API.
func (l line) isUnfed(ctx context.Context, o lb.Origin, stream lb.Stream) (isUnfed bool) {
	const quiet = 3 * mediaTick

	host, _, _ := net.SplitHostPort(o.Endpoints.RTMP[0])
	if !pause(ctx, quiet) || !l.reaches(host, rtmpPort) {
		return false
	}

	l.site.locked(func() {
		at := l.site.serverAt(host)
		source := at.publishers[stream]
		answers := !at.isDead && !at.isStalled && !at.isMute
		isUnfed = answers && (source == nil || time.Since(source.heardAt) >= quiet)
	})

	return isUnfed
}

// socket is a peer's end of a TCP connection. The server behind it speaks enough RTMP and HTTP for
// health checks and announcements.
// site.mu guards what may change.
type socket struct {
	net.Conn // nil; unused methods panic
	line

	server     *server
	port       string
	openedAt   time.Time
	link       *link // nil for a check
	isReleased bool  // by the server

	unread   []byte
	err      error
	readable chan struct{}
}

func (c *socket) Write(b []byte) (int, error) {
	const handshakeSize = 1536

	answer := []byte("\x00\x07srsx") // a PingResponse
	switch len(b) {
	case handshakeSize: // C2
		return len(b), nil
	case 1 + handshakeSize:
		answer = make([]byte, 1+2*handshakeSize)
		answer[0] = b[0]
	}

	if bytes.HasPrefix(b, []byte("GET ")) {
		answer = []byte("HTTP/1.1 204 No Content\r\n\r\n")
	}

	name := announcement.FindSubmatch(b)
	if name != nil {
		answer = []byte("\x03\x00\x00\x00\x00\x00\x14\x14\x00\x00\x00\x00" + "\x02\x00\x07_result\x00\x40\x08\x00\x00\x00\x00\x00\x00\x05")
	}

	c.request(func() {
		if name != nil {
			c.server.named[string(name[1])] = true
		}
		c.receive(answer)
	})

	return len(b), nil
}

var announcement = regexp.MustCompile(`(?s)FCPublish.*(s\d+)$`)

// CloseWrite makes the server close its end.
func (c *socket) CloseWrite() error {
	c.request(c.reset)
	return nil
}

func (*socket) SetReadDeadline(time.Time) error  { return nil }
func (*socket) SetWriteDeadline(time.Time) error { return nil }

// request makes the server do something, when it gets to it.
func (c *socket) request(handle func()) {
	s := c.site
	s.mu.Lock()
	defer s.mu.Unlock()

	ifOpen := func() {
		if !c.isReleased && c.err == nil {
			handle()
		}
	}

	time.AfterFunc(s.latency(c.server), func() { s.locked(func() { s.deliver(c, ifOpen) }) })
}

func (c *socket) Read(b []byte) (n int, err error) {
	for {
		c.site.locked(func() {
			n = copy(b, c.unread)
			c.unread = c.unread[n:]
			err = c.err
		})

		if n > 0 {
			return n, nil
		}
		if err != nil {
			return 0, err
		}

		<-c.readable
	}
}

func (c *socket) awaitAnswer(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Now()) })()

	_, err := c.Read(make([]byte, 1))

	return err
}

// SetDeadline takes any deadline for one in the past.
func (c *socket) SetDeadline(time.Time) error {
	c.site.locked(func() { c.fail(os.ErrDeadlineExceeded) })
	return nil
}

func (c *socket) Close() error {
	c.site.locked(func() {
		c.fail(net.ErrClosed)
		c.site.deliver(c, func() { c.site.release(c) })
	})

	return nil
}

// The methods below need site.mu.

func (c *socket) receive(b []byte) {
	c.unread = append(c.unread, b...)
	jobs.Signal(c.readable)
}

func (c *socket) fail(err error) {
	if c.err == nil {
		c.err = err
		jobs.Signal(c.readable)
	}
}

// reset closes the server's end.
func (c *socket) reset() {
	c.site.release(c)
	c.site.deliver(c, func() {
		c.fail(io.ErrUnexpectedEOF)
		if c.link != nil {
			c.link.reportEnd()
		}
	})
}

// carries reports whether bytes pass now.
func (c *socket) carries() bool {
	isHeld := c.server.isStalled || c.server.silentPort == c.port

	return (c.server.isDead || !isHeld) && c.site.reachesServer(c.from.id, c.server.host)
}

// delivery is something that waits in the buffers of a socket.
type delivery struct {
	socket *socket
	arrive func()
}

func (s *site) deliver(c *socket, arrive func()) {
	if !c.carries() {
		s.delayed = append(s.delayed, delivery{c, arrive})
		return
	}

	arrive()
}

func (s *site) deliverDelayed() {
	waiting := slices.Clone(s.delayed)
	s.delayed = nil

	for _, d := range waiting {
		s.deliver(d.socket, d.arrive)
	}
}
