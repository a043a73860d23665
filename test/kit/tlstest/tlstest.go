// Package tlstest makes certificates, and puts TLS on both ends of a test's connection.
package tlstest

import (
	"crypto/tls"
	"net"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"srsx/proxy/transport/tlsconn"
)

const timeout = time.Minute

// Socket is the client's end of a connection: a *net.TCPConn, or one with TLS.
type Socket interface {
	net.Conn
	CloseWrite() error
	SetLinger(seconds int) error
	SetReadBuffer(bytes int) error
}

// Site is a server and the configuration of a client that trusts it.
type Site struct {
	Server *tlsconn.Server
	Client *tls.Config
}

// Configs returns matching configurations with a new certificate.
func Configs(tb testing.TB) (server, client *tls.Config) {
	tb.Helper()
	const name = "media.example.com"
	ca := NewCA(tb)
	file := filepath.Join(tb.TempDir(), "cert.pem")
	ca.Issue(tb, file, name)
	pair, err := tls.LoadX509KeyPair(file, file)
	if err != nil {
		tb.Fatal(err)
	}
	return &tls.Config{Certificates: []tls.Certificate{pair}}, ca.Trust(name)
}

// NewSite returns a site with a new certificate.
func NewSite(tb testing.TB) *Site {
	tb.Helper()
	server, client := Configs(tb)
	client.CurvePreferences = []tls.CurveID{tls.CurveP256} // by far the cheapest under the race detector
	return &Site{Server: tlsconn.NewServer(tlsconn.Config{TLS: server}), Client: client}
}

// HTTP2 returns a transport that speaks only HTTP/2. Its window is small, so that a body that is not
// read soon stops its stream.
func HTTP2(trust *tls.Config) *http.Transport {
	transport := &http.Transport{
		TLSClientConfig: trust, Protocols: new(http.Protocols), HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 1 << 20},
	}
	transport.Protocols.SetHTTP2(true)
	return transport
}

// Encrypt does the handshake on the two ends of a TCP connection. It may run in any goroutine.
func (s *Site) Encrypt(tb testing.TB, client, server net.Conn) (*Client, *tlsconn.Conn) {
	tb.Helper()
	near := make(chan *tlsconn.Conn)
	go func() { near <- s.Server.Handshake(server, server.(*net.TCPConn), time.Now().Add(timeout)) }() //nolint:errcheck // see above

	far := &Client{tls.Client(client, s.Client), client.(*net.TCPConn)} //nolint:errcheck // see above
	if err := far.HandshakeContext(tb.Context()); err != nil {
		tb.Errorf("handshake: %v", err)
	}
	conn := <-near
	_ = conn.SetDeadline(time.Time{})
	return far, conn
}

// Client is a [Socket] with TLS. CloseWrite sends close_notify only, and Close only closes TCP, so
// tests meet both ways in which clients end.
type Client struct {
	*tls.Conn

	TCP *net.TCPConn
}

// Close implements [Socket].
func (c *Client) Close() error { return c.TCP.Close() }

// SetLinger implements [Socket].
func (c *Client) SetLinger(seconds int) error { return c.TCP.SetLinger(seconds) }

// SetReadBuffer implements [Socket].
func (c *Client) SetReadBuffer(bytes int) error { return c.TCP.SetReadBuffer(bytes) }
