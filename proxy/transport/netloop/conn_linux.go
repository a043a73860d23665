package netloop

import (
	"errors"
	"io"
	"net"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"

	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/tlsconn"
)

// Conn is a TCP connection on a loop, with or without TLS. No method blocks. Its owner serializes
// the calls, and ends it with Close, Reset or Take.
type Conn struct {
	tls *tlsconn.Session // nil: plain
	fd  int32            // -1 after the end

	// Only EPOLLIN and EPOLLOUT are used, which keeps a viewer's slot small.
	wanted, watched uint8
	buffered        bool // TLS may hold input that epoll knows nothing of
}

// Adopt takes connections away from Go's poller, and returns them with an acquired loop. A wrapper
// around a connection may still be closed later. The loop is nil, and the connections are untouched,
// if one is not TCP or has an unknown wrapper, or if descriptors have run out.
func (g *Group[S]) Adopt(conns ...net.Conn) (l *Loop[S], adopted []Conn) {
	for _, conn := range conns {
		if fd, ok := dupSocket(conn); ok {
			adopted = append(adopted, Conn{fd: int32(fd)})
		}
	}
	if len(adopted) == len(conns) {
		l, _ = g.Acquire() // on failure the caller falls back to goroutines
	}
	if l == nil {
		for i := range adopted {
			adopted[i].Close()
		}
		return nil, nil
	}
	for i, conn := range conns {
		if encrypted, ok := conn.(*tlsconn.Conn); ok {
			adopted[i].tls = encrypted.Release()
			adopted[i].buffered = true
		}
		tcp, _ := listen.TCPConn(conn)
		_ = tcp.Close()
	}
	return l, adopted
}

func dupSocket(conn net.Conn) (fd int, ok bool) {
	if encrypted, isTLS := conn.(*tlsconn.Conn); isTLS {
		conn = encrypted.NetConn()
	}
	tcp, ok := listen.TCPConn(conn)
	if _, wrapped := conn.(interface{ NetConn() net.Conn }); wrapped || !ok {
		return 0, false
	}
	fd, err := Dup(tcp)
	return fd, err == nil
}

// WatchConn selects the events of a registered connection: EPOLLIN, EPOLLOUT, both or none. Call it
// after each read too. While TLS holds input, it adds EPOLLOUT, which causes another turn.
func (l *Loop[S]) WatchConn(c *Conn, events uint32) error {
	old := c.watched
	c.wanted = uint8(events)
	c.watched = uint8(events)
	if c.buffered && c.Watches(unix.EPOLLIN) {
		c.watched |= unix.EPOLLOUT
	}
	return l.Watch(c.fd, uint32(old), uint32(c.watched))
}

// Remove is [Loop.Unregister] for a connection.
func (l *Loop[S]) Remove(c *Conn) {
	l.Unregister(c.fd)
	c.wanted = 0
	c.watched = 0
}

// FD returns the descriptor, for [Loop.Register].
func (c *Conn) FD() int32 { return c.fd }

// Events returns those of the last [Loop.WatchConn].
func (c *Conn) Events() uint32 { return uint32(c.wanted) }

// Watches reports whether an event is among [Conn.Events].
func (c *Conn) Watches(event uint32) bool { return c.Events()&event != 0 }

// Readable reports whether the owner wants to read, and should do so after these events. Errors and
// hang-ups count as readable.
func (c *Conn) Readable(events uint32) bool {
	hasInput := events&^unix.EPOLLOUT != 0 || c.buffered
	return hasInput && c.Watches(unix.EPOLLIN)
}

// Read reads into b, which must not be empty. It returns bytes or an error, or neither if nothing has
// arrived. The error is io.EOF, a [unix.Errno] or one of TLS.
func (c *Conn) Read(b []byte) (n int, err error) {
	if c.tls == nil {
		n, err = c.socket().Read(b)
		return n, fatal(err)
	}
	n, c.buffered, err = c.tls.ReadAvailable(c.socket(), b)
	return n, err
}

// Write writes as much of b as the connection takes. The next write must start with the rest. An
// error ends the connection.
func (c *Conn) Write(b []byte) (n int, err error) {
	switch {
	case len(b) == 0:
	case c.tls == nil:
		n, err = c.socket().Write(b)
	default:
		n, err = c.tls.Write(c.socket(), b)
	}
	return n, fatal(err)
}

// MaxPieces bounds one [Conn.WriteAll]. That many usually hold a group of pictures.
const MaxPieces = 64

// WriteAll is Write for one to MaxPieces buffers, of which none is empty.
func (c *Conn) WriteAll(pieces [][]byte) (int, error) {
	if c.tls != nil {
		n, err := c.tls.Write(c.socket(), pieces...)
		return n, fatal(err)
	}
	var vectors [MaxPieces]unix.Iovec
	for i, b := range pieces {
		vectors[i].Base = &b[0]
		vectors[i].SetLen(len(b))
	}
	n, _, errno := unix.RawSyscall(unix.SYS_WRITEV, uintptr(c.fd), uintptr(unsafe.Pointer(&vectors[0])), uintptr(len(pieces)))
	if errno != 0 {
		return 0, fatal(errno)
	}
	return int(n), nil
}

// Close closes the connection, unless it has ended.
func (c *Conn) Close() {
	if c.fd < 0 {
		return
	}
	if c.tls != nil {
		c.tls.Close(int(c.fd))
	}
	_ = unix.Close(int(c.fd))
	c.fd = -1
}

// Reset is Close, but discards unsent data and resets the connection.
func (c *Conn) Reset() {
	if c.fd >= 0 {
		_ = unix.SetsockoptLinger(int(c.fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	}
	c.Close()
}

// Take turns the connection back into a blocking one.
func (c *Conn) Take() (net.Conn, error) {
	if c.fd < 0 {
		return nil, net.ErrClosed
	}
	file := os.NewFile(uintptr(c.fd), "tcp")
	c.fd = -1
	defer file.Close() //nolint:errcheck // the connection has its own copy
	conn, err := net.FileConn(file)
	if tcp, ok := conn.(*net.TCPConn); ok && c.tls != nil {
		return tlsconn.Attach(c.tls, tcp), nil
	}
	return conn, err
}

// socket is a descriptor that returns [unix.EAGAIN] instead of blocking.
type socket int32

// socket returns a pointer, which becomes an interface without an allocation.
func (c *Conn) socket() *socket { return (*socket)(&c.fd) }

func (s *socket) Read(b []byte) (int, error) {
	switch n, errno := Read(int32(*s), b); {
	case n > 0:
		return n, nil
	case errno == 0:
		return 0, io.EOF
	case IsFatal(errno):
		return 0, errno
	default:
		return 0, unix.EAGAIN
	}
}

func (s *socket) Write(b []byte) (int, error) {
	switch n, errno := Write(int32(*s), b); {
	case n == len(b):
		return n, nil
	case IsFatal(errno):
		return 0, errno
	default:
		return n, unix.EAGAIN
	}
}

// fatal returns nil for an error that only means "not now".
func fatal(err error) error {
	if err == nil || errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EINTR) {
		return nil
	}
	return err
}
