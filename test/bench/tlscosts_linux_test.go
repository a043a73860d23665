//go:build full

package bench

import (
	"testing"

	"srsx/test/kit/loadtest"
)

// TestTLSCosts holds sessions with TLS to the system calls of plain ones, and to no goroutines.
func TestTLSCosts(t *testing.T) {
	t.Parallel()

	site := newTLSSite(t)
	load := loadtest.Load{Frame: 8333, PerSecond: costRate, Group: 60}
	for _, c := range []struct {
		kind  loadtest.Kind
		role  string
		limit costs
	}{
		{loadtest.Publish, "proxy", costs{2.8, 3.3, 50}}, // crypto/tls allocates 24 bytes for each attempt to read
		{loadtest.FLV, "proxy", costs{2.8, 0.8, 50}},
		{loadtest.FLV, "edge", costs{1.5, 0.8, 50}},
	} {
		t.Run(tlsLabel(c.kind)+" at role "+c.role, func(t *testing.T) {
			t.Parallel()

			d := loadtest.Start(t)
			p := startProxy(t, d, "-cert", site.file, "-role", c.role, "-edge-merge", "0ms")
			clients := loadtest.Clients{Kind: c.kind, Addr: site.wrap(t, protocolOf(c.kind).pick(p.RTMP, p.HTTP)), Count: costSessions, AtOnce: maxConnecting}
			idle := allocations(t, p)
			before := inUse(t, p)
			goroutines := p.Metric(t, "go_goroutines", "")
			var sessions traffic
			if c.role == "edge" {
				sessions = d.Fan(t, clients)
			} else {
				sessions = d.Open(t, clients)
			}
			got := costs{held: (inUse(t, p) - before) / costSessions / 1000}
			if more := p.Metric(t, "go_goroutines", "") - goroutines; more > costSessions/4 {
				t.Errorf("%d sessions have %v goroutines", costSessions, more)
			}
			stop := sessions.Start(load)
			bad := 0
			got.measure(t, p, idle, func() int {
				tally := sessions.Take()
				bad += tally.Bad
				return tally.Frames
			})
			stop()
			if bad > 0 {
				t.Errorf("%d frames are corrupted", bad)
			}
			got.require(t, c.limit)
		})
	}
}
