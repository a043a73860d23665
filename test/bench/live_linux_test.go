//go:build full

package bench

import (
	"fmt"
	"testing"

	"srsx/test/kit/loadtest"
)

// liveLoad is a number of sessions at a proxy, each with its own [loadtest.Stream].
type liveLoad struct {
	kind     loadtest.Kind
	sessions int
	megabits int // a second, of each session's video
}

func (l liveLoad) named(label string) string {
	return fmt.Sprintf("%s, %d sessions of %d Mbit/s", label, l.sessions, l.megabits)
}

func (l liveLoad) row(figures ...tcpFigure) tcpRow {
	return tcpRow{
		name:    l.named(l.kind.String()),
		load:    loadtest.Stream(l.megabits),
		figures: figures,
		open: func(tb testing.TB, d *loadtest.Driver, relay *tcpRelay) traffic {
			return d.Open(tb, loadtest.Clients{Kind: l.kind, Addr: relay.addr, Count: l.sessions, AtOnce: maxConnecting})
		},
	}
}

func cpuCost(q quote, wanted ...target) tcpFigure {
	return tcpFigure{unit: unitPerGigabyte, of: perGigabyte, wanted: wanted, quote: q}
}

func medianLatency() tcpFigure { return tcpFigure{unit: "median latency in ms", of: latencyP50} }

// proxies starts relays without TLS. The flags are for srsx.
func proxies(of protocol, flags ...string) startFunc {
	return func(tb testing.TB, name string, d *loadtest.Driver) *tcpRelay {
		return startTCPRelay(tb, name, of, d, flags...)
	}
}

// liveRelays compares proxies of live media.
func liveRelays(b *testing.B, r *report) {
	c := r.table("at a proxy", nginx, haproxy, roleTCPBare)
	headline := quoted("RTMP and HTTP-FLV at a proxy", nginx, haproxy)
	cost := cpuCost(headline, target{0.85, nginx})

	publishers := liveLoad{loadtest.Publish, 200, 2}
	silent := publishers.row(cost)
	silent.name += " without sound"
	silent.load.Sound = false
	c.measure(b, proxies(overRTMP), silent, publishers.row(cpuCost(headline, target{0.75, nginx})))

	for _, load := range []liveLoad{
		{loadtest.Publish, 50, 8},
		{loadtest.FLV, 200, 2},
		{loadtest.FLV, 500, 2}, // a relay that is this busy rarely sleeps, so batching saves least
		{loadtest.FLV, 50, 8},
		{loadtest.Play, 50, 8},
	} {
		c.measure(b, proxies(protocolOf(load.kind)), load.row(cost))
	}

	players := liveLoad{loadtest.Play, 200, 2}
	c.measure(b, proxies(overRTMP), players.row(cost, medianLatency()))

	bursts := players.row(cost)
	bursts.name += " in bursts"
	bursts.load.InBursts = true
	c.measure(b, proxies(overRTMP), bursts)

	unbatched := players.row(cpuCost(quote{}), medianLatency())
	unbatched.name += " with `-relay-tick 0`"
	c.measure(b, proxies(overRTMP, "-relay-tick", "0"), unbatched)
}

// throughput compares a few sessions that send as fast as the relay takes it.
func throughput(b *testing.B, r *report) {
	c := r.table("4 sessions at full speed", nginx, haproxy, roleTCPSplice)
	speed := tcpFigure{unit: "MB/s", of: megabytes, more: true, wanted: []target{{1.2, nginx}}}

	for _, kind := range []loadtest.Kind{loadtest.Publish, loadtest.Play, loadtest.FLV} {
		row := liveLoad{kind: kind, sessions: 4}.row(cpuCost(quote{}), speed)
		row.name = kind.String()
		row.load = loadtest.Load{Frame: 16384}
		c.measure(b, proxies(protocolOf(kind)), row)
	}
}

// besideSRSProxy compares srsx with the proxy that comes with SRS.
func besideSRSProxy(b *testing.B, r *report) {
	c := r.table("at a proxy", srsProxy)

	for _, kind := range []loadtest.Kind{loadtest.Publish, loadtest.Play, loadtest.FLV} {
		c.measure(b, proxies(protocolOf(kind)), liveLoad{kind, 200, 2}.row(cpuCost(quote{}, target{0.25, srsProxy})))
	}
}
