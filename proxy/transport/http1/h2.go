package http1

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/tlsconn"
)

// ALPNHTTP2 names HTTP/2 in a TLS handshake. A [Server] speaks it if its listener offers it.
const ALPNHTTP2 = "h2"

// maxStreams bounds the concurrent requests of a connection. RFC 9113 section 6.5.2 recommends no less.
const maxStreams = 100

// h2Server passes connections that have chosen HTTP/2 to net/http, whose [net.Listener] it is.
//
// net/http knows TLS only as a *tls.Conn, so it gets the decrypted bytes as "unencrypted" HTTP/2. It does
// not offer WebSocket (RFC 8441), for which a browser then opens a connection with HTTP/1.1.
type h2Server struct {
	net.Listener // only for its address

	server *Server
	std    *http.Server
	conns  chan net.Conn
	closed chan struct{}
}

type h2ConnKey struct{}

// startH2 returns a server that runs until it is drained.
func startH2(ctx context.Context, s *Server, ln net.Listener) *h2Server {
	h := &h2Server{Listener: ln, server: s, conns: make(chan net.Conn), closed: make(chan struct{})}
	h.std = &http.Server{
		Handler:     http.HandlerFunc(serveStream),
		BaseContext: func(net.Listener) context.Context { return ctx },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, h2ConnKey{}, c) },
		ErrorLog:    slog.NewLogLogger(s.Log.Handler(), slog.LevelDebug), // any client can cause these lines

		ReadHeaderTimeout: s.HeaderTimeout,
		IdleTimeout:       s.IdleTimeout,
		MaxHeaderBytes:    maxHead,

		DisableGeneralOptionsHandler: true,

		Protocols: new(http.Protocols),
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams:          maxStreams,
			WriteByteTimeout:              s.WriteTimeout,
			MaxReadFrameSize:              16 << 10, // both are the least, since only the API takes a body, and a short one
			MaxReceiveBufferPerConnection: 64 << 10,
		},
	}
	h.std.Protocols.SetUnencryptedHTTP2(true)

	s.open.Go(func() { _ = h.std.Serve(h) }) // it ends only when it is closed
	return h
}

// take serves a connection if it has chosen HTTP/2, and reports whether it has. Do not call it after drain.
func (h *h2Server) take(ctx context.Context, conn net.Conn) bool {
	encrypted, ok := conn.(*tlsconn.Conn)
	if !ok || encrypted.ConnectionState().NegotiatedProtocol != ALPNHTTP2 {
		return false
	}

	h.conns <- &h2Conn{
		Conn: conn, ctx: ctx, server: h.server, tlsState: encrypted.ConnectionState(),
		stop: context.AfterFunc(ctx, func() { _ = conn.Close() }),
	}
	return true
}

// drain sends GOAWAY (RFC 9113 section 6.8) and does not wait. Running responses go on, and clients
// send further requests on a new connection. Call it again for connections that were still starting.
func (h *h2Server) drain(ctx context.Context) {
	ended, end := context.WithCancel(ctx)
	end()
	_ = h.std.Shutdown(ended) // it fails while connections are open
}

func (h *h2Server) Accept() (net.Conn, error) {
	select {
	case conn := <-h.conns:
		return conn, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

// Close is called once, by net/http.
func (h *h2Server) Close() error {
	close(h.closed)
	return nil
}

// h2Conn is a connection with HTTP/2. For the listener's limits it counts as one connection for each
// running request, as the same client would with HTTP/1.1.
type h2Conn struct {
	net.Conn

	server   *Server
	ctx      context.Context //nolint:containedctx // of the server
	tlsState tls.ConnectionState
	stop     func() bool // stops watching the server's context
	timedOut atomic.Bool // the client has stopped taking bytes

	mu       sync.Mutex // guards what follows
	requests int
	slots    []*listen.Slot // for all requests but one
	closed   bool
}

// beginRequest counts a request. Unless it fails, endRequest must follow.
func (c *h2Conn) beginRequest() error {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.closed {
		return net.ErrClosed
	}

	if c.requests > 0 {
		slot, err := listen.SlotOf(c.Conn).Another()
		if err != nil {
			return err
		}
		c.slots = append(c.slots, slot)
	}

	c.requests++
	c.server.open.Add(1) // a handler may outlive its connection
	return nil
}

func (c *h2Conn) endRequest() {
	c.mu.Lock()
	defer c.mu.Unlock()

	if last := len(c.slots) - 1; last >= 0 {
		c.slots[last].Release()
		c.slots = c.slots[:last]
	}

	c.requests--
	c.server.open.Done()
}

// Read may be the first to get the kernel's error for a write.
func (c *h2Conn) Read(b []byte) (int, error) { return c.noteTimeout(c.Conn.Read(b)) }

func (c *h2Conn) Write(b []byte) (int, error) { return c.noteTimeout(c.Conn.Write(b)) }

// noteTimeout closes the connection after a timeout. net/http would repeat a write that TLS has buffered.
func (c *h2Conn) noteTimeout(n int, err error) (int, error) {
	if listen.IsTimeout(err) {
		c.timedOut.Store(true)
		_ = c.Conn.Close()
	}
	return n, err
}

func (c *h2Conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.closed {
		return net.ErrClosed
	}

	c.closed = true
	c.stop()
	defer c.server.open.Done()
	return c.Conn.Close()
}
