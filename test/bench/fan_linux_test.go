//go:build full

package bench

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/loadtest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
)

// fanAtOnce is the number of viewers that connect concurrently. nginx-rtmp makes each wait
// for a key frame.
const fanAtOnce = 50

// fanWindow covers one group of pictures.
const fanWindow = 2 * time.Second

const defaultMerge = "63ms" // of -edge-merge

// nginxPullConfig pulls streams from the origin on demand.
const nginxPullConfig = "chunk_size 60000; max_message 10M; application live { live on; pull rtmp://%s/live; }"

// fanRow is one stream with sound for many viewers.
func fanRow(label string, kind loadtest.Kind, viewers, megabits int, cost tcpFigure) tcpRow {
	return tcpRow{
		name:    fmt.Sprintf("%s, %d viewers of %d Mbit/s", label, viewers, megabits),
		load:    loadtest.Stream(megabits),
		window:  fanWindow,
		figures: []tcpFigure{cost, medianLatency()},
		open: func(tb testing.TB, d *loadtest.Driver, relay *tcpRelay) traffic {
			return relay.fan(tb, d, kind, viewers)
		},
	}
}

// fanOut compares edges: one stream, many viewers.
func fanOut(b *testing.B, r *report) {
	c := r.table("one stream, many viewers", nginxRTMP, srsEdge)
	edges := func(of protocol, merge string) startFunc {
		return func(tb testing.TB, name string, d *loadtest.Driver) *tcpRelay {
			return startFan(tb, name, of, merge, d)
		}
	}

	cost := cpuCost(quoted("RTMP and HTTP-FLV at an edge", nginxRTMP, srsEdge), target{0.6, nginxRTMP})
	c.measure(b, edges(overRTMP, defaultMerge), fanRow("RTMP", loadtest.Play, 1000, 2, cost))
	c.measure(b, edges(overFLV, defaultMerge), fanRow("HTTP-FLV", loadtest.FLV, 250, 8, cost))

	for _, merge := range []string{"0ms", "350ms"} {
		c.measure(b, edges(overRTMP, merge), fanRow("RTMP with `-edge-merge "+merge+"`", loadtest.Play, 250, 2, cpuCost(quote{})))
	}
}

// fanJoins compares what one more viewer costs at an edge.
func fanJoins(b *testing.B, r *report) {
	c := r.table("a new viewer", nginxRTMP, srsEdge)

	for _, kind := range []loadtest.Kind{loadtest.Play, loadtest.FLV} {
		b.Run(strconv.Itoa(int(kind)), func(b *testing.B) {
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
		relay := startFan(b, name, protocolOf(kind), defaultMerge, d)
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
		o := realorigin.Start(tb, realorigin.NginxProgram(), realorigin.NginxConfig{Workers: 1, RTMP: fmt.Sprintf(nginxPullConfig, d.RTMP)}.String())
		p = o.Process
		r.addr = o.RTMP
	case srsEdge:
		if os.Getenv("SRS_BIN") == "" {
			return nil
		}
		p = startEdge(tb, r.addr, d, "play { mw_latency "+strings.TrimSuffix(merge, "ms")+"; mw_msgs 0; }") // merge by time only
	default:
		return nil // an origin is no edge
	}
	r.pid = p.PID()
	awaitPort(tb, p, r.addr)
	return r
}
