package bench

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"srsx/test/peertest"
)

const (
	datagramsPerFrame = 6 // 2 Mbit/s at 30 frames per second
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
	return fmt.Sprintf("%s %s, %s", w.kind.name, w.to, flows)
}

// rate returns a flow's frames per second. With thousands of flows at 30, the driver would
// starve the relay of CPU.
func (w udpRow) rate() int {
	if w.flows > 500 {
		return 3
	}
	return 30
}

// udpRelay compares the CPU cost and added latency of SRT and WebRTC datagrams with those of
// baseline relays.
func udpRelay(b *testing.B, r *report) {
	c := r.table("SRT and WebRTC", roleUDPMmsg, roleUDPPlain)
	for _, kind := range udpKinds() {
		for _, to := range []direction{up, down} {
			for _, flows := range []int{1, 100, 2000} {
				row := udpRow{kind, to, flows}
				b.Run(fmt.Sprintf("%s/%s/%d", kind.name, to, flows), func(b *testing.B) {
					row.measure(b, c)
					b.ReportMetric(0, "ns/op") // results are in the table
				})
			}
		}
	}
}

// maxMmsgRatio is the target cost of a datagram, relative to the mmsg relay.
const maxMmsgRatio = 0.85

// measure measures the relays in turn, for several rounds.
func (w udpRow) measure(b *testing.B, c *relayTable) {
	cost := comparison{what: w.String(), unit: "us of a core a datagram", by: make(map[string]float64), loses: make(map[string]bool)}
	if w.flows > 1 { // with one flow, background work dominates
		cost.wanted = []target{{maxMmsgRatio, roleUDPMmsg}}
	}
	late := comparison{what: w.String(), unit: "added latency, p99 ms", by: make(map[string]float64), loses: cost.loses}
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
		cost.by[l.relay] = middle(of[i].each)
		late.by[l.relay] = middle(of[i].late)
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
