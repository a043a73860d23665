package datagram

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

const testTimeout = waittest.Timeout

func listenUDP(t *testing.T, addr string) *Socket {
	t.Helper()
	s, err := Listen(t.Context(), addr, "test")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func dial(t *testing.T, to netip.AddrPort, refused func(error)) *Socket {
	t.Helper()
	s, err := Dial(to, refused)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func start(t *testing.T, s *Socket, handler Handler) {
	t.Helper()
	if err := s.Start(handler); err != nil {
		t.Error(err)
	}
}

// received starts a socket and returns copies of its datagrams.
func received(t *testing.T, s *Socket) <-chan []byte {
	t.Helper()
	got := make(chan []byte, 1000)
	start(t, s, func(b []byte, _ Path, _ *Sender) { got <- bytes.Clone(b) })
	return got
}

func next(t *testing.T, from <-chan []byte) []byte {
	t.Helper()
	select {
	case b := <-from:
		return b
	case <-time.After(testTimeout):
		t.Fatal("no datagram arrived")
		return nil
	}
}

// numbered returns a datagram of a length, which begins with its number.
func numbered(n, length int) []byte {
	b := make([]byte, length)
	for i := range b {
		b[i] = byte(n + i)
	}
	if length >= 4 {
		binary.BigEndian.PutUint32(b, uint32(n))
	}
	return b
}

// relay returns a socket that forwards its datagrams.
func relay(t *testing.T, addr string, to netip.AddrPort) *Socket {
	t.Helper()
	front := listenUDP(t, addr)
	upstream := dial(t, to, nil)
	start(t, front, func(b []byte, _ Path, out *Sender) { out.Queue(upstream, b, Path{}) })
	return front
}

// lengthsOf covers every way to end a run: a shorter datagram, a longer one, or too many.
func lengthsOf(random *rand.Rand) []int {
	var lengths []int
	for range 20 {
		length := []int{1, 12, 188, 1316, 1332, 1400, 9000}[random.IntN(7)]
		for range []int{1, 2, 6, 63, 64, 65, 130}[random.IntN(7)] {
			lengths = append(lengths, length)
		}
		if random.IntN(2) == 0 {
			lengths = append(lengths, 1+random.IntN(length))
		}
	}
	return lengths
}

// Merging and splitting runs must not change any datagram.
func TestDatagramsKeepTheirBoundsAndOrder(t *testing.T) {
	for _, addr := range []string{"127.0.0.1:0", "[::1]:0", ":0"} {
		sink := listenUDP(t, addr)
		got := received(t, sink)
		second := relay(t, addr, loopback(sink))
		first := relay(t, addr, loopback(second))
		source := dial(t, loopback(first), nil)
		seed := rand.Uint64()
		var out Sender
		for n, length := range lengthsOf(rand.New(rand.NewPCG(seed, 0))) {
			out.Queue(source, numbered(n, length), Path{})
			if n%40 != 39 {
				continue
			}
			out.Flush()
			// Drain now, so that no buffer overflows.
			for i := n - 39; i <= n; i++ {
				requireNumbered(t, seed, i, next(t, got))
			}
		}
	}
}

func requireNumbered(t *testing.T, seed uint64, n int, b []byte) {
	t.Helper()
	if want := numbered(n, len(b)); !bytes.Equal(b, want) {
		t.Fatalf("seed %d: datagram %d has %d bytes, and begins %x", seed, n, len(b), b[:min(8, len(b))])
	}
	lengths := lengthsOf(rand.New(rand.NewPCG(seed, 0)))
	if len(b) != lengths[n] {
		t.Fatalf("seed %d: datagram %d has %d bytes; want %d", seed, n, len(b), lengths[n])
	}
}

// loopback is where a socket is reached from this host.
func loopback(s *Socket) netip.AddrPort {
	addr := s.Addr()
	if addr.Addr().IsUnspecified() {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), addr.Port())
	}
	return addr
}

func TestRepliesComeFromTheRequestedAddress(t *testing.T) {
	for listens, at := range map[string][]string{
		"0.0.0.0:0": {"127.0.0.1", "127.0.0.2"},
		":0":        {"127.0.0.1", "127.0.0.3", "::1"},
		"[::]:0":    {"::1"},
	} {
		server := listenUDP(t, listens)
		start(t, server, func(b []byte, from Path, out *Sender) { out.Queue(server, b, from) })
		for _, host := range at {
			// A connected socket drops replies from any other address.
			client := dial(t, netip.AddrPortFrom(netip.MustParseAddr(host), server.Addr().Port()), nil)
			got := received(t, client)
			for n := range 3 {
				if err := client.Send(numbered(n, 100), Path{}); err != nil {
					t.Fatal(err)
				}
				if b := next(t, got); !bytes.Equal(b, numbered(n, 100)) {
					t.Errorf("%s at %s answered %x", listens, host, b)
				}
			}
		}
	}
}

func TestSenderKeepsOrderForEachDestination(t *testing.T) {
	front := listenUDP(t, "127.0.0.1:0")
	var clients [3]<-chan []byte
	var ways [3]Path
	for i := range clients {
		client := listenUDP(t, "127.0.0.1:0")
		clients[i] = received(t, client)
		ways[i] = Path{Remote: client.Addr()}
	}
	var out Sender
	const each = 30
	for n := range 3 * each {
		out.Queue(front, numbered(n, 500), ways[n%3])
	}
	out.Flush()
	for n := range 3 * each {
		if b := next(t, clients[n%3]); !bytes.Equal(b, numbered(n, 500)) {
			t.Fatalf("datagram %d arrived as %x", n, b[:8])
		}
	}
}

func TestSocketReportsClosedPortAndKeepsReading(t *testing.T) {
	gone := listenUDP(t, "127.0.0.1:0")
	addr := gone.Addr()
	_ = gone.Close()
	var refusals atomic.Int64
	s := dial(t, addr, func(error) { refusals.Add(1) })
	got := received(t, s)
	var out Sender
	waittest.Eventually(t, "the closed port is reported three times", func() bool {
		out.Queue(s, []byte("knock"), Path{})
		out.Flush()
		return refusals.Load() >= 3
	})
	back, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(addr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = back.Close() })
	_, err = back.WriteToUDPAddrPort([]byte("again"), s.Addr())
	if err != nil {
		t.Fatal(err)
	}
	if b := next(t, got); string(b) != "again" {
		t.Errorf("read %q", b)
	}
}

func TestSocketClosesInAnyState(t *testing.T) {
	t.Run("never started", func(t *testing.T) {
		s := listenUDP(t, "127.0.0.1:0")
		_ = s.Close()
		if err := s.Start(nil); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Start = %v; want net.ErrClosed", err)
		}
		requireClosed(t, s)
	})
	t.Run("while it waits", func(t *testing.T) {
		s := listenUDP(t, "127.0.0.1:0")
		start(t, s, nil)
		_ = s.Close()
		requireClosed(t, s)
	})
	t.Run("from its handler", func(t *testing.T) {
		s := listenUDP(t, "127.0.0.1:0")
		start(t, s, func([]byte, Path, *Sender) { _ = s.Close() })
		if err := s.Send([]byte("x"), Path{Remote: s.Addr()}); err != nil {
			t.Fatal(err)
		}
		requireClosed(t, s)
	})
	t.Run("stopped", func(t *testing.T) {
		s := listenUDP(t, "127.0.0.1:0")
		start(t, s, func([]byte, Path, *Sender) { t.Error("a datagram came after Stop") })
		s.Stop()
		other := listenUDP(t, "127.0.0.1:0")
		got := received(t, other)
		for _, to := range []*Socket{s, other} {
			if err := s.Send([]byte("x"), Path{Remote: to.Addr()}); err != nil {
				t.Errorf("Send after Stop = %v", err)
			}
		}
		next(t, got)
		_ = s.Close()
		requireClosed(t, s)
	})
}

// After Stop the caller may free what the handler uses.
func TestStopWaitsForTheHandler(t *testing.T) {
	s := listenUDP(t, "127.0.0.1:0")
	began := make(chan struct{})
	end := make(chan struct{})
	var ended atomic.Bool
	start(t, s, func([]byte, Path, *Sender) {
		close(began)
		<-end
		ended.Store(true)
	})
	if err := s.Send([]byte("x"), Path{Remote: s.Addr()}); err != nil {
		t.Fatal(err)
	}
	<-began
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		s.Stop()
		if !ended.Load() {
			t.Error("Stop returned while the handler was running")
		}
	}()
	select {
	case <-stopped:
	case <-time.After(10 * time.Millisecond): // usually enough for Stop to start waiting
	}
	close(end)
	<-stopped
}

// requireClosed also checks that the port is free.
func requireClosed(t *testing.T, s *Socket) {
	t.Helper()
	select {
	case <-s.Done():
	case <-time.After(testTimeout):
		t.Fatal("the socket is not done")
	}
	if err := s.Send([]byte("x"), Path{Remote: s.Addr()}); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Send = %v; want net.ErrClosed", err)
	}
	if err := s.Close(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a second Close = %v; want net.ErrClosed", err)
	}
	again, err := Listen(t.Context(), s.Addr().String(), "test")
	if err != nil {
		t.Fatal(err)
	}
	_ = again.Close()
}

// Loops start and stop with the sockets.
func TestManySocketsComeAndGo(t *testing.T) {
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for n := range 50 {
				echo := listenUDP(t, "127.0.0.1:0")
				start(t, echo, func(b []byte, from Path, out *Sender) { out.Queue(echo, b, from) })
				client := dial(t, echo.Addr(), nil)
				got := make(chan []byte, 1)
				start(t, client, func(b []byte, _ Path, _ *Sender) { got <- bytes.Clone(b) })
				if err := client.Send(numbered(n, 1200), Path{}); err != nil {
					t.Error(err)
					return
				}
				select {
				case b := <-got:
					if !bytes.Equal(b, numbered(n, 1200)) {
						t.Errorf("%x came back", b[:8])
					}
				case <-time.After(testTimeout):
					t.Error("nothing came back")
				}
				_ = client.Close()
				_ = echo.Close()
			}
		})
	}
	all.Wait()
}

func TestPortInUseIsNamed(t *testing.T) {
	s := listenUDP(t, "127.0.0.1:0")
	_, err := Listen(t.Context(), s.Addr().String(), "test")
	if want := "listen test " + s.Addr().String() + ": address already in use"; err == nil || err.Error() != want {
		t.Errorf("Listen = %v; want %s", err, want)
	}
}

func TestRelayDoesNotAllocate(t *testing.T) {
	sink := listenUDP(t, "127.0.0.1:0")
	arrived := make(chan struct{}, 6)
	start(t, sink, func([]byte, Path, *Sender) { arrived <- struct{}{} })
	front := listenUDP(t, "127.0.0.1:0")
	to := Path{Remote: sink.Addr()}
	start(t, front, func(b []byte, _ Path, out *Sender) { out.Queue(front, b, to) })
	source := dial(t, front.Addr(), nil)
	var out Sender
	b := make([]byte, 6*1316)
	frame := func() {
		for i := range 6 {
			out.Queue(source, b[i*1316:][:1316], Path{})
		}
		out.Flush()
		for range 6 {
			<-arrived
		}
	}
	for range 100 {
		frame() // warm up
	}
	// AllocsPerRun rounds the runtime's own rare allocations down to zero.
	if allocations := testing.AllocsPerRun(1000, frame); allocations > 0 {
		t.Errorf("%v allocations a frame; want none", allocations)
	}
}
