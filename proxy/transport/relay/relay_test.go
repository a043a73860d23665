package relay_test

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"srsx/proxy/transport/relay"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

const testTimeout = proxytest.Timeout

// wrappedConn is a wrapper that no loop knows, which forces the goroutine relay.
type wrappedConn struct{ net.Conn }

func (l wrappedConn) NetConn() net.Conn { return l.Conn }

// contract runs a test against each relay implementation.
func contract(t *testing.T, test func(*fixture)) {
	t.Helper()
	t.Parallel()
	for _, tick := range []time.Duration{0, 5 * time.Millisecond, 20 * time.Millisecond} {
		t.Run(fmt.Sprintf("loops, tick %s", tick), func(t *testing.T) {
			t.Parallel()
			test(newFixture(t, tick, func(c net.Conn) net.Conn { return c }))
		})
	}
	t.Run("loops with TLS", func(t *testing.T) {
		t.Parallel()
		s := newFixture(t, 5*time.Millisecond, func(c net.Conn) net.Conn { return c })
		s.site = tlstest.NewSite(t)
		test(s)
	})
	t.Run("goroutines", func(t *testing.T) {
		t.Parallel()
		test(newFixture(t, 0, func(c net.Conn) net.Conn { return wrappedConn{c} }))
	})
}

// fixture creates relays over loopback connections.
type fixture struct {
	*testing.T

	tick time.Duration
	wrap func(net.Conn) net.Conn
	site *tlstest.Site // nil: no TLS

	pairing sync.Mutex
	ln      net.Listener
}

func newFixture(t *testing.T, tick time.Duration, wrap func(net.Conn) net.Conn) *fixture {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	return &fixture{T: t, tick: tick, wrap: wrap, ln: ln}
}

// testRelay is a relay and the far ends of its connections.
type testRelay struct {
	*pipe
	client, origin tlstest.Socket
}

func (s *fixture) engine() *relay.Engine { return relay.New(s.tick) }

// join starts a relay. change sets timeouts, and is optional.
func (s *fixture) join(e *relay.Engine, change func(client, origin *relay.SocketConfig)) testRelay {
	s.Helper()
	var j testRelay
	var conns [2]net.Conn
	var configs [2]relay.SocketConfig
	j.client, conns[0] = s.pair()
	j.origin, conns[1] = s.pair()
	if change != nil {
		change(&configs[0], &configs[1])
	}
	j.pipe = newPipe(e, conns, configs)
	return j
}

// pair returns the two ends of a connection.
func (s *fixture) pair() (mine tlstest.Socket, theirs net.Conn) {
	s.Helper()
	s.pairing.Lock()
	defer s.pairing.Unlock()
	conn, err := net.Dial("tcp", s.ln.Addr().String())
	if err != nil {
		s.Fatal(err)
	}
	accepted, err := s.ln.Accept()
	if err != nil {
		s.Fatal(err)
	}
	_ = conn.SetDeadline(time.Now().Add(testTimeout))
	s.Cleanup(func() { _ = conn.Close() })
	if s.site != nil {
		mine, theirs = s.site.Encrypt(s, conn, accepted)
		return mine, s.wrap(theirs)
	}
	return conn.(*net.TCPConn), s.wrap(accepted) //nolint:errcheck // always TCP
}

func (j testRelay) await(t *testing.T) relay.End {
	t.Helper()
	select {
	case end := <-j.ended:
		return end
	case <-time.After(testTimeout):
		t.Fatalf("the relay has not ended within %s", testTimeout)
		return relay.End{}
	}
}

func requireEnd(t *testing.T, got, want relay.End) {
	t.Helper()
	if got.Writing != want.Writing || !errors.Is(got.Err, want.Err) {
		t.Errorf("ended with writing %v: %v; want %v: %v", got.Writing, got.Err, want.Writing, want.Err)
	}
}

// send writes total bytes in random pieces, then half-closes.
func send(conn tlstest.Socket, seed uint64, total int) (sum []byte, err error) {
	random := rand.New(rand.NewPCG(seed, 0))
	hashed := crc32.NewIEEE()
	for total > 0 {
		b := pattern(random.IntN(period), min(total, 1+random.IntN(1<<random.IntN(18))))
		_, _ = hashed.Write(b)
		_ = conn.SetWriteDeadline(time.Now().Add(testTimeout))
		if _, err := conn.Write(b); err != nil {
			return nil, err
		}
		total -= len(b)
		if random.IntN(64) == 0 {
			time.Sleep(time.Duration(random.IntN(3)) * time.Millisecond)
		}
	}
	return hashed.Sum(nil), conn.CloseWrite()
}

// receive reads until EOF and pauses after each read. It fails only if the transfer stands still.
func receive(conn net.Conn, pause time.Duration) (sum []byte, err error) {
	hashed := crc32.NewIEEE()
	b := make([]byte, 100_000)
	for {
		_ = conn.SetReadDeadline(time.Now().Add(testTimeout))
		n, err := conn.Read(b)
		_, _ = hashed.Write(b[:n])
		if errors.Is(err, io.EOF) {
			return hashed.Sum(nil), nil
		}
		if err != nil {
			return nil, err
		}
		time.Sleep(pause)
	}
}

// exchange sends in both directions at once and compares checksums.
func exchange(t *testing.T, j testRelay, seed uint64, up, down int, pause time.Duration) {
	t.Helper()
	var transfers sync.WaitGroup
	for i, way := range []struct {
		from, to tlstest.Socket
		total    int
	}{{j.client, j.origin, up}, {j.origin, j.client, down}} {
		var sent, received []byte
		var sendErr, receiveErr error
		var both sync.WaitGroup
		both.Go(func() { sent, sendErr = send(way.from, seed+uint64(i), way.total) })
		both.Go(func() { received, receiveErr = receive(way.to, pause) })
		transfers.Go(func() {
			both.Wait()
			if err := errors.Join(sendErr, receiveErr); err != nil || !bytes.Equal(sent, received) {
				t.Errorf("direction %d, seed %d: content differs, or %v", i, seed, err)
			}
		})
	}
	transfers.Wait()
}

func TestContentArrivesBothWays(t *testing.T) {
	contract(t, func(s *fixture) {
		e := s.engine()
		var all sync.WaitGroup
		for i := range 20 {
			j := s.join(e, nil)
			seed := rand.Uint64()
			all.Go(func() {
				exchange(s.T, j, seed, 1<<i, 1<<(20-i), 0)
				requireEnd(s.T, j.await(s.T), relay.End{Err: io.EOF})
			})
		}
		all.Wait()
	})
}

func TestSlowReadersGetEverything(t *testing.T) {
	contract(t, func(s *fixture) {
		j := s.join(s.engine(), nil)
		exchange(s.T, j, rand.Uint64(), 20<<20, 20<<20, time.Millisecond)
		j.await(s.T)
	})
}

func TestResetIsReported(t *testing.T) {
	contract(t, func(s *fixture) {
		j := s.join(s.engine(), nil)
		_ = j.client.SetLinger(0)
		_ = j.client.Close()
		requireEnd(s.T, j.await(s.T), relay.End{Err: syscall.ECONNRESET})
	})
}

// A stalled reader blocks only its own sender.
func TestStalledReaderTimesOut(t *testing.T) {
	contract(t, func(s *fixture) {
		e := s.engine()
		j := s.join(e, func(client, _ *relay.SocketConfig) { client.WriteTimeout = 500 * time.Millisecond })
		beside := s.join(e, nil)
		const sockets = 32 << 20 // bytes: four buffers of the kernel
		sent := 0
		for b := make([]byte, 1<<20); ; {
			n, err := j.origin.Write(b)
			sent += n
			if err != nil {
				break
			}
			if sent > sockets {
				s.Fatalf("%d bytes went to a reader that reads none", sent)
			}
		}
		exchange(s.T, beside, 1, 1000, 1000, 0)
		requireEnd(s.T, j.await(s.T), relay.End{Writing: true, Err: os.ErrDeadlineExceeded})
		beside.await(s.T)
	})
}

func TestSilentSideTimesOut(t *testing.T) {
	contract(t, func(s *fixture) {
		const silence = waittest.Short
		began := time.Now()
		j := s.join(s.engine(), func(client, _ *relay.SocketConfig) { client.ReadTimeout = silence })
		for time.Since(began) < silence+time.Second {
			if _, err := j.client.Write([]byte("here")); err != nil {
				s.Fatalf("timed out while sending: %v", err)
			}
			time.Sleep(50 * time.Millisecond)
		}
		requireEnd(s.T, j.await(s.T), relay.End{Err: os.ErrDeadlineExceeded})
	})
}

// The caller can append a final message after the relayed bytes.
func TestDetachedSocketGivesItsBacklogBack(t *testing.T) {
	contract(t, func(s *fixture) {
		far, near := s.pair()
		socket := s.engine().Attach(near, relay.SocketConfig{OnDrain: func() {}})
		want := bytes.Repeat(pattern(0, 1<<20), 16) // more than the kernel takes
		socket.Write(want)
		go func() {
			conn, unsent, err := socket.Detach()
			if err != nil {
				s.Errorf("detach: %v", err)
				return
			}
			defer conn.Close()
			_, _ = conn.Write(append(unsent, "sorry"...))
		}()
		got, err := io.ReadAll(far)
		if err != nil || !bytes.Equal(got, append(want, "sorry"...)) {
			s.Errorf("read %d bytes, %v; want all %d, and why", len(got), err, len(want))
		}
	})
}

var errStop = errors.New("stop")

func TestManyRelaysDoNotLeak(t *testing.T) {
	contract(t, func(s *fixture) {
		e := s.engine()
		var all sync.WaitGroup
		for range 50 {
			all.Go(func() {
				for way := range 4 { // to end
					j := s.join(e, nil)
					switch way {
					case 0:
						_ = j.client.Close()
					case 1:
						_ = j.origin.SetLinger(0)
						_ = j.origin.Close()
					case 2:
						j.Stop(io.EOF)
					default:
						_, _ = j.client.Write([]byte("x"))
						_, _ = io.ReadFull(j.origin, make([]byte, 1))
						_ = j.origin.Close()
					}
					_ = j.client.Close()
					_ = j.origin.Close()
					j.await(s.T)
				}
			})
		}
		all.Wait()
	})
}

// An encrypted connection cannot be relayed by its descriptor.
func TestEncryptedConnectionsAreRelayed(t *testing.T) {
	s := newFixture(t, 0, func(c net.Conn) net.Conn { return encrypted{wrappedConn{c}} })
	j := s.join(s.engine(), nil)
	_, _ = j.client.Write([]byte("a"))
	b := make([]byte, 1)
	if _, err := io.ReadFull(j.origin, b); err != nil || b[0] != 'c' {
		t.Errorf("the origin read %q, %v; want c, since both connections add one", b, err)
	}
	j.Stop(io.EOF)
	j.await(t)
}

// encrypted adds one to each byte.
type encrypted struct{ wrappedConn }

func (e encrypted) Read(b []byte) (int, error) {
	n, err := e.Conn.Read(b)
	addOne(b[:n])
	return n, err
}

func (e encrypted) Write(b []byte) (int, error) {
	b = bytes.Clone(b)
	addOne(b)
	return e.Conn.Write(b)
}

func addOne(b []byte) {
	for i := range b {
		b[i]++
	}
}

// A goroutine relay holds its buffers for the whole session.
func TestEncryptedRelaysAreSmall(t *testing.T) {
	s := newFixture(t, 0, func(c net.Conn) net.Conn { return wrappedConn{c} })
	const relays = 200
	allocated := func() uint64 {
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.TotalAlloc
	}
	conns := make([]net.Conn, 2*relays)
	near := make([]net.Conn, 2*relays)
	for i := range near {
		conns[i], near[i] = s.pair()
	}
	e := s.engine()
	b := make([]byte, 1)
	joined := make([]*pipe, relays)
	before := allocated()
	for i := range joined {
		joined[i] = newPipe(e, [2]net.Conn(near[2*i:]), [2]relay.SocketConfig{})
	}
	for i := range conns {
		_, _ = conns[i].Write(b)
		if _, err := io.ReadFull(conns[i^1], b); err != nil {
			t.Fatal(err)
		}
	}
	if each := (allocated() - before) / relays; each > 40<<10 {
		t.Errorf("a relay takes %d KB; want two records of TLS, and little else", each>>10)
	}
	for _, r := range joined {
		r.Stop(io.EOF)
	}
}
