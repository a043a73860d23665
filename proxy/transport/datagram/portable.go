//go:build !linux

package datagram

import (
	"net"
	"net/netip"
	"sync"
	"time"

	"srsx/proxy/inet"
	"srsx/proxy/transport/freeze"
)

// Socket is a UDP socket. Its methods are safe for concurrent use.
type Socket struct {
	conn      *net.UDPConn
	connected bool
	refused   func(error) // optional
	done      chan struct{}
	started   chan struct{}
	receiving sync.WaitGroup
	end       sync.Once

	serving  sync.Mutex // held while the handler runs
	handler  Handler
	fallback Fallback // guarded by serving
}

// New takes over a connection. See [Dial] for refused.
func New(conn *net.UDPConn, refused func(error)) (*Socket, error) {
	_ = conn.SetReadBuffer(SocketBuffer)
	_ = conn.SetWriteBuffer(SocketBuffer)
	return &Socket{
		conn:      conn,
		connected: conn.RemoteAddr() != nil,
		refused:   refused,
		done:      make(chan struct{}),
		started:   make(chan struct{}),
	}, nil
}

// Buffers returns the requested buffer sizes. Only Linux reports the real ones.
func (s *Socket) Buffers() (in, out int) { return SocketBuffer, SocketBuffer }

// Dropped returns 0. Only Linux counts the datagrams that it drops for a socket.
func (s *Socket) Dropped() uint32 { return 0 }

// Control calls use with the descriptor, for example to pass it to another process.
func (s *Socket) Control(use func(fd uintptr)) error {
	raw, err := s.conn.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Control(use)
}

// Addr returns the socket's own address.
func (s *Socket) Addr() netip.AddrPort { return inet.AddrPortOf(s.conn.LocalAddr()) }

// Start begins to deliver datagrams. Call it at most once.
func (s *Socket) Start(handler Handler) error {
	s.handler = handler
	s.receiving.Go(s.receive)
	close(s.started)
	return nil
}

func (s *Socket) receive() {
	b := make([]byte, maxLength)
	for {
		n, from, err := s.conn.ReadFromUDPAddrPort(b)
		switch {
		case err == nil:
			path := Path{}
			if !s.connected {
				path.Remote = netip.AddrPortFrom(from.Addr().Unmap(), from.Port())
			}
			freeze.Await()
			s.serving.Lock()
			s.handler.call(b[:n], path, nil)
			s.serving.Unlock()
		case isTransient(err):
			s.reportRefused(err)
		default:
			return
		}
	}
}

// Stop stops reading and waits for the handler, which must not call it. Sending still works.
func (s *Socket) Stop() {
	_ = s.conn.SetReadDeadline(time.Unix(1, 0))
	s.receiving.Wait()
}

// Close closes the socket. It does not wait for the handler.
func (s *Socket) Close() error {
	s.end.Do(func() { close(s.done) })
	return s.conn.Close()
}

// Send sends one datagram at once. The system picks the source address.
func (s *Socket) Send(b []byte, to Path) error {
	_, _, err := s.conn.WriteMsgUDPAddrPort(b, nil, to.Remote)
	s.reportRefused(err)
	return err
}

// Sender sends datagrams and drops those that cannot be sent.
type Sender struct{}

// Queue sends a datagram.
func (*Sender) Queue(s *Socket, b []byte, to Path) { _ = s.Send(b, to) }

// Flush does nothing.
func (*Sender) Flush() {}
