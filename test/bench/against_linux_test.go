//go:build full

package bench

import (
	"flag"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"srsx/test/kit/loadtest"
	"srsx/test/kit/peertest"
)

var (
	against       = flag.String("against", peertest.LastRelease, "commit, or absolute path of a binary, that BenchmarkAgainst compares with")
	againstRounds = flag.Int("rounds", 5, "rounds of four measurements for each load of BenchmarkAgainst")
)

// BenchmarkAgainst compares the processor time for media with that of another commit.
func BenchmarkAgainst(b *testing.B) {
	live := func(kind loadtest.Kind) tcpRow { return liveLoad{kind, 200, 2}.row() }
	fan := fanRow("RTMP", loadtest.Play, 1000, 2, tcpFigure{})

	for _, load := range []struct {
		name, role string
		protocol   protocol
		row        tcpRow
		cost       func(tcpReading) float64
	}{
		{"publish", "proxy", overRTMP, live(loadtest.Publish), perGigabyte},
		{"play", "proxy", overRTMP, live(loadtest.Play), perGigabyte},
		{"flv", "proxy", overFLV, live(loadtest.FLV), perGigabyte},
		{"fan", "edge", overRTMP, fan, perGigabyte},
		{"tls-play", "proxy", overRTMP, live(loadtest.Play), perGigabyte},
		{"tls-flv", "proxy", overFLV, live(loadtest.FLV), perGigabyte},
		{"playlists", "proxy", overHLS, playlistRow("", "token", nil, tcpFigure{}), perAnswer},
		{"segments", "proxy", overHLS, segmentRow("", nil, tcpFigure{}), perGigabyte},
		{"hls-viewers", "proxy", overHLS, viewerRow("", "token", 2, nil, quote{}), perGigabyte},
		{"lone-viewers", "proxy", overHLS, loneViewerRow(), perGigabyte},
		{"cached-viewers", "edge", fromCache, viewerRow("", "", 2, nil, quote{}), perGigabyte},
		{"cached-playlists", "edge", fromCache, playlistRow("", "", nil, tcpFigure{}), perAnswer},
		{"cached-segments", "edge", fromCache, segmentRow("", nil, tcpFigure{}), perGigabyte},
	} {
		b.Run(load.name, func(b *testing.B) {
			d := load.row.startDriver(b)
			site := newTLSSite(b)
			usesTLS := strings.HasPrefix(load.name, "tls-")
			flags := []string{"-role", load.role}
			if usesTLS {
				flags = append(flags, "-cert", site.file)
			}
			compareBuilds(b, func(binary string) func() float64 {
				peer := startProxyBinary(b, binary, d, flags...)
				relay := &tcpRelay{name: binary, peer: peer, pid: peer.PID(), addr: load.protocol.pick(peer.RTMP, peer.HTTP)}
				if usesTLS {
					relay.addr = site.wrap(b, relay.addr)
				}
				l := &tcpLane{tcpRelay: relay, traffic: load.row.open(b, d, relay)}
				return func() float64 {
					reading := l.measure(b, load.row.load, tcpWindow)
					if l.lost > 0 {
						b.Fatalf("%s lost %d frames", binary, l.lost)
					}
					return load.cost(reading)
				}
			})
		})
	}
	for _, kind := range udpKinds() {
		b.Run(kind.name, func(b *testing.B) { compareUDP(b, udpRow{kind, down, 100}) })
		b.Run(kind.name+"-publish", func(b *testing.B) { compareUDP(b, udpRow{kind, up, 100}) })
	}
}

func compareUDP(b *testing.B, row udpRow) {
	b.Helper()
	origin := startUDPOrigin(b, row.kind.answer)
	compareBuilds(b, func(binary string) func() float64 {
		peer, addr := row.startPeer(b, binary, origin)
		l := &lane{row: row, relay: binary, pid: peer.PID(), origin: origin}
		openLane(b, l, addr, row.kind.joins(b, peer, row.to))
		return func() float64 {
			var r readings
			r.add(b, l, l.measure(b, udpWindow))
			return r.each[0]
		}
	})
}

// compareBuilds reports the median and the quartiles of the ratio of two builds. Each round measures
// old, new, new, old, so that neither the order nor a drift of the machine favors one.
func compareBuilds(b *testing.B, start func(binary string) (measure func() float64)) {
	b.Helper()

	other := *against
	if !filepath.IsAbs(other) {
		other = peertest.BuildCommit(b, other)
	}

	builds := [2]func() float64{start(other), start(peertest.Binary())}
	ratios := make([]float64, max(1, *againstRounds))
	for i := range ratios {
		var cost [2]float64
		for _, build := range []int{0, 1, 1, 0} {
			cost[build] += builds[build]()
		}
		ratios[i] = cost[1] / cost[0]
	}
	slices.Sort(ratios)
	n := len(ratios)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric((ratios[(n-1)/2]+ratios[n/2])/2, "new/old")
	b.ReportMetric(ratios[n/4], "p25")
	b.ReportMetric(ratios[n-1-n/4], "p75")
}
