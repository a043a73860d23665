package tlsconn

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"syscall"
	"time"
)

// Client runs a client's handshake on a TCP connection, until ctx ends. After a failure the caller
// must close conn.
func Client(ctx context.Context, conn net.Conn, config *tls.Config) (*Conn, error) {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return nil, errors.ErrUnsupported
	}

	h := &handshake{conn: conn} // a client writes first, so it never waits for a turn
	c := &Conn{Conn: conn, socket: socket, session: &Session{transport: transport{handshake: h}}}
	c.session.tls = tls.Client(&c.session.transport, config)

	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	err := c.session.tls.Handshake() //nolint:noctx // HandshakeContext would close the transport, which has no socket
	if !stop() {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, err
	}

	c.session.transport.handshake = nil
	return c, nil
}
