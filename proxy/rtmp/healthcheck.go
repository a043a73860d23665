package rtmp

import (
	"errors"
	"io"
)

var errUntrustedProxy = errors.New("PROXY header from an address that -trusted does not list (logged once an hour)")

// sendsProxyHeader reports whether the client starts with a PROXY header that the listener left.
func (c *client) sendsProxyHeader() bool {
	const v1, v2 = "PROXY", "\r\n\r\n\x00"
	if first, _ := c.conn.Peek(1); len(first) == 0 || (first[0] != v1[0] && first[0] != v2[0]) {
		return false
	}
	b, _ := c.conn.Peek(len(v1)) // the handshake reports an error
	return string(b) == v1 || string(b) == v2
}

// isWorthLogging keeps a load balancer's health checks out of the log. They close or reset the
// connection before connect.
func (s *Server) isWorthLogging(c *client, err error) bool {
	if errors.Is(err, errUntrustedProxy) {
		return s.proxyHint.Allow()
	}
	return !errors.Is(err, io.EOF) && (c.connected() || !isGone(err))
}
