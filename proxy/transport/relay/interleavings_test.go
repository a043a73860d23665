package relay_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"srsx/proxy/transport/relay"
	"srsx/test/kit/tlstest"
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

// writeRandomly writes random pieces with pauses. It sometimes resets the connection.
func writeRandomly(conn tlstest.Socket, random *rand.Rand) (sent int, left bool) {
	for range random.IntN(40) {
		switch random.IntN(60) {
		case 0:
			_ = conn.SetLinger(0)
			_ = conn.Close()
			return sent, true
		case 1, 2, 3, 4, 5:
			time.Sleep(time.Duration(random.IntN(3000)) * time.Microsecond)
		default:
		}
		n, err := conn.Write(pattern(sent, 1+random.IntN(1<<random.IntN(21))))
		sent += n
		if err != nil {
			return sent, false // the other end has left
		}
	}
	_ = conn.CloseWrite()
	return sent, false
}

var errCorrupt = errors.New("corrupt data")

// readRandomly reads with pauses, until EOF or the limit.
func readRandomly(conn tlstest.Socket, random *rand.Rand, limit int) (received int, err error) {
	b := make([]byte, 1<<16)
	for received < limit {
		if random.IntN(60) == 0 {
			time.Sleep(time.Duration(random.IntN(20)) * time.Millisecond)
		}
		n, err := conn.Read(b[:1+random.IntN(len(b))])
		if !bytes.Equal(b[:n], pattern(received, n)) {
			return received, errCorrupt
		}
		received += n
		if err != nil {
			return received, err
		}
	}
	return received, nil
}

// Under any timing a relay ends exactly once. Each side receives a prefix of the other's bytes, and
// all of them unless a side left or the relay was stopped.
func TestRandomInterleavingsEndCleanly(t *testing.T) {
	contract(t, func(s *fixture) {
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

func (s *fixture) interleave(e *relay.Engine, seed uint64) {
	s.Helper()
	random := rand.New(rand.NewPCG(seed, 0))
	stopped := random.IntN(4) == 0 // 0, 1: that end stops reading
	stalled := random.IntN(8)
	j := s.join(e, func(client, origin *relay.SocketConfig) {
		if stalled < 2 {
			client.WriteTimeout = 100 * time.Millisecond
			origin.WriteTimeout = 100 * time.Millisecond
		}
	})
	var sent, received [2]int
	var left [2]bool
	var errs [2]error
	var acting sync.WaitGroup
	for i, conn := range []tlstest.Socket{j.client, j.origin} {
		limit := 1 << 40 // bytes
		if i == stalled {
			limit = random.IntN(1 << 18)
		}
		writeRand := rand.New(rand.NewPCG(seed, uint64(1+i)))
		readRand := rand.New(rand.NewPCG(seed, uint64(3+i)))
		acting.Go(func() { sent[i], left[i] = writeRandomly(conn, writeRand) })
		acting.Go(func() { received[i], errs[i] = readRandomly(conn, readRand, limit) })
	}
	if stopped {
		time.Sleep(time.Duration(random.IntN(10)) * time.Millisecond)
		j.Stop(errStop)
	}
	acting.Wait()
	_ = j.client.Close()
	_ = j.origin.Close()
	j.Stop(errStop)
	j.await(s.T)
	whole := !stopped && stalled > 1 && !left[0] && !left[1]
	for i := range received {
		if errors.Is(errs[i], errCorrupt) || received[i] > sent[1-i] || (whole && (received[i] < sent[1-i] || !errors.Is(errs[i], io.EOF))) {
			s.Errorf("seed %d: side %d received %d of %d bytes, %v; stopped %v, stalled %d, left %v", seed, i, received[i], sent[1-i], errs[i], stopped, stalled, left)
		}
	}
}
