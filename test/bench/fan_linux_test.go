package bench

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/test/loadtest"
	"srsx/test/peertest"
)

// fanAtOnce is the number of viewers that connect concurrently. nginx-rtmp makes each wait
// for a key frame.
const fanAtOnce = 50

// fanWindow covers 50 writes per viewer. With a third of that, results vary by 10 %.
const fanWindow = 3 * time.Second

// nginxPullConfig pulls streams from the origin on demand.
const nginxPullConfig = `rtmp {
  access_log off; chunk_size 60000; max_message 10M;
  server { listen %[1]s; application live { live on; pull rtmp://%[2]s/live; } }
}
`

// fanOut compares edges: one stream, many viewers.
func fanOut(b *testing.B, r *report) {
	c := r.table("one stream, many viewers", nginxRTMP, srsEdge)
	for i, row := range []struct {
		what       string
		kind       loadtest.Kind
		viewers    int
		sound      bool
		merge      string
		targets    []target
		maxLatency float64 // ms; 0: no target
	}{
		{"RTMP", loadtest.Play, 1000, false, "63ms", []target{{0.6, nginxRTMP}}, 30},
		{"HTTP-FLV", loadtest.FLV, 1000, false, "63ms", []target{{0.6, nginxRTMP}}, 30},
		{"RTMP with sound", loadtest.Play, 300, true, "63ms", []target{{0.6, nginxRTMP}}, 30},
		{"RTMP, not merged", loadtest.Play, 1000, false, "0ms", []target{{0.8, nginxRTMP}}, 30},
		{"RTMP, merged for 350 ms", loadtest.Play, 1000, false, "350ms", []target{{0.35, nginxRTMP}, {1, srsEdge}}, 0},
		{"HTTP-FLV, merged for 350 ms", loadtest.FLV, 1000, false, "350ms", []target{{0.35, nginxRTMP}, {1, srsEdge}}, 0},
	} {
		cost := tcpFigure{unit: "s of a core/GB", of: perGigabyte, wanted: row.targets}
		late := tcpFigure{unit: "latency, p50 ms", of: latencyP50}
		if row.maxLatency > 0 {
			late.wanted = []target{{limit: row.maxLatency}}
		}
		load := loadtest.Load{Frame: 8333, PerSecond: 30, Group: 60, Sound: row.sound}
		w := tcpRow{
			name: fmt.Sprintf("%s, %d viewers", row.what, row.viewers), load: load, window: fanWindow, figures: []tcpFigure{cost, late},
			open: func(tb testing.TB, d *loadtest.Driver, relay *tcpRelay) traffic {
				return relay.fan(tb, d, row.kind, row.viewers)
			},
		}
		start := func(tb testing.TB, name string, d *loadtest.Driver) *tcpRelay {
			return startFan(tb, name, protocolOf(row.kind), row.merge, d)
		}
		b.Run(strconv.Itoa(i), func(b *testing.B) {
			w.measure(b, start, c)
			b.ReportMetric(0, "ns/op") // results are in the table
		})
	}
	for _, kind := range []loadtest.Kind{loadtest.Play, loadtest.FLV} {
		b.Run("join"+strconv.Itoa(int(kind)), func(b *testing.B) {
			joinFan(b, c, kind)
			b.ReportMetric(0, "ns/op") // results are in the table
		})
	}
}

// fan connects the viewers of one stream.
func (r *tcpRelay) fan(tb testing.TB, d *loadtest.Driver, kind loadtest.Kind, viewers int) *loadtest.Fan {
	tb.Helper()
	if r.name != relaySrsx { // the others lack HTTP-FLV or serve it at a higher cost
		kind = loadtest.Play
	}
	return d.Fan(tb, loadtest.Clients{Kind: kind, Addr: r.addr, Count: viewers, AtOnce: fanAtOnce})
}

// joinFan measures a viewer's memory and time to first frame, with a key frame every two
// seconds.
func joinFan(b *testing.B, c *relayTable, kind loadtest.Kind) {
	d := loadtest.Start(b)
	first := comparison{what: kind.String(), unit: "first frame after connect, p50 ms", by: make(map[string]float64), wanted: []target{{limit: 60}}}
	held := comparison{what: kind.String(), unit: "KB held a viewer", by: make(map[string]float64), wanted: []target{{limit: 24}}}
	for _, name := range append([]string{relaySrsx}, c.relays...) {
		relay := startFan(b, name, protocolOf(kind), "63ms", d)
		if relay == nil {
			continue
		}
		if name != relaySrsx {
			kind = loadtest.Play
		}
		count := 30
		if name == nginxRTMP { // each viewer waits two seconds for the next key frame
			count = 4
		}
		few := d.Fan(b, loadtest.Clients{Kind: kind, Addr: relay.addr, Count: count, AtOnce: 1, Group: 2 * time.Second})
		first.by[name] = median(few.Took[1:]).Seconds() * 1000 // the first one waits for the stream
		before := anonMemory(b, relay.pid)
		many := d.Fan(b, loadtest.Clients{Kind: kind, Addr: relay.addr, Count: heldCount, AtOnce: fanAtOnce})
		held.by[name] = (anonMemory(b, relay.pid) - before) / heldCount / 1000
		many.Close()
		few.Close()
	}
	c.add(first)
	c.add(held)
}

// startFan starts a relay that fetches a stream once for all its viewers.
func startFan(tb testing.TB, name string, of protocol, merge string, d *loadtest.Driver) *tcpRelay {
	tb.Helper()
	r := &tcpRelay{name: name, addr: "127.0.0.1:" + peertest.FreePort(tb)}
	var p *peertest.Process
	switch name {
	case relaySrsx:
		peer := startProxy(tb, d, "-role", "edge", "-edge-merge", merge)
		return &tcpRelay{name: name, pid: peer.PID(), addr: of.pick(peer.RTMP, peer.HTTP), peer: peer}
	case nginxRTMP: // one worker, because each would pull the stream
		p = startNginxWith(tb, 1, fmt.Sprintf(nginxPullConfig, r.addr, d.RTMP))
	case srsEdge:
		if os.Getenv("SRS_BIN") == "" {
			return nil
		}
		p = startEdge(tb, overRTMP, r.addr, d, "play { mw_latency "+strings.TrimSuffix(merge, "ms")+"; mw_msgs 0; }") // merge by time only
	default:
		return nil // an origin is no edge
	}
	r.pid = p.PID()
	awaitPort(tb, p, r.addr)
	return r
}
