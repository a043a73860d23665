package datagram

import (
	"bytes"
	"errors"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"srsx/proxy/transport/netloop"
	"srsx/test/kit/waittest"
)

func TestRunAboveTheMTUIsSentSeparately(t *testing.T) {
	sink := listenUDP(t, "[::1]:0")
	got := received(t, sink)
	s := dial(t, sink.Addr(), nil)
	const least = 1280 // minimum MTU of IPv6
	if err := unix.SetsockoptInt(s.fd, unix.IPPROTO_IPV6, unix.IPV6_MTU, least); err != nil {
		t.Fatal(err)
	}
	var out Sender
	const longer = 2000 // exceeds the MTU
	for n := range 7 {
		out.Queue(s, numbered(n, longer), Path{})
	}
	if out.queued != 1 {
		t.Fatalf("7 datagrams are %d messages; want one run", out.queued)
	}
	out.Flush()
	for n := range 7 {
		if b := next(t, got); !bytes.Equal(b, numbered(n, longer)) {
			t.Fatalf("datagram %d arrived as %d bytes, %x", n, len(b), b[:4])
		}
	}
}

func TestDatagramsThatAreNotReadCountAsDropped(t *testing.T) {
	sink := listenUDP(t, "127.0.0.1:0")
	if err := unix.SetsockoptInt(sink.fd, unix.SOL_SOCKET, unix.SO_RCVBUF, 4096); err != nil {
		t.Fatal(err)
	}
	if n := sink.Dropped(); n != 0 {
		t.Fatalf("%d datagrams are dropped before any has come", n)
	}
	s := dial(t, sink.Addr(), nil)
	for n := range 100 {
		_ = s.Send(numbered(n, 1000), Path{})
	}
	waittest.Eventually(t, "most are dropped", func() bool { return sink.Dropped() > 50 })
}

func TestSockaddrRoundTrip(t *testing.T) {
	for text, inet6 := range map[string]bool{
		"127.0.0.1:20080": false, "10.1.2.3:1": true, "[::1]:65535": true, "[fe80::1%3]:80": true,
	} {
		s := &Socket{inet6: inet6}
		want := netip.MustParseAddrPort(text)
		var name unix.RawSockaddrInet6
		if size := s.putAddress(&name, want); (size == unix.SizeofSockaddrInet6) != inet6 {
			t.Errorf("%s takes %d bytes", text, size)
		}
		if got := addressOf(&name); got != want {
			t.Errorf("%s became %s", want, got)
		}
	}
}

// fullSocket returns a socket with a full send buffer, and its other end.
func fullSocket(t *testing.T) (s *Socket, other int) {
	t.Helper()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for _, fd := range pair {
			_ = unix.Close(fd)
		}
	})
	for err == nil {
		_, err = unix.Write(pair[0], []byte("x"))
	}
	if !errors.Is(err, unix.EAGAIN) {
		t.Fatal(err)
	}
	return &Socket{fd: pair[0], connected: true}, pair[1]
}

// Waiting for one socket blocks the whole loop.
func TestFullSocketIsWaitedForOnce(t *testing.T) {
	s, other := fullSocket(t)
	var out Sender
	flush := func() time.Duration {
		for n := range maxMessages {
			out.Queue(s, numbered(n, 100), Path{})
		}
		out.Flush()
		return out.waited
	}
	if flush() == 0 {
		t.Error("no wait for a full socket; want a short one")
	}
	if waited := flush(); waited > 0 {
		t.Errorf("waited %s for a socket that is still full; want no wait", waited)
	}
	for b, err := make([]byte, 100), error(nil); err == nil; {
		_, err = unix.Read(other, b)
	}
	out.Queue(s, numbered(0, 100), Path{})
	out.Flush()
	if s.full.Load() {
		t.Error("a writable socket still counts as full")
	}
}

func TestBuffersReportsGrantedSize(t *testing.T) {
	s := listenUDP(t, "127.0.0.1:0")
	const small = 100_000
	if err := unix.SetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_SNDBUF, small); err != nil {
		t.Fatal(err)
	}
	if in, out := s.Buffers(); out != small || in <= small {
		t.Errorf("Buffers() = %d, %d; want more, and the %d bytes that the kernel gave", in, out, small)
	}
}

func TestFloodDoesNotStarveOtherSockets(t *testing.T) {
	defer func(g *netloop.Group[*receiver]) { loops = g }(loops)
	loops = &netloop.Group[*receiver]{NewState: newReceiver, Size: func(int) int { return 1 }}
	busy := listenUDP(t, "127.0.0.1:0")
	flooded := listenUDP(t, "127.0.0.1:0")
	quiet := listenUDP(t, "127.0.0.1:0")
	send := func(to *Socket, times int) {
		t.Helper()
		from := dial(t, loopback(to), nil)
		for range times {
			if err := from.Send([]byte("x"), Path{}); err != nil {
				t.Fatal(err)
			}
		}
	}
	const flood = 5 * slots
	held := make(chan struct{})
	free := make(chan struct{})
	start(t, busy, func([]byte, Path, *Sender) { close(held); <-free })
	send(busy, 1)
	<-held // the loop is blocked until all datagrams are queued
	taken := 0
	before := make(chan int, 1)
	start(t, flooded, func([]byte, Path, *Sender) { taken++ })
	start(t, quiet, func([]byte, Path, *Sender) { before <- taken })
	send(flooded, flood)
	send(quiet, 1)
	close(free)
	select {
	case n := <-before:
		if n >= flood {
			t.Errorf("a datagram waits for all %d of another socket; want a turn for each socket", n)
		}
	case <-time.After(testTimeout):
		t.Fatal("no datagram arrived")
	}
}
