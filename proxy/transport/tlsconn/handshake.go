package tlsconn

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"syscall"
	"time"
)

// Server does the handshakes of all listeners of a process. It is safe for concurrent use.
//
// A handshake computes as long as some dozen frames take to relay. Go's scheduler has no priorities,
// so in a crowd of them an event loop would wait behind all. Handshakes therefore take turns, in
// the order of their hellos, and leave the other processors to media.
type Server struct {
	config *tls.Config
	turns  chan struct{} // holds one value for each handshake that computes
}

// Config configures a [Server].
type Config struct {
	TLS *tls.Config
	// Turns is how many handshakes may compute at once; default: half of the processors.
	Turns int
}

// NewServer returns a server. It keeps a copy of the TLS configuration.
func NewServer(config Config) *Server {
	if config.Turns <= 0 {
		config.Turns = max(1, runtime.GOMAXPROCS(0)/2)
	}
	s := &Server{config: config.TLS.Clone(), turns: make(chan struct{}, config.Turns)}
	s.config.DynamicRecordSizingDisabled = true // a player needs whole frames, so small records gain nothing
	return s
}

// Preferring returns a server that offers one more protocol, before the others (RFC 7301). Both servers
// share their turns.
func (s *Server) Preferring(protocol string) *Server {
	config := s.config.Clone()
	config.NextProtos = append([]string{protocol}, config.NextProtos...)
	return &Server{config: config, turns: s.turns}
}

// Handshake runs the handshake on conn, whose TCP socket is socket. It sets the deadline of conn, and
// waits for its turn until then. After a failure the connection returns the error from Read and Write.
func (s *Server) Handshake(conn net.Conn, socket syscall.Conn, deadline time.Time) *Conn {
	h := &handshake{conn: conn, turns: s.turns, deadline: deadline}
	defer h.endTurn() // after a panic
	c := &Conn{Conn: conn, socket: socket, session: &Session{transport: transport{handshake: h}}}
	c.session.tls = tls.Server(&c.session.transport, s.config)
	_ = conn.SetDeadline(deadline) // the handshake reports a closed connection

	err := c.session.tls.Handshake() //nolint:noctx // the deadline bounds it, without another goroutine
	h.endTurn()
	c.session.transport.handshake = nil
	if notTLS, ok := errors.AsType[tls.RecordHeaderError](err); ok && isHTTP(notTLS.RecordHeader) {
		_, _ = io.WriteString(conn, "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n")
	}
	return c
}

// isHTTP reports whether the first bytes of a connection can be those of a request's method.
func isHTTP(first [5]byte) bool {
	for _, b := range first[:3] {
		if b < 'A' || b > 'Z' {
			return false
		}
	}
	return true
}

// EndTurn lets other handshakes go on. A callback of [tls.Config] must call it before it blocks.
func EndTurn(hello *tls.ClientHelloInfo) {
	if t, ok := hello.Conn.(*transport); ok {
		t.handshake.endTurn()
	}
}

// handshake is the socket during a handshake. It has a turn from each read until the next read or
// write, so a slow client never holds one. Only the first answer needs a turn: it has nearly all the
// work, which would be wasted if the client then timed out in a second wait.
type handshake struct {
	conn     net.Conn
	turns    chan struct{}
	deadline time.Time

	hasTurn, answered bool
}

func (h *handshake) Read(b []byte) (int, error) {
	h.endTurn()
	n, err := h.conn.Read(b)
	if n > 0 && !h.answered && !h.awaitTurn() {
		return 0, os.ErrDeadlineExceeded
	}
	return n, err
}

func (h *handshake) Write(b []byte) (int, error) {
	h.endTurn()
	h.answered = true
	return h.conn.Write(b)
}

// awaitTurn returns false at the deadline.
func (h *handshake) awaitTurn() bool {
	select {
	case h.turns <- struct{}{}:
		h.hasTurn = true
	case <-time.After(time.Until(h.deadline)):
	}
	return h.hasTurn
}

func (h *handshake) endTurn() {
	if h.hasTurn {
		h.hasTurn = false
		<-h.turns
	}
}
