package relay

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/stun/v4"

	"srsx/proxy/inet"
	"srsx/proxy/transport/datagram"
	"srsx/test/kit/waittest"
)

// overTCP adds a TCP listener and returns its address.
func (b *fixture) overTCP(tb testing.TB) string {
	tb.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := b.ServeTCP(ctx, ln); err != nil {
			tb.Errorf("ServeTCP: %v", err)
		}
	})
	tb.Cleanup(func() {
		_ = ln.Close()
		cancel()
		serving.Wait()
	})
	return ln.Addr().String()
}

func dial(tb testing.TB, addr string) *framedConn {
	tb.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = conn.Close() })
	return newFramedConn(conn)
}

func (f *framedConn) next(tb testing.TB) []byte {
	tb.Helper()
	b := make([]byte, maxDatagram)
	_ = f.SetReadDeadline(time.Now().Add(testTimeout))
	n, err := f.read(b)
	if err != nil {
		tb.Fatalf("read over TCP: %v", err)
	}
	return b[:n]
}

func put(tb testing.TB, f *framedConn, b []byte) {
	tb.Helper()
	if _, err := f.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(b))), b...)); err != nil {
		tb.Fatalf("write over TCP: %v", err)
	}
}

func requireClosed(tb testing.TB, f *framedConn) {
	tb.Helper()
	_ = f.SetReadDeadline(time.Now().Add(testTimeout))
	if n, err := f.read(make([]byte, maxDatagram)); err == nil {
		tb.Errorf("got %d bytes; want the end", n)
	} else if timeout, ok := err.(net.Error); ok && timeout.Timeout() { //nolint:errorlint // as it comes from the connection
		tb.Error("the connection stays open")
	}
}

func TestClientOverTCP(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	c := dial(t, b.overTCP(t))
	ticket := b.ticket(true)
	request := check(t, ticket, useCandidate{})
	put(t, c, request)
	got, at := receive(t, b.origin)
	if !bytes.Equal(got, request) {
		t.Fatalf("the origin got %x; want the check", got)
	}
	b.originSends(t, at, success(t, request))
	if got := c.next(t); !bytes.Equal(got, success(t, request)) {
		t.Errorf("the client got %x; want the answer", got)
	}
	for _, n := range []int{1, 100, 1200, maxDatagram} {
		what := append([]byte{23}, random(n-1)...) // DTLS passes both ways
		put(t, c, what)
		if got, _ := receive(t, b.origin); !bytes.Equal(got, what) {
			t.Errorf("the origin got %d bytes; want %d", len(got), n)
		}
		b.originSends(t, at, what)
		if got := c.next(t); !bytes.Equal(got, what) {
			t.Errorf("the client got %d bytes; want %d", len(got), n)
		}
	}
	// The session outlives the connection.
	_ = c.Close()
	waittest.Eventually(t, "the path goes", func() bool {
		b.mu.RLock()
		defer b.mu.RUnlock()
		for f := range b.open {
			return f.selected.Load() == nil
		}
		return false
	})
	b.join(t, b.client(t), ticket)
}

func TestStalledTCPReaderBlocksNoOtherFlow(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	stuck := dial(t, b.overTCP(t))
	ticket := b.ticket(false)
	put(t, stuck, check(t, ticket, useCandidate{}))
	_, stuckAt := receive(t, b.origin)

	ln, err := net.Listen("tcp", "127.0.0.1:0") // an origin that never reads
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	udp := "udp://" + b.origin.LocalAddr().String()
	b.lb.serveAt("tcp://" + ln.Addr().String())
	late := b.client(t)
	lateTicket := b.ticket(true)
	waittest.Eventually(t, "the origin is reached", func() bool {
		late.send(check(t, lateTicket, useCandidate{}))
		return b.Flows() == 2
	})
	late.send(check(t, lateTicket, useCandidate{})) // the one that opens its path
	b.lb.serveAt(udp)
	other := b.client(t)
	otherAt := b.join(t, other, b.ticket(true), useCandidate{})

	flood := append([]byte{0x80}, random(1199)...)
	// The kernel's buffers must fill first.
	waittest.Eventually(t, "the queues are full", func() bool {
		for range 100 {
			b.originSends(t, stuckAt, flood)
			late.send(flood)
		}
		waiting := b.waiting()
		return len(waiting) == 2 && min(waiting[0], waiting[1]) > minQueue-2*maxDatagram
	})
	b.originSends(t, otherAt, media(1))
	if got, _ := receive(t, other.conn); !bytes.Equal(got, media(1)) {
		t.Errorf("the other client got %d bytes; want its media", len(got))
	}
	if waiting := b.waiting(); max(waiting[0], waiting[1]) > maxQueue {
		t.Errorf("%d bytes wait; want at most %d", waiting, maxQueue)
	}
}

// waiting returns the queued bytes of each TCP connection.
func (b *fixture) waiting() (waiting []int) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	add := func(f *framedConn) {
		f.mu.Lock()
		defer f.mu.Unlock()
		waiting = append(waiting, len(f.frames))
	}
	for f := range b.open {
		for _, p := range f.paths {
			if p.conn != nil {
				add(p.conn)
			}
		}
		if up, ok := f.upstream.(tcpUpstream); ok {
			add(up.conn)
		}
	}
	return waiting
}

func TestFlowsEndClosesItsConnections(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	c := dial(t, b.overTCP(t))
	ticket := b.ticket(true)
	put(t, c, check(t, ticket))
	receive(t, b.origin)
	b.endLocal(ticket.ID)
	requireClosed(t, c)
}

// fromOnePort dials addr from a port that is free for UDP, too, and opens it.
func fromOnePort(tb testing.TB, addr string) (*framedConn, *net.UDPConn) {
	tb.Helper()
	for {
		c := dial(tb, addr)
		conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(inet.AddrPortOf(c.LocalAddr())))
		if err == nil {
			tb.Cleanup(func() { _ = conn.Close() })
			return c, conn
		}
		if !errors.Is(err, syscall.EADDRINUSE) {
			tb.Fatal(err)
		}
		_ = c.Close()
	}
}

// The port number of a client over TCP may be that of another over UDP.
func TestTCPAndUDPFromOnePort(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	c, conn := fromOnePort(t, b.overTCP(t))
	put(t, c, check(t, b.ticket(true)))
	receive(t, b.origin)
	other := &client{tb: t, conn: conn, to: b.front}
	other.send(media(1))
	waittest.Eventually(t, "unauthenticated media is dropped", func() bool { return b.dropped(dropUnauthenticated) == 1 })
	second := b.join(t, other, b.ticket(true))
	put(t, c, media(2))
	if got, from := receive(t, b.origin); !bytes.Equal(got, media(2)) || from == second {
		t.Errorf("the origin got %x from %v; want the first session's media", got, from)
	}
}

// Unauthenticated and malformed connections are closed, and block no others.
func TestUnauthenticatedTCPClients(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	addr := b.overTCP(t)
	ticket := b.ticket(true)
	wrong := ticket
	wrong.Password += "x"
	for name, what := range map[string][]byte{
		"frame of 65535":     binary.BigEndian.AppendUint16(nil, 65535),
		"frame just too big": binary.BigEndian.AppendUint16(nil, maxDatagram+1),
		"HTTP":               []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
		"empty frames":       make([]byte, 2*strayFrames),
		"wrong password": slices.Concat(slices.Repeat([][]byte{
			binary.BigEndian.AppendUint16(nil, uint16(len(check(t, wrong)))), check(t, wrong),
		}, strayFrames)...),
	} {
		c := dial(t, addr)
		if _, err := c.Write(what); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		requireClosed(t, c)
	}
	slow := dial(t, addr)
	_, _ = slow.Write([]byte{0})
	c := dial(t, addr)
	put(t, c, check(t, ticket))
	receive(t, b.origin)
	if n := b.Flows(); n != 1 {
		t.Errorf("Flows = %d; want 1", n)
	}
}

// A frame may come byte by byte.
func TestFrameInPieces(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	c := dial(t, b.overTCP(t))
	request := check(t, b.ticket(true))
	for _, one := range append(binary.BigEndian.AppendUint16(nil, uint16(len(request))), request...) {
		if _, err := c.Write([]byte{one}); err != nil {
			t.Fatal(err)
		}
	}
	if got, _ := receive(t, b.origin); !bytes.Equal(got, request) {
		t.Errorf("the origin got %x; want the check", got)
	}
}

// An origin that takes TCP only gets a connection for each session.
func TestOriginOverTCP(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	b.lb.serveAt("tcp://" + ln.Addr().String())
	ticket := b.unroutedTicket(true)
	s := b.expect(t, ticket)
	c := b.client(t)
	c.send(check(t, ticket)) // triggers the dial
	conn, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	origin := newFramedConn(conn)
	waittest.Eventually(t, "the flow is there", func() bool { return b.Flows() == 1 })
	request := check(t, ticket)
	c.send(request)
	if got := origin.next(t); !bytes.Equal(got, request) {
		t.Errorf("the origin got %x; want the check", got)
	}
	put(t, origin, success(t, request))
	if got, _ := receive(t, c.conn); !bytes.Equal(got, success(t, request)) {
		t.Errorf("the client got %x; want the answer", got)
	}
	_ = origin.Close()
	requireEnd(t, s, errOrigin)
	requireNoState(t, b)
}

func TestSlowClientOverTCP(t *testing.T) {
	b := newFixture(t, "127.0.0.1:0", Config{})
	addr := b.overTCP(t)
	ticket := b.ticket(false)
	slow := dial(t, addr)
	put(t, slow, check(t, ticket, useCandidate{}))
	_, at := receive(t, b.origin)
	stop := make(chan struct{})
	var flooding sync.WaitGroup
	flooding.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
				_, _ = b.origin.WriteToUDPAddrPort(append([]byte{0x80}, make([]byte, 1200)...), at)
			}
		}
	})
	defer func() { close(stop); flooding.Wait() }()
	for range 10 {
		c := b.client(t)
		c.send(check(t, b.ticket(true)))
		receive(t, b.origin)
	}
}

// No datagram causes a panic, and only an authenticated check opens a path.
func FuzzDatagrams(f *testing.F) {
	b := newFixture(f, "127.0.0.1:0", Config{})
	ticket := b.ticket(true)
	valid := check(f, ticket, useCandidate{})
	f.Add(valid, false)
	f.Add(valid[:30], true)
	f.Add(success(f, valid), true)
	f.Add(media(1), true)
	f.Add([]byte{dtlsAlert, 0xfe, 0xfd}, true)
	no, _ := stun.Build(stun.TransactionID, stun.BindingRequest, stun.NewUsername("unknown:x"), stun.Fingerprint)
	f.Add(no.Raw, false)
	b.join(f, b.client(f), ticket)
	var known *path
	b.mu.RLock()
	for _, known = range b.paths {
	}
	b.mu.RUnlock()
	sink := inet.AddrPortOf(newClient(f, "0.0.0.0", b.front).conn.LocalAddr()).Port() // receives replies to new paths
	port := uint16(0)
	f.Fuzz(func(t *testing.T, what []byte, isKnown bool) {
		if len(what) > maxDatagram {
			return
		}
		if isKnown {
			b.fromClient(source{way: known.way, socket: known.socket}, known, what, nil)
			known.flow.stunFromOrigin(what, nil)
			return
		}
		port++
		from := source{socket: known.socket, way: datagram.Path{Remote: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 9, byte(port >> 8), byte(port)}), sink)}}
		p := b.fromClient(from, nil, what, nil)
		if p == nil {
			return
		}
		var m stunMessage
		if !m.parse(what) {
			t.Fatalf("%x opened a path", what)
		}
		name, _ := m.ufrag()
		if _, password, ok := key.Read(name, time.Now()); !ok || !m.signedWith([]byte(password)) {
			t.Fatalf("%x opened a path", what)
		}
	})
}

func FuzzFrames(f *testing.F) {
	f.Add([]byte{0, 1, 0x80, 0, 0, 0, 2, 1, 2})
	f.Add([]byte{255, 255})
	f.Add([]byte{0})
	f.Fuzz(func(t *testing.T, b []byte) {
		near, far := net.Pipe()
		go func() {
			_, _ = far.Write(b)
			_ = far.Close()
		}()
		defer near.Close()
		frames := newFramedConn(near)
		buffer := make([]byte, maxDatagram)
		for total := 0; ; {
			n, err := frames.read(buffer)
			if err != nil {
				return
			}
			total += 2 + n
			if total > len(b) {
				t.Fatalf("%d bytes of %d were read", total, len(b))
			}
		}
	})
}

func TestQueueHoldsASecondOfMedia(t *testing.T) {
	const frame = 1024 // bytes, with the length
	for perTick, want := range map[int]int{1: minQueue, 30: 3000 * frame, 100: maxQueue} {
		synctest.Test(t, func(t *testing.T) {
			conn := newFramedConn(nil)
			packet := make([]byte, frame-2)
			for range 300 {
				for range perTick {
					conn.queue(packet)
				}
				time.Sleep(10 * time.Millisecond)
			}

			if len(conn.frames) != want {
				t.Errorf("%d packets in 10 ms: %d bytes wait; want %d", perTick, len(conn.frames), want)
			}
		})
	}
}
