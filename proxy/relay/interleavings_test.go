package relay_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"

	"srsx/proxy/relay"
)

// period is the length of the test pattern. It is prime, so no buffer size divides it.
const period = 1_048_583

var patternTwice = func() []byte {
	b := make([]byte, period)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return bytes.Repeat(b, 2)
}()

// pattern returns up to 1 MB of an endless random stream.
func pattern(offset, n int) []byte { return patternTwice[offset%period:][:n] }

// babble writes pieces and pauses until it has had enough. It may leave by a reset.
func babble(conn *net.TCPConn, random *rand.Rand) (said int, left bool) {
	for range random.IntN(40) {
		switch random.IntN(60) {
		case 0:
			_ = conn.SetLinger(0)
			_ = conn.Close()
			return said, true
		case 1, 2, 3, 4, 5:
			time.Sleep(time.Duration(random.IntN(3000)) * time.Microsecond)
		default:
		}
		n, err := conn.Write(pattern(said, 1+random.IntN(1<<random.IntN(21))))
		if said += n; err != nil {
			return said, false // the other end has left
		}
	}
	_ = conn.CloseWrite()
	return said, false
}

var errSpoilt = errors.New("it is not what was said")

// attend reads to the end, with pauses, or no more than so many bytes.
func attend(conn *net.TCPConn, random *rand.Rand, most int) (heard int, err error) {
	b := make([]byte, 1<<16)
	for heard < most {
		if random.IntN(60) == 0 {
			time.Sleep(time.Duration(random.IntN(20)) * time.Millisecond)
		}
		n, err := conn.Read(b[:1+random.IntN(len(b))])
		if !bytes.Equal(b[:n], pattern(heard, n)) {
			return heard, errSpoilt
		}
		if heard += n; err != nil {
			return heard, err
		}
	}
	return heard, nil
}

// Whatever both ends do, and when, a relay ends, and once: each end hears the beginning of
// what the other said, and all of it unless one has left or the relay was stopped.
func TestAnyInterleavingEndsWell(t *testing.T) {
	contract(t, func(s *stand) {
		e := s.engine()
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				for range 12 {
					s.interleave(e, rand.Uint64())
				}
			})
		}
		all.Wait()
	})
}

func (s *stand) interleave(e *relay.Engine, seed uint64) {
	s.Helper()
	dice := rand.New(rand.NewPCG(seed, 0))
	stopped, deaf := dice.IntN(4) == 0, dice.IntN(8) // 0, 1: that end stops reading
	j := s.join(e, func(client, origin *relay.Side) {
		lasting(client, origin)
		if deaf < 2 {
			client.Patience, origin.Patience = 100*time.Millisecond, 100*time.Millisecond
		}
	}, nil)
	var said, heard [2]int
	var left [2]bool
	var errs [2]error
	var acting sync.WaitGroup
	for i, conn := range []*net.TCPConn{j.client, j.origin} {
		most := 1 << 40 // bytes
		if i == deaf {
			most = dice.IntN(1 << 18)
		}
		speaks, listens := rand.New(rand.NewPCG(seed, uint64(1+i))), rand.New(rand.NewPCG(seed, uint64(3+i)))
		acting.Go(func() { said[i], left[i] = babble(conn, speaks) })
		acting.Go(func() { heard[i], errs[i] = attend(conn, listens, most) })
	}
	if stopped {
		time.Sleep(time.Duration(dice.IntN(10)) * time.Millisecond)
		j.Stop(errStop)
	}
	acting.Wait()
	j.await(s.T)
	_, _ = j.client.Close(), j.origin.Close()
	whole := !stopped && deaf > 1 && !left[0] && !left[1]
	for i := range heard {
		if errors.Is(errs[i], errSpoilt) || heard[i] > said[1-i] || whole && (heard[i] < said[1-i] || !errors.Is(errs[i], io.EOF)) {
			s.Errorf("seed %d: side %d heard %d of %d bytes, %v; stopped %v, deaf %d, left %v", seed, i, heard[i], said[1-i], errs[i], stopped, deaf, left)
		}
	}
}

// What a Look had let pass when the relay was stopped is owed, and what it held back is held:
// nothing is lost, and nothing there twice.
func TestStopBetweenLookingAndWriting(t *testing.T) {
	s := newStand(t, 0, func(c net.Conn) net.Conn { return layered{c} }) // loops do nothing in between
	var j joined
	var owed, held []byte
	started := make(chan struct{})
	j = s.join(s.engine(), func(client, _ *relay.Side) {
		client.Ahead = []byte("ha")
		client.Look = func(b []byte) (pass int, err error) {
			if pass, err = lines(b); pass > 0 {
				<-started
				j.Stop(errStop)
			}
			return pass, err
		}
	}, func(end relay.End) {
		var origin net.Conn
		origin, owed, _ = end.Take(relay.Origin)
		held = end.Held(relay.Client)
		_ = origin.Close()
	})
	close(started)
	if _, err := j.client.Write([]byte("lf\nnext")); err != nil {
		t.Fatal(err)
	}
	requireEnd(t, j.await(t), relay.End{Side: whoever, Err: errStop})
	if string(owed) != "HALF\n" || string(held) != "next" {
		t.Errorf("owed %q, held back %q; want the line, and what follows it", owed, held)
	}
}
