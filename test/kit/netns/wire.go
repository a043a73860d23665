//go:build linux

package netns

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Conditions describe a [Line]. They hold in each direction.
type Conditions struct {
	RoundTrip        time.Duration
	UDPLoss, TCPLoss float64 // percent of the packets, at random
	Rate             int     // bit/s for each connection; 0: no limit
}

const (
	// queueTime is how long a packet may wait for the rate limit before it is dropped, as in a modem.
	queueTime = 200 * time.Millisecond
	// resolution is the least time between two deliveries. Batches save most of the CPU time.
	resolution = 4 * time.Millisecond
)

// packet is an IP packet without options (RFC 791, section 3.1).
type packet []byte

// flow has the addresses and ports of a packet.
type flow [12]byte

func (p packet) isIPv4() bool            { return len(p) >= 24 && p[0]>>4 == 4 }
func (p packet) isTCP() bool             { return p[9] == unix.IPPROTO_TCP }
func (p packet) flow() flow              { return flow(p[12:]) }
func (p packet) destination() netip.Addr { return netip.AddrFrom4([4]byte(p[16:])) }

// wire carries what one host sends over a line.
type wire struct {
	Conditions

	arrive func(packet)
	busy   map[flow]time.Time // until when the rate limit sends earlier packets; only for send
	sent   chan struct{}      // capacity 1

	mu       sync.Mutex
	inFlight []flight // guarded by mu; by the time of arrival
}

type flight struct {
	packet packet
	due    time.Time
}

func newWire(with Conditions, arrive func(packet)) *wire {
	return &wire{Conditions: with, arrive: arrive, busy: make(map[flow]time.Time), sent: make(chan struct{}, 1)}
}

// send is for one goroutine.
func (w *wire) send(p packet) {
	loss := w.UDPLoss
	if p.isTCP() {
		loss = w.TCPLoss
	}

	now := time.Now()
	wait := max(0, w.busy[p.flow()].Sub(now))
	if wait > queueTime || rand.Float64()*100 < loss {
		return
	}

	if w.Rate > 0 {
		wait += time.Duration(8*len(p)) * time.Second / time.Duration(w.Rate)
		w.busy[p.flow()] = now.Add(wait)
	}

	due := now.Add(wait + w.RoundTrip/2)

	w.mu.Lock()
	w.inFlight = slices.Insert(w.inFlight, w.dueByLocked(due), flight{p, due})
	w.mu.Unlock()

	select {
	case w.sent <- struct{}{}:
	default:
	}
}

// dueByLocked counts the packets that have arrived at a time.
func (w *wire) dueByLocked(t time.Time) int {
	count, _ := slices.BinarySearchFunc(w.inFlight, t.Add(1), func(f flight, after time.Time) int { return f.due.Compare(after) })
	return count
}

// deliver runs until ctx ends.
func (w *wire) deliver(ctx context.Context) {
	for ctx.Err() == nil {
		time.Sleep(resolution)

		w.mu.Lock()
		arrived := w.inFlight[:w.dueByLocked(time.Now())]
		w.inFlight = w.inFlight[len(arrived):]
		isEmpty := len(w.inFlight) == 0
		w.mu.Unlock()

		for _, f := range arrived {
			w.arrive(f.packet)
		}

		if isEmpty {
			select {
			case <-w.sent:
			case <-ctx.Done():
			}
		}
	}
}
