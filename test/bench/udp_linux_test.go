//go:build full

package bench

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"srsx/test/kit/peertest"
)

const (
	udpFrameRate      = 30
	datagramsPerFrame = 6 // 2 Mbit/s
	udpRounds         = 3
	udpWindow         = time.Second
	shortWindow       = 600 * time.Millisecond // for stable loads: one flow, or no relay
)

// udpRow is one load.
type udpRow struct {
	kind  udpKind
	to    direction
	flows int
}

func (w udpRow) String() string {
	flows := "1 flow"
	if w.flows > 1 {
		flows = fmt.Sprintf("%d flows", w.flows)
	}
	return fmt.Sprintf("%s %s, %s", w.kind.name, [...]string{up: "publish", down: "play"}[w.to], flows)
}

// udpRelay compares the CPU cost and added latency of SRT and WebRTC datagrams with those of
// baseline relays.
func udpRelay(b *testing.B, r *report) {
	kinds := udpKinds()
	rows := []udpRow{{kinds[0], up, 1}, {kinds[0], up, 100}, {kinds[1], down, 100}}

	c := r.table("SRT and WebRTC", roleUDPMmsg, roleUDPPlain)
	for _, row := range rows {
		b.Run(fmt.Sprintf("%s/%s/%d", row.kind.name, row.to, row.flows), func(b *testing.B) {
			row.measure(b, c)
			b.ReportMetric(0, "ns/op") // results are in the table
		})
	}
}

// maxMmsgRatio is the target cost of a datagram, relative to the mmsg relay.
const maxMmsgRatio = 0.85

// measure measures the relays in turn, for several rounds.
func (w udpRow) measure(b *testing.B, c *relayTable) {
	cost := comparison{what: w.String(), unit: "us of a core a datagram", loses: make(map[string]bool)}
	if w.flows > 1 { // with one flow, background work dominates
		cost.wanted = []target{{maxMmsgRatio, roleUDPMmsg}}
	}
	late := comparison{what: w.String(), unit: "added latency, p99 ms", loses: cost.loses}
	lanes := w.open(b)
	of := make([]readings, len(lanes))
	for range udpRounds {
		for i, l := range lanes {
			window := udpWindow
			if l.relay == relayDirect || w.flows == 1 {
				window = shortWindow
			}
			of[i].add(b, l, l.measure(b, window))
		}
	}
	for i, l := range lanes {
		if share := float64(of[i].lost) / float64(of[i].sent); share > maxLoss {
			b.Logf("%s: %s loses %.1f %%", w, l.relay, 100*share)
			cost.loses[l.relay] = true
			continue
		}
		for round := range udpRounds {
			cost.record(l.relay, of[i].each[round])
			late.record(l.relay, of[i].late[round])
		}
	}
	late.subtractDirect()
	c.add(cost)
	c.add(late)
}

// maxLoss is the loss ratio above which a figure is invalid, because dropping datagrams
// saves work.
const maxLoss = 0.001

// readings holds one relay's results, one per round.
type readings struct {
	each       []float64 // us of a processor for a datagram
	late       []float64 // p99, ms
	sent, lost int
}

func (s *readings) add(tb testing.TB, l *lane, r reading) {
	tb.Helper()
	if r.got == 0 {
		tb.Fatalf("nothing arrives through %s", l.relay)
	}
	if r.bad > 0 {
		tb.Errorf("%s, %s: %d datagrams are corrupted or misrouted", l.row, l.relay, r.bad)
	}
	_, p99, _ := quantiles(r.late)
	s.each = append(s.each, r.used.Seconds()*1e6/float64(r.got))
	s.late = append(s.late, p99.Seconds()*1000)
	s.sent += r.sent
	s.lost += r.lost
}

// open starts the relays and connects their clients.
func (w udpRow) open(b *testing.B) (lanes []*lane) {
	origin := startUDPOrigin(b, w.kind.answer)
	add := func(relay string, pid int, at netip.AddrPort, join func(*udpFlow, string) error) {
		l := &lane{row: w, relay: relay, pid: pid, origin: origin}
		openLane(b, l, at, join)
		lanes = append(lanes, l)
	}
	peer, at := w.startPeer(b, peertest.Binary(), origin)
	add(relaySrsx, peer.PID(), at, w.kind.joins(b, peer, w.to))
	for _, role := range []string{roleUDPMmsg, roleUDPPlain} {
		relay, at := startRelay(b, role, origin.addr)
		add(role, relay.PID(), at, nil)
	}
	add(relayDirect, 0, origin.addr, nil)
	return lanes
}

// startPeer starts srsx with wildcard UDP listeners, as by default, and returns its address
// for clients.
func (w udpRow) startPeer(b testing.TB, binary string, origin *udpOrigin) (*peertest.Peer, netip.AddrPort) {
	ports := peertest.FreePorts(b)
	api := startAPI(b)
	peer := peertest.Start(b, peertest.Options{
		Binary: binary, Ports: ports, Flags: []string{"-srt", portOf(ports.SRT), "-rtc", portOf(ports.RTC)},
		// No rate limits: all clients connect at once from one address.
		Config: fmt.Sprintf("origins: [{id: origin, rtmp: [%q], api: [%q], srt: [%q], rtc: [%q]}]\n", api, api, origin.addr, origin.addr) +
			"limits: {session_rate: -1, session_rate_per_client: -1, placement_rate: -1, placement_rate_per_client: -1}\n",
	})
	peer.AwaitOrigins(b, 1)
	if w.kind.name == "SRT" {
		return peer, netip.MustParseAddrPort(ports.SRT)
	}
	return peer, netip.MustParseAddrPort(ports.RTC)
}
