//go:build full

package bench

import (
	"testing"
	"time"

	"srsx/test/kit/loadtest"
)

// tlsLabel names a kind of live session with TLS.
func tlsLabel(kind loadtest.Kind) string {
	return [...]string{loadtest.Publish: "RTMPS publish", loadtest.Play: "RTMPS play", loadtest.FLV: "HTTPS-FLV"}[kind]
}

// tlsLive compares proxies of live media. The clients' TLS takes as much CPU time as the relay's, so
// there are half as many sessions as without it.
func tlsLive(b *testing.B, r *report) {
	site := newTLSSite(b)
	c := r.table("at a proxy", nginx, haproxy)
	cost := cpuCost(quoted("RTMP and HTTP-FLV at a proxy, with TLS", nginx, haproxy), target{0.85, nginx})

	for _, load := range []liveLoad{{loadtest.Publish, 100, 2}, {loadtest.Play, 25, 8}, {loadtest.FLV, 100, 2}, {loadtest.FLV, 25, 8}} {
		row := load.row(cost)
		row.name = load.named(tlsLabel(load.kind))
		c.measure(b, site.wrapped(site.relays(protocolOf(load.kind))), row)
	}
}

// tlsFan compares edges: one stream, many viewers.
func tlsFan(b *testing.B, r *report) {
	site := newTLSSite(b)
	c := r.table("at an edge", nginxPair)
	cost := cpuCost(quoted("RTMP and HTTP-FLV at an edge, with TLS", nginxPair), target{0.5, nginxPair})

	c.measure(b, site.wrapped(site.edges(overFLV)), fanRow("HTTPS-FLV", loadtest.FLV, 250, 2, cost))
	c.measure(b, site.wrapped(site.edges(overRTMP)), fanRow("RTMPS", loadtest.Play, 100, 8, cost))
}

// tlsHandshakes compares connections to an HTTPS port that end after the handshake.
func tlsHandshakes(b *testing.B, r *report) {
	site := newTLSSite(b)
	c := r.table("a TLS handshake", nginx)
	row := func(name string, resume bool, wanted ...target) tcpRow {
		return tcpRow{
			name: name, figures: []tcpFigure{{unit: "us of a core each", of: perAnswer, wanted: wanted}},
			open: func(tb testing.TB, _ *loadtest.Driver, relay *tcpRelay) traffic {
				return loadtest.NewHandshakes(tb, relay.addr, site.ca.Trust(tlsName), maxConnecting, resume)
			},
		}
	}
	c.measure(b, site.relays(fromCache), row("new, ECDSA P-256", false, target{1.2, nginx}), row("resumed", true, target{1.2, nginx}))
	site.ca.IssueRSA(b, site.file, tlsName)
	c.measure(b, site.relays(fromCache), row("new, RSA-2048", false))
}

// tlsCrowd compares how long handshakes hold up the media of other sessions.
func tlsCrowd(b *testing.B, r *report) {
	site := newTLSSite(b)
	r.table("media beside handshakes", nginx, haproxy).measure(b, site.wrapped(site.relays(overRTMP)), tcpRow{
		name: "RTMPS play, 50 sessions", load: loadtest.Stream(2),
		figures: []tcpFigure{{unit: "latency, p50 ms", of: latencyP50}, {unit: "latency, p99 ms", of: latencyP99}},
		open: func(tb testing.TB, d *loadtest.Driver, relay *tcpRelay) traffic {
			sessions := d.Open(tb, loadtest.Clients{Kind: loadtest.Play, Addr: relay.addr, Count: 50, AtOnce: maxConnecting})
			return crowded{sessions, tb, site, relay}
		},
	})
}

// crowded is traffic beside 300 handshakes at a time.
type crowded struct {
	traffic

	tb    testing.TB
	site  tlsSite
	relay *tcpRelay
}

func (c crowded) Start(l loadtest.Load) func() int {
	const atOnce = 300
	stopHellos := loadtest.Hellos(c.tb, c.relay.tlsAddr, c.site.ca.Trust(tlsName), atOnce)
	stop := c.traffic.Start(l)
	return func() int {
		if answers := stopHellos(); answers < 2*atOnce {
			c.tb.Errorf("%s answered only %d hellos", c.relay.name, answers)
		}
		return stop()
	}
}

// tlsMemory compares the memory of one more viewer, at a proxy and at an edge.
func tlsMemory(b *testing.B, r *report) {
	site := newTLSSite(b)
	c := r.table("a TLS viewer", nginx, nginxPair)
	for _, at := range []struct {
		name, other string
		start       func(protocol) startFunc
		held        func(*tcpRelay, *testing.B, *loadtest.Driver, loadtest.Kind) float64
	}{
		{"a proxy", nginx, site.relays, (*tcpRelay).sessionMemory},
		{"an edge", nginxPair, site.edges, (*tcpRelay).viewerMemory},
	} {
		for _, kind := range []loadtest.Kind{loadtest.Play, loadtest.FLV} {
			row := comparison{what: tlsLabel(kind) + " at " + at.name, unit: "KB held", by: make(map[string]float64), wanted: []target{{limit: 24}}}
			b.Run(row.what, func(b *testing.B) {
				d := loadtest.Start(b)
				start := site.wrapped(at.start(protocolOf(kind)))
				for _, name := range []string{relaySrsx, at.other} {
					row.by[name] = at.held(start(b, name, d), b, d, kind) / 1000
				}
				c.add(row)
				b.ReportMetric(0, "ns/op") // results are in the table
			})
		}
	}
}

// viewerMemory returns the bytes that one more viewer of an edge uses while media flows. A first
// group of viewers absorbs the fixed costs.
func (r *tcpRelay) viewerMemory(b *testing.B, d *loadtest.Driver, kind loadtest.Kind) float64 {
	b.Helper()
	var held [2]float64
	for i, count := range []int{heldCount / 3, heldCount} {
		f := r.fan(b, d, kind, count)
		defer f.Close()
		stop := f.Start(loadtest.Load{Frame: 8333, PerSecond: 5})
		time.Sleep(tcpWindow)
		held[i] = settledMemory(b, r.pid)
		if r.back != nil {
			held[i] += anonMemory(b, r.back.pid)
		}
		if lost, t := stop(), f.Take(); lost+t.Lost+t.Bad > 0 {
			b.Errorf("%s lost or corrupted %d frames", r.name, lost+t.Lost+t.Bad)
		}
	}
	return (held[1] - held[0]) / heldCount
}

// measure adds the figures of each load to the table.
func (c *relayTable) measure(b *testing.B, start startFunc, rows ...tcpRow) {
	for _, w := range rows {
		b.Run(w.name, func(b *testing.B) {
			w.measure(b, start, c)
			b.ReportMetric(0, "ns/op") // results are in the table
		})
	}
}
