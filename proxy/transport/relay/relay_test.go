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
	"srsx/test/proxytest"
	"srsx/test/tlstest"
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
	relay.Relay
	client, origin tlstest.Socket
	ended          chan relay.End
}

func (s *fixture) engine() *relay.Engine { return relay.New(s.tick) }

// join starts a relay. change and ended are optional.
func (s *fixture) join(e *relay.Engine, change func(client, origin *relay.Side), ended func(relay.End)) testRelay {
	s.Helper()
	j := testRelay{ended: make(chan relay.End, 1)}
	var client, origin relay.Side
	j.client, client.Conn = s.pair()
	j.origin, origin.Conn = s.pair()
	if change != nil {
		change(&client, &origin)
	}
	j.Relay = e.Join(client, origin, func(end relay.End) {
		if ended != nil {
			ended(end)
		}
		j.ended <- end
	})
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

const anySide = -1

func requireEnd(t *testing.T, got, want relay.End) {
	t.Helper()
	if (want.Side != anySide && got.Side != want.Side) || got.Writing != want.Writing || !errors.Is(got.Err, want.Err) {
		t.Errorf("ended by side %d, writing %v: %v; want %d, %v: %v", got.Side, got.Writing, got.Err, want.Side, want.Writing, want.Err)
	}
}

// send writes total bytes in random pieces, then half-closes.
func send(conn tlstest.Socket, seed uint64, total int) (sum []byte, err error) {
	random := rand.New(rand.NewPCG(seed, 0))
	hashed := crc32.NewIEEE()
	for total > 0 {
		b := pattern(random.IntN(period), min(total, 1+random.IntN(1<<random.IntN(18))))
		_, _ = hashed.Write(b)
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

// receive reads until EOF and pauses after each read.
func receive(conn net.Conn, pause time.Duration) (sum []byte, err error) {
	hashed := crc32.NewIEEE()
	b := make([]byte, 100_000)
	for {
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

func allowHalfClose(client, origin *relay.Side) {
	client.HalfCloseTimeout = testTimeout
	origin.HalfCloseTimeout = testTimeout
}

func TestContentArrivesBothWays(t *testing.T) {
	contract(t, func(s *fixture) {
		e := s.engine()
		var all sync.WaitGroup
		for i := range 20 {
			j := s.join(e, allowHalfClose, nil)
			seed := rand.Uint64()
			all.Go(func() {
				exchange(s.T, j, seed, 1<<i, 1<<(20-i), 0)
				requireEnd(s.T, j.await(s.T), relay.End{Side: anySide, Err: io.EOF})
			})
		}
		all.Wait()
	})
}

func TestSlowReadersGetEverything(t *testing.T) {
	contract(t, func(s *fixture) {
		j := s.join(s.engine(), allowHalfClose, nil)
		exchange(s.T, j, rand.Uint64(), 20<<20, 20<<20, time.Millisecond)
		j.await(s.T)
	})
}

func TestHalfClosedSideGetsALongTail(t *testing.T) {
	contract(t, func(s *fixture) {
		j := s.join(s.engine(), allowHalfClose, nil)
		if _, err := j.client.Write([]byte("all of it, please")); err != nil {
			s.Fatal(err)
		}
		_ = j.client.CloseWrite()
		if asked, err := io.ReadAll(j.origin); err != nil || string(asked) != "all of it, please" {
			s.Fatalf("the origin read %q, %v", asked, err)
		}
		var sent []byte
		var sending sync.WaitGroup
		sending.Go(func() { sent, _ = send(j.origin, 1, 24<<20) })
		received, err := receive(j.client, 0)
		sending.Wait()
		if err != nil || !bytes.Equal(sent, received) {
			s.Errorf("the tail differs, or %v", err)
		}
		requireEnd(s.T, j.await(s.T), relay.End{Side: relay.Client, Err: io.EOF})
	})
}

func TestHalfCloseTimesOut(t *testing.T) {
	contract(t, func(s *fixture) {
		for _, halfClose := range []time.Duration{0, 50 * time.Millisecond} {
			j := s.join(s.engine(), func(client, _ *relay.Side) { client.HalfCloseTimeout = halfClose }, nil)
			_, _ = j.client.Write([]byte("bye"))
			_ = j.client.CloseWrite()
			requireEnd(s.T, j.await(s.T), relay.End{Side: relay.Client, Err: io.EOF})
			if last, err := io.ReadAll(j.origin); err != nil || string(last) != "bye" {
				s.Errorf("the origin read %q, %v; want all bytes", last, err)
			}
		}
	})
}

func TestResetIsPassedOn(t *testing.T) {
	contract(t, func(s *fixture) {
		j := s.join(s.engine(), allowHalfClose, nil)
		_ = j.client.SetLinger(0)
		_ = j.client.Close()
		requireEnd(s.T, j.await(s.T), relay.End{Side: relay.Client, Err: syscall.ECONNRESET})
		if _, err := j.origin.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			s.Errorf("the origin read %v; want a reset", err)
		}
	})
}

// A stalled reader blocks only its own sender.
func TestStalledReaderTimesOut(t *testing.T) {
	contract(t, func(s *fixture) {
		e := s.engine()
		j := s.join(e, func(client, _ *relay.Side) { client.WriteTimeout = 500 * time.Millisecond }, nil)
		beside := s.join(e, allowHalfClose, nil)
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
		requireEnd(s.T, j.await(s.T), relay.End{Side: relay.Client, Writing: true, Err: os.ErrDeadlineExceeded})
		beside.await(s.T)
	})
}

func TestSilentSideTimesOut(t *testing.T) {
	contract(t, func(s *fixture) {
		const silence = 3 * time.Second // longer than the stalls of a busy machine
		began := time.Now()
		j := s.join(s.engine(), func(client, _ *relay.Side) { client.ReadTimeout = silence }, nil)
		for time.Since(began) < silence+time.Second {
			if _, err := j.client.Write([]byte("here")); err != nil {
				s.Fatalf("timed out while sending: %v", err)
			}
			time.Sleep(50 * time.Millisecond)
		}
		requireEnd(s.T, j.await(s.T), relay.End{Side: relay.Client, Err: os.ErrDeadlineExceeded})
	})
}

// The caller can append a final message after the relayed bytes.
func TestStoppedRelayGivesItsConnectionsBack(t *testing.T) {
	reason := errors.New("kicked")
	contract(t, func(s *fixture) {
		j := s.join(s.engine(), nil, func(end relay.End) {
			conn, unsent, err := end.Take(relay.Client)
			if err != nil {
				s.Errorf("take the client's connection: %v", err)
				return
			}
			defer conn.Close()
			_, _ = conn.Write(append(unsent, "sorry"...))
		})
		if _, err := j.origin.Write([]byte("media ")); err != nil {
			s.Fatal(err)
		}
		if _, err := io.ReadFull(j.client, make([]byte, 3)); err != nil {
			s.Fatal(err)
		}
		j.Stop(reason)
		j.Stop(errors.New("again"))
		requireEnd(s.T, j.await(s.T), relay.End{Side: anySide, Err: reason})
		if rest, err := io.ReadAll(j.client); err != nil || string(rest) != "ia sorry" {
			s.Errorf("the client read %q, %v; want the rest, and why", rest, err)
		}
		if _, err := j.origin.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			s.Errorf("the origin read %v; want EOF", err)
		}
	})
}

// lines passes complete lines in upper case and fails at "stop".
func lines(b []byte) (pass int, err error) {
	for line := range bytes.Lines(b) {
		if !bytes.HasSuffix(line, []byte("\n")) {
			break
		}
		if bytes.Equal(line, []byte("stop\n")) {
			return pass, errStop
		}
		copy(line, bytes.ToUpper(line))
		pass += len(line)
	}
	return pass, nil
}

var errStop = errors.New("stop")

func TestFilterDecidesWhatPasses(t *testing.T) {
	contract(t, func(s *fixture) {
		var held []byte
		j := s.join(s.engine(), func(client, _ *relay.Side) {
			client.Filter = lines
			client.Buffered = []byte("ahead\nof")
		}, func(end relay.End) { held = end.Held(relay.Client) })
		for _, piece := range []string{" all\nhal", "f a line", "\nlast\nstop\nnever"} {
			if _, err := j.client.Write([]byte(piece)); err != nil {
				s.Fatal(err)
			}
			time.Sleep(time.Millisecond) // mostly a read each
		}
		received, err := io.ReadAll(j.origin)
		if want := "AHEAD\nOF ALL\nHALF A LINE\nLAST\n"; err != nil || string(received) != want {
			s.Errorf("the origin read %q, %v; want %q", received, err, want)
		}
		requireEnd(s.T, j.await(s.T), relay.End{Side: relay.Client, Err: errStop})
		if !bytes.HasPrefix(held, []byte("stop\n")) {
			s.Errorf("held back %q; want the word and what came after it", held)
		}
	})
}

func TestHeldBytesAreBounded(t *testing.T) {
	contract(t, func(s *fixture) {
		j := s.join(s.engine(), func(client, _ *relay.Side) { client.Filter = lines }, nil)
		_, err := j.client.Write(make([]byte, 1<<20))
		requireEnd(s.T, j.await(s.T), relay.End{Side: relay.Client, Err: relay.ErrHeld})
		_ = err // it may have been reset meanwhile
	})
}

func TestManyRelaysDoNotLeak(t *testing.T) {
	contract(t, func(s *fixture) {
		e := s.engine()
		var all sync.WaitGroup
		for range 50 {
			all.Go(func() {
				for way := range 4 { // to end
					j := s.join(e, nil, nil)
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
					j.await(s.T)
					_ = j.client.Close()
					_ = j.origin.Close()
				}
			})
		}
		all.Wait()
	})
}

// An encrypted connection cannot be relayed by its descriptor.
func TestEncryptedConnectionsAreRelayed(t *testing.T) {
	s := newFixture(t, 0, func(c net.Conn) net.Conn { return encrypted{wrappedConn{c}} })
	j := s.join(s.engine(), nil, nil)
	_, _ = j.client.Write([]byte("a"))
	b := make([]byte, 1)
	if _, err := io.ReadFull(j.origin, b); err != nil || b[0] != 'c' {
		t.Errorf("the origin read %q, %v; want c, since both connections add one", b, err)
	}
	_ = j.client.Close()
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
	sides := make([]relay.Side, 2*relays)
	for i := range sides {
		conns[i], sides[i].Conn = s.pair()
	}
	e := s.engine()
	ended := make(chan relay.End, relays)
	b := make([]byte, 1)
	joined := make([]relay.Relay, relays)
	before := allocated()
	for i := range joined {
		joined[i] = e.Join(sides[2*i], sides[2*i+1], func(end relay.End) { ended <- end })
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
		<-ended
	}
}
