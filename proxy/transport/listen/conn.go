package listen

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pires/go-proxyproto"
	"github.com/prometheus/client_golang/prometheus"

	"srsx/proxy"
	"srsx/proxy/panics"
)

// WriteTimeout is how long a client may take no bytes. TCP doubles the time between retransmissions (RFC
// 6298 section 5.5), so a connection stands still for up to twice as long as its network is down.
const WriteTimeout = 30 * time.Second

// KeepAlive returns the settings that detect a dead connection on which we only receive.
func KeepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}
}

// Slot is a connection's share of its listener's limits.
type Slot struct {
	listener *listener
	gauge    prometheus.Gauge
	from     netip.Addr
	released atomic.Bool
}

// Another takes a further slot for the same client, without a charge to its rate. The error is a
// [proxy.LimitError]. A nil slot has no limits.
func (s *Slot) Another() (*Slot, error) {
	if s == nil {
		return s, nil
	}

	if err := s.listener.limiter.Reserve(s.from); err != nil {
		s.listener.countRejection(s.from, err)
		return nil, &proxy.LimitError{Limit: "connections"}
	}

	return s.listener.newSlot(s.from), nil
}

// Release frees the slot, which may be nil. Only the first call counts.
func (s *Slot) Release() {
	if s != nil && !s.released.Swap(true) {
		s.listener.limiter.Release(s.from)
		s.gauge.Dec()
	}
}

// clientConn releases its slot when closed. It embeds *net.TCPConn to keep ReadFrom and WriteTo.
type clientConn struct {
	*net.TCPConn
	slot *Slot
}

func (c *clientConn) Close() error {
	c.slot.Release()
	return c.TCPConn.Close()
}

// SlotOf returns the slot of an accepted connection, or nil. An event loop that takes over the
// socket must release the slot.
func SlotOf(conn net.Conn) *Slot {
	if client, ok := unwrap(conn).(*clientConn); ok {
		return client.slot
	}
	return nil
}

// TCPConn returns the TCP connection under any PROXY and TLS wrappers. Always close the outer
// connection. Wrappers read ahead, so read the protocol's handshake through the outer one first.
// Never read below TLS.
func TCPConn(conn net.Conn) (*net.TCPConn, bool) {
	switch c := unwrap(conn).(type) {
	case *net.TCPConn:
		return c, true
	case *clientConn:
		return c.TCPConn, true
	default:
		return nil, false
	}
}

// CloseWrite half-closes a connection, after close_notify if it has TLS.
func CloseWrite(conn net.Conn) error {
	if half, ok := conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	if tcp, ok := TCPConn(conn); ok {
		return tcp.CloseWrite()
	}
	return errors.ErrUnsupported
}

func unwrap(conn net.Conn) net.Conn {
	for {
		switch c := conn.(type) {
		case proxiedConn:
			conn = c.Raw()
		case *peekedConn:
			conn = c.Conn
		case interface{ NetConn() net.Conn }:
			conn = c.NetConn()
		default:
			return conn
		}
	}
}

// proxiedConn may begin with a PROXY protocol header.
type proxiedConn struct{ *proxyproto.Conn }

// RemoteAddr reads the header. net/http calls it before its own recovery from panics begins.
func (c proxiedConn) RemoteAddr() (addr net.Addr) {
	defer panics.Recover(func(error) {
		_ = c.Close()
		addr = c.Raw().RemoteAddr()
	})
	return c.Conn.RemoteAddr()
}

// peekedConn returns the sniffed byte from its first Read.
type peekedConn struct {
	net.Conn
	first []byte
}

func (c *peekedConn) Read(p []byte) (int, error) {
	if len(c.first) == 0 || len(p) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.first)
	c.first = c.first[n:]
	return n, nil
}

// IsTimeout reports whether a deadline has passed, or the kernel has given up after [WriteTimeout].
func IsTimeout(err error) bool {
	return errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, syscall.ETIMEDOUT)
}
