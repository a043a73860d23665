package bench

import (
	"strconv"
	"testing"
	"time"

	"srsx/test/loadtest"
)

const (
	connectCount = 300  // sessions a round
	heldCount    = 1500 // extra sessions for measuring memory
)

// connections measures the cost of session setup and the memory per session.
func connections(b *testing.B, r *report) {
	c := r.table("a session", tcpRelays(overRTMP)...)
	for _, kind := range []loadtest.Kind{loadtest.Publish, loadtest.Play, loadtest.FLV} {
		b.Run(strconv.Itoa(int(kind)), func(b *testing.B) {
			connect(b, c, kind)
			b.ReportMetric(0, "ns/op") // results are in the table
		})
	}
}

func connect(b *testing.B, c *relayTable, kind loadtest.Kind) {
	b.Helper()
	d := loadtest.Start(b)
	costs := make(map[string][]float64)
	firsts := make(map[string][]float64)
	held := make(map[string][]float64)
	for round := range tcpRounds {
		b.Run(strconv.Itoa(round), func(b *testing.B) { // relays retain memory, so each round starts new ones
			for _, name := range append([]string{relayDirect, relaySrsx}, c.relays...) {
				relay := startTCPRelay(b, name, protocolOf(kind), d)
				if relay == nil {
					continue
				}
				if relay.pid > 0 {
					held[name] = append(held[name], relay.sessionMemory(b, d, kind)/1000)
					relay.awaitIdle(b)
				}
				cost, first := relay.connectCost(b, d, kind)
				costs[name] = append(costs[name], cost)
				firsts[name] = append(firsts[name], first)
			}
			b.ReportMetric(0, "ns/op") // results are in the table
		})
	}
	row := func(unit string, rounds map[string][]float64, wanted ...target) comparison {
		r := comparison{what: kind.String(), unit: unit, by: make(map[string]float64), wanted: wanted}
		for relay, each := range rounds {
			r.by[relay] = middle(each)
		}
		return r
	}
	first := row("added to the first frame, p50 ms", firsts)
	cost := row("us of a core to connect", costs, target{0.6, srsProxy})
	if kind == loadtest.FLV {
		first.wanted = []target{{limit: 3}}
		cost.wanted = append(cost.wanted, target{1.75, nginx})
	}
	first.subtractDirect()
	c.add(cost)
	c.add(first)
	c.add(row("KB held while relaying", held, target{limit: 6}))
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
	atOnce := maxConnecting
	if r.name == nginxRTMP { // each set-up waits 90 ms
		atOnce = fanAtOnce
	}
	var held [2]float64
	for i, count := range []int{heldCount / 3, heldCount} {
		s := d.Open(b, loadtest.Clients{Kind: kind, Addr: r.addr, Count: count, AtOnce: atOnce})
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
