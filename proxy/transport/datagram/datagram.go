// Package datagram reads and sends UDP in batches. On Linux one system call moves many datagrams,
// and a run of equal sizes is a single message that the kernel splits or has merged (UDP_SEGMENT
// and UDP_GRO in udp(7)). Other systems use a goroutine for each socket and a call for each
// datagram.
package datagram

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"

	"srsx/proxy/panics"
	"srsx/proxy/transport/listen"
)

const (
	// SocketBuffer is the kernel buffer requested in each direction, in bytes. It must hold a
	// burst, such as a key frame for a thousand viewers. net.core.rmem_max and wmem_max cap it.
	SocketBuffer = 4 << 20
	// maxLength is the size of the largest datagram.
	maxLength = 1<<16 - 1
)

// Path is the address pair of a datagram. It is zero for a connected socket.
type Path struct {
	Remote netip.AddrPort
	// Local is the address that replies must come from. It is set for wildcard sockets only.
	Local netip.Addr
}

// Handler handles one datagram and must not block. b is valid until it returns, and while b is queued
// in out. It may be changed but not extended. A panic drops the datagram.
type Handler func(b []byte, from Path, out *Sender)

func (h Handler) call(b []byte, from Path, out *Sender) {
	defer panics.Recover(nil)
	h(b, from, out)
}

// Listen opens a port for clients; see [listen.UDP].
func Listen(ctx context.Context, addr, name string) (*Socket, error) {
	conn, err := listen.UDP(ctx, addr, name)
	if err != nil {
		return nil, err
	}
	return New(conn, nil)
}

// Dial opens a connected socket. refused, if not nil, is called from any goroutine when the remote
// port turns out to be closed.
func Dial(addr netip.AddrPort, refused func(error)) (*Socket, error) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(addr))
	if err != nil {
		return nil, err
	}
	return New(conn, refused)
}

// Done is closed by Close.
func (s *Socket) Done() <-chan struct{} { return s.done }

func (s *Socket) reportRefused(err error) {
	if errors.Is(err, syscall.ECONNREFUSED) && s.refused != nil {
		s.refused(err)
	}
}

// isTransient reports whether err comes from an ICMP message or a full buffer.
func isTransient(err error) bool {
	for _, transient := range []error{syscall.ECONNREFUSED, syscall.EHOSTUNREACH, syscall.ENETUNREACH, syscall.ENOBUFS, syscall.EMSGSIZE} {
		if errors.Is(err, transient) {
			return true
		}
	}
	return false
}
