// Package tlsconn is TLS for connections that an event loop may take over.
//
// crypto/tls does the handshake and the cryptography, but it never owns the socket. It reads and
// writes a transport in memory, and a [Session] moves the records to whichever socket its caller
// passes: a blocking one in a goroutine, or a non-blocking one on a loop (ADR 0035).
package tlsconn

import (
	"crypto/tls"
	"io"
	"net"
	"sync/atomic"
	"syscall"
)

// Conn is a blocking TLS connection. One goroutine may read while others write. Unlike with
// [tls.Conn], a write that has timed out can be continued, and Close does not wait for the client.
type Conn struct {
	net.Conn // below TLS

	socket   syscall.Conn
	session  *Session
	released atomic.Bool
}

// Attach continues a session on a socket that has come back from an event loop.
func Attach(s *Session, socket *net.TCPConn) *Conn {
	return &Conn{Conn: socket, socket: socket, session: s}
}

// Release hands the session to an event loop. No read or write may be in progress or follow.
// Close then closes only the connection below TLS.
func (c *Conn) Release() *Session {
	c.released.Store(true)
	return c.session
}

// Read returns the error of the handshake, if that failed.
func (c *Conn) Read(b []byte) (int, error) {
	if c.released.Load() {
		return 0, net.ErrClosed
	}
	return c.session.readRecord(c.Conn, b)
}

// Write works as [Session.Write] does.
func (c *Conn) Write(b []byte) (int, error) {
	if c.released.Load() {
		return 0, net.ErrClosed
	}
	return c.session.Write(c.Conn, b)
}

// Over returns the connection with another way to its socket, which may return [syscall.EAGAIN] instead of
// blocking. Either can continue a write of the other. Do not use it after Release.
func (c *Conn) Over(socket io.ReadWriter) io.ReadWriter { return &overSocket{c.session, socket} }

type overSocket struct {
	session *Session
	socket  io.ReadWriter
}

func (o *overSocket) Read(b []byte) (int, error)  { return o.session.readRecord(o.socket, b) }
func (o *overSocket) Write(b []byte) (int, error) { return o.session.Write(o.socket, b) }

// CloseWrite works as [Session.CloseWrite] does.
func (c *Conn) CloseWrite() error { return c.control(c.session.CloseWrite) }

// Close works as [Session.Close] does, and closes the connection below TLS.
func (c *Conn) Close() error {
	_ = c.control(c.session.Close) // fails only if the socket is closed
	return c.Conn.Close()
}

func (c *Conn) control(f func(fd int)) error {
	if c.released.Load() {
		return net.ErrClosed
	}
	raw, err := c.socket.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Control(func(fd uintptr) { f(int(fd)) })
}

// NetConn returns the connection below TLS.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// ConnectionState returns the result of the handshake. net/http calls it to set Request.TLS.
func (c *Conn) ConnectionState() tls.ConnectionState { return c.session.tls.ConnectionState() }
