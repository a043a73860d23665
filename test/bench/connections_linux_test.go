//go:build full

package bench

import (
	"strconv"
	"testing"
	"time"

	"srsx/test/kit/loadtest"
)

const (
	connectCount = 300  // sessions a round
	heldCount    = 1500 // extra sessions for measuring memory
)

// connections measures the cost of session setup and the memory per session.
func connections(b *testing.B, r *report) {
	c := r.table("a session", nginx, haproxy)
	for _, kind := range []loadtest.Kind{loadtest.Play, loadtest.FLV} {
		b.Run(strconv.Itoa(int(kind)), func(b *testing.B) {
			connect(b, c, kind)
			b.ReportMetric(0, "ns/op") // results are in the table
		})
	}
}

func connect(b *testing.B, c *relayTable, kind loadtest.Kind) {
	b.Helper()
	d := loadtest.Start(b)
	cost := comparison{what: kind.String(), unit: "us of a core to connect", quote: quoted("a new session at a proxy", nginx, haproxy)}
	first := comparison{what: kind.String(), unit: "median ms to the first frame"}
	held := comparison{what: kind.String(), unit: "KB of memory", wanted: []target{{limit: 6}}}
	if kind == loadtest.FLV {
		cost.wanted = []target{{1.75, nginx}}
	}

	var relays []*tcpRelay
	for _, name := range append([]string{relaySrsx}, c.relays...) {
		relays = append(relays, startTCPRelay(b, name, protocolOf(kind), d))
	}

	for range tcpRounds {
		for _, relay := range relays {
			relay.awaitIdle(b)
			used, took := relay.connectCost(b, d, kind)
			cost.record(relay.name, used)
			first.record(relay.name, took)
		}
	}

	// Relays retain memory, so only a new process shows what a session needs.
	for _, relay := range relays {
		fresh := startTCPRelay(b, relay.name, protocolOf(kind), d)
		held.record(relay.name, fresh.sessionMemory(b, d, kind)/1000)
	}

	c.add(cost)
	c.add(first)
	c.add(held)
}

// connectCost opens and closes sessions. It returns the CPU time to open one, in us, and the median
// time until the first frame, in ms.
func (r *tcpRelay) connectCost(b *testing.B, d *loadtest.Driver, kind loadtest.Kind) (cost, firstFrame float64) {
	b.Helper()
	before := r.used(b)
	s := d.Open(b, loadtest.Clients{Kind: kind, Addr: r.addr, Count: connectCount, AtOnce: maxConnecting})
	defer s.Close()
	return (r.used(b) - before).Seconds() * 1e6 / connectCount, median(s.Took).Seconds() * 1000
}

// BenchmarkConnectAgainst compares the processor time to connect with that of another commit.
func BenchmarkConnectAgainst(b *testing.B) {
	for name, kind := range map[string]loadtest.Kind{"publish": loadtest.Publish, "play": loadtest.Play, "flv": loadtest.FLV} {
		b.Run(name, func(b *testing.B) {
			d := loadtest.Start(b)
			compareBuilds(b, func(binary string) func() float64 {
				peer := startProxyBinary(b, binary, d)
				relay := &tcpRelay{name: binary, pid: peer.PID(), addr: protocolOf(kind).pick(peer.RTMP, peer.HTTP)}
				return func() float64 {
					relay.awaitIdle(b)
					cost, _ := relay.connectCost(b, d, kind)
					return cost
				}
			})
		})
	}
}

// sessionMemory returns the bytes that one more active session uses. A first group of
// sessions absorbs the relay's fixed costs.
func (r *tcpRelay) sessionMemory(b *testing.B, d *loadtest.Driver, kind loadtest.Kind) float64 {
	b.Helper()
	var held [2]float64
	for i, count := range []int{heldCount / 3, heldCount} {
		s := d.Open(b, loadtest.Clients{Kind: kind, Addr: r.addr, Count: count, AtOnce: maxConnecting})
		defer s.Close()
		defer s.Start(loadtest.Load{Frame: 8333, PerSecond: 3})()
		time.Sleep(tcpWindow)
		held[i] = settledMemory(b, r.pid)
	}
	return (held[1] - held[0]) / heldCount
}

// awaitIdle waits until the relay has cleaned up closed sessions, which costs CPU time.
func (r *tcpRelay) awaitIdle(b *testing.B) {
	b.Helper()
	const poll, idle = 200 * time.Millisecond, 10 * time.Millisecond // idle is CPU time per poll
	for before := r.used(b); ; {
		time.Sleep(poll)
		now := r.used(b)
		if now-before < idle {
			return
		}
		before = now
	}
}
