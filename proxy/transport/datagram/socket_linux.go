package datagram

import (
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"

	"srsx/proxy/inet"
	"srsx/proxy/transport/netloop"
)

// Socket is a UDP socket. Its methods are safe for concurrent use.
type Socket struct {
	addr       netip.AddrPort
	connected  bool
	inet6      bool        // AF_INET6, which may also carry IPv4
	canSegment atomic.Bool // UDP_SEGMENT works
	full       atomic.Bool // see Sender.awaitWritable
	refused    func(error) // optional
	done       chan struct{}
	started    chan struct{}

	serving  sync.Mutex // held while the handler runs
	fallback Fallback   // guarded by serving

	// mu guards what follows. Hold it while using fd: after Close the number is reused.
	mu      sync.RWMutex
	fd      int // -1: closed
	handler Handler
	loop    *netloop.Loop[*receiver] // nil: not started, or stopped
}

// New takes over a connection and closes the original. See [Dial] for refused.
func New(conn *net.UDPConn, refused func(error)) (*Socket, error) {
	defer conn.Close() //nolint:errcheck // the descriptor is a copy
	_ = conn.SetReadBuffer(SocketBuffer)
	_ = conn.SetWriteBuffer(SocketBuffer)
	fd, err := netloop.Dup(conn)
	if err != nil {
		return nil, err
	}
	s := &Socket{
		fd: fd, addr: inet.AddrPortOf(conn.LocalAddr()), connected: conn.RemoteAddr() != nil,
		refused: refused, done: make(chan struct{}), started: make(chan struct{}),
	}
	s.setOptions()
	return s, nil
}

// setOptions enables offloads and packet info where the kernel supports them.
func (s *Socket) setOptions() {
	domain, _ := unix.GetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_DOMAIN)
	s.inet6 = domain == unix.AF_INET6
	_ = unix.SetsockoptInt(s.fd, unix.SOL_UDP, unix.UDP_GRO, 1)
	s.canSegment.Store(unix.SetsockoptInt(s.fd, unix.SOL_UDP, unix.UDP_SEGMENT, 0) == nil)
	switch {
	case !s.addr.Addr().IsUnspecified():
	case s.inet6:
		_ = unix.SetsockoptInt(s.fd, unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1)
	default:
		_ = unix.SetsockoptInt(s.fd, unix.IPPROTO_IP, unix.IP_PKTINFO, 1)
	}
}

// Buffers returns how many bytes of [SocketBuffer] the kernel granted in each direction.
func (s *Socket) Buffers() (in, out int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	in, inErr := unix.GetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_RCVBUF)
	out, outErr := unix.GetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_SNDBUF)
	if inErr != nil || outErr != nil {
		return SocketBuffer, SocketBuffer // closed: nothing to warn about
	}
	return in / 2, out / 2 // the kernel doubles the size for its bookkeeping (socket(7))
}

// Dropped returns how many datagrams the kernel has dropped since the socket was opened, mostly because
// they were not read in time. The count wraps around, and is 0 for a closed socket.
func (s *Socket) Dropped() uint32 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var info [unix.SK_MEMINFO_VARS]uint32
	size := uint32(unsafe.Sizeof(info))
	_, _, _ = unix.RawSyscall6(unix.SYS_GETSOCKOPT, uintptr(s.fd), unix.SOL_SOCKET, unix.SO_MEMINFO,
		uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	return info[unix.SK_MEMINFO_DROPS]
}

// Control calls use with the descriptor, for example to pass it to another process.
func (s *Socket) Control(use func(fd uintptr)) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.fd < 0 {
		return net.ErrClosed
	}
	use(uintptr(s.fd))
	return nil
}

// Addr returns the socket's own address.
func (s *Socket) Addr() netip.AddrPort { return s.addr }

// Start begins to deliver datagrams. Call it at most once.
func (s *Socket) Start(handler Handler) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd < 0 {
		return net.ErrClosed
	}
	s.handler = handler
	s.loop, err = loops.Acquire()
	if err != nil {
		return err
	}
	s.loop.Register(int32(s.fd), reader{s, s.loop.State})
	err = s.loop.Watch(int32(s.fd), 0, unix.EPOLLIN)
	if err != nil {
		s.stopLocked()
		return err
	}
	close(s.started)
	return nil
}

// Stop stops reading and waits for the handler, which must not call it. Sending still works.
func (s *Socket) Stop() {
	s.mu.Lock()
	s.stopLocked()
	s.mu.Unlock()
	s.serving.Lock()
	defer s.serving.Unlock()
}

func (s *Socket) stopLocked() {
	if s.loop == nil {
		return
	}
	s.loop.Unregister(int32(s.fd))
	s.loop.Release()
	s.loop = nil
}

// Close closes the socket. It does not wait for the handler.
func (s *Socket) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd < 0 {
		return net.ErrClosed
	}
	s.stopLocked()
	err := unix.Close(s.fd)
	s.fd = -1
	close(s.done)
	return err
}

// Send sends one datagram at once. It never blocks.
func (s *Socket) Send(b []byte, to Path) error {
	var sockaddr unix.Sockaddr
	if to.Remote.IsValid() {
		sockaddr = s.sockaddr(to.Remote)
	}
	s.mu.RLock()
	if s.fd < 0 {
		s.mu.RUnlock()
		return net.ErrClosed
	}
	err := unix.Sendmsg(s.fd, b, s.appendSource(nil, to.Local), sockaddr, unix.MSG_DONTWAIT)
	s.mu.RUnlock()
	s.reportRefused(err)
	return err
}
