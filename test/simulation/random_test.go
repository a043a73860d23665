package simulation

import (
	"encoding/binary"
	"math/rand/v2"
	"time"
)

// seededRand derives randomness from a seed, a key and the fake time. It must not depend on call
// order: goroutines race even on a fake clock, and seeds would not replay.
type seededRand uint64

// forEvent returns the random source of one event.
func (d seededRand) forEvent(about ...string) *rand.Rand {
	const offset, prime = 14695981039346656037, 1099511628211 // FNV-1a, 64 bit
	var now [8]byte
	binary.LittleEndian.PutUint64(now[:], uint64(time.Now().UnixNano()))
	h := uint64(offset)
	for _, part := range append(about, string(now[:])) {
		for _, b := range []byte(part) {
			h = (h ^ uint64(b)) * prime
		}
		h = (h ^ 0xff) * prime
	}
	return rand.New(rand.NewPCG(uint64(d), h))
}

// forActor returns a random source that one goroutine uses sequentially.
func (d seededRand) forActor(actor string) *rand.Rand { return d.forEvent(actor) }

// between returns a random duration. Nanosecond resolution makes simultaneous events unlikely.
func between(r *rand.Rand, least, limit time.Duration) time.Duration {
	return least + time.Duration(r.Int64N(int64(limit-least)+1))
}

func chance(r *rand.Rand, percent int) bool { return r.IntN(100) < percent }
