//go:build full

package bench

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"srsx/test/kit/peertest"
)

// Baseline UDP relays. They parse nothing, and open an upstream socket per client address so
// that the origin can distinguish flows.
const (
	roleUDPPlain = "Go's net" // one system call per datagram
	roleUDPMmsg  = "mmsg"     // one system call per batch
)

// relayVariable holds a baseline relay's addresses as "listen,origin".
const relayVariable = "SRSX_BENCH_RELAY"

// startRelay starts a relay as a process of its own, until the test ends.
func startRelay(tb testing.TB, role string, origin netip.AddrPort) (relay *peertest.Process, listens netip.AddrPort) {
	tb.Helper()
	own, err := os.Executable()
	if err != nil {
		tb.Fatal(err)
	}
	listens = netip.MustParseAddrPort("127.0.0.1:" + peertest.FreePort(tb))
	return peertest.Run(tb, peertest.Command{
		Path: own, Env: []string{roleVariable + "=" + role, fmt.Sprintf("%s=%s,%s", relayVariable, listens, origin)},
	}), listens
}

// serveRelay runs a baseline relay forever. It returns false if role is not a relay.
func serveRelay(role string) bool {
	serve, ok := map[string]func(listen, origin netip.AddrPort) error{
		roleUDPPlain: relayPlain, roleUDPMmsg: relayBatches,
		roleTCPSplice: relaySpliced, roleTCPBare: relayBare,
	}[role]
	if !ok {
		return false
	}
	listen, origin, _ := strings.Cut(os.Getenv(relayVariable), ",")
	panic(serve(netip.MustParseAddrPort(listen), netip.MustParseAddrPort(origin)))
}

// relayPlain relays with package net and a goroutine per flow for replies.
func relayPlain(listen, origin netip.AddrPort) error {
	front, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(listen))
	if err != nil {
		return err
	}
	_ = front.SetReadBuffer(socketBuffer)
	back := make(map[netip.AddrPort]*net.UDPConn)
	b := make([]byte, maxDatagram)
	for {
		n, client, err := front.ReadFromUDPAddrPort(b)
		if err != nil {
			return err
		}
		conn := back[client]
		if conn == nil {
			conn, err = net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(origin))
			if err != nil {
				return err
			}
			_ = conn.SetReadBuffer(socketBuffer)
			back[client] = conn
			go relayBack(front, conn, client)
		}
		_, _ = conn.Write(b[:n])
	}
}

func relayBack(front, conn *net.UDPConn, client netip.AddrPort) {
	b := make([]byte, maxDatagram)
	for {
		n, err := conn.Read(b)
		switch {
		case err == nil:
			_, _ = front.WriteToUDPAddrPort(b[:n], client)
		case !errors.Is(err, syscall.ECONNREFUSED):
			return
		}
	}
}

// batchRelay is single-threaded: recvmmsg, then sendmmsg for each run of datagrams of one
// flow.
type batchRelay struct {
	epoll, front int
	origin       netip.AddrPort
	set          *mmsg
	byClient     map[unix.RawSockaddrInet4]*relayFlow
	bySocket     map[int32]*relayFlow
}

type relayFlow struct {
	back   int
	client unix.RawSockaddrInet4
}

func relayBatches(listen, origin netip.AddrPort) error {
	r := &batchRelay{
		origin: origin, set: newMmsg(64),
		byClient: make(map[unix.RawSockaddrInet4]*relayFlow), bySocket: make(map[int32]*relayFlow),
	}
	var err error
	r.front, err = udpSocket(listen, netip.AddrPort{})
	if err != nil {
		return err
	}
	r.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return err
	}
	err = watch(r.epoll, r.front)
	if err != nil {
		return err
	}
	ready := make([]unix.EpollEvent, 256)
	for {
		n, err := unix.EpollWait(r.epoll, ready, -1)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
		for _, event := range ready[:max(n, 0)] {
			err = r.forward(event.Fd)
			if err != nil {
				return err
			}
		}
	}
}

func watch(epoll, fd int) error {
	return unix.EpollCtl(epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)})
}

// forward relays one batch from a socket.
func (r *batchRelay) forward(fd int32) error {
	n, err := r.set.receive(int(fd), unix.MSG_DONTWAIT)
	if err != nil {
		return nil //nolint:nilerr // an ICMP message, which the next read does not see
	}
	for i := range n {
		r.set.vectors[i].SetLen(int(r.set.headers[i].n))
	}
	if int(fd) == r.front {
		return r.up(n)
	}
	for i := range n {
		r.set.address(i, &r.bySocket[fd].client)
	}
	r.set.send(r.front, 0, n)
	return nil
}

func (r *batchRelay) up(n int) error {
	for from := 0; from < n; {
		until := from
		for ; until < n && r.set.peers[until] == r.set.peers[from]; until++ {
			r.set.address(until, nil)
		}
		flow, err := r.flow(r.set.peers[from])
		if err != nil {
			return err
		}
		r.set.send(flow.back, from, until)
		from = until
	}
	return nil
}

func (r *batchRelay) flow(client unix.RawSockaddrInet4) (*relayFlow, error) {
	if f := r.byClient[client]; f != nil {
		return f, nil
	}
	fd, err := udpSocket(netip.AddrPort{}, r.origin)
	if err != nil {
		return nil, err
	}
	f := &relayFlow{back: fd, client: client}
	r.byClient[client], r.bySocket[int32(fd)] = f, f
	return f, watch(r.epoll, fd)
}
