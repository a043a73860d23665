package http1

import (
	"bytes"
	"io"
	"net"
	"net/http"

	"srsx/proxy/inet"
	"srsx/proxy/transport/listen"
)

// API shares ports with a [Server]. Its requests may have a body, so net/http serves them.
type API interface {
	http.Handler
	// Takes reports whether a request that came to a port is for the API.
	Takes(port uint16, r *http.Request) bool
}

func (c *clientConn) isForAPI(r *http.Request) bool {
	if c.server.API == nil {
		return false
	}

	tcp, ok := listen.TCPConn(c.Conn) // a PROXY header names the port of the load balancer

	return ok && c.server.API.Takes(inet.AddrPortOf(tcp.LocalAddr()).Port(), r)
}

// serveAPI serves a request that has been parsed here.
func (c *clientConn) serveAPI(w http.ResponseWriter, r *http.Request) {
	r.TLS = c.tlsState
	c.server.API.ServeHTTP(w, r)
}

// passToAPI gives the connection to net/http, for the request at the start of its input. The connection ends with
// that request, because the next one may be for a stream.
func (c *clientConn) passToAPI() {
	input := bytes.NewReader(bytes.Clone(c.in))

	c.hijacker = func(conn net.Conn, done func()) {
		defer done()

		server := &http.Server{Handler: http.HandlerFunc(c.serveAPI), ReadHeaderTimeout: c.server.HeaderTimeout}
		server.SetKeepAlivesEnabled(false)

		client := &replayedConn{Conn: conn, input: io.MultiReader(input, conn)}
		_ = listen.ServeHTTP(c.server.ctx, &oneClient{conn: client, addr: conn.LocalAddr()}, server) // that listener cannot fail
	}
}

// replayedConn starts with bytes that have been read before.
type replayedConn struct {
	net.Conn

	input io.Reader
}

func (c *replayedConn) Read(p []byte) (int, error) { return c.input.Read(p) }

// NetConn lets [listen.TCPConn] find the socket.
func (c *replayedConn) NetConn() net.Conn { return c.Conn }

// oneClient is a listener that closes after its first connection.
type oneClient struct {
	conn net.Conn
	addr net.Addr
}

func (l *oneClient) Accept() (net.Conn, error) {
	conn := l.conn
	if conn == nil {
		return nil, net.ErrClosed
	}

	l.conn = nil

	return conn, nil
}

func (l *oneClient) Addr() net.Addr { return l.addr }
func (l *oneClient) Close() error   { return nil }
