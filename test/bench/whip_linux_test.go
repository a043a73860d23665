//go:build full

package bench

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
)

const (
	whipRelay = "srsx as a relay"

	// whipCost is the most that termination may cost, as a multiple of the relay's CPU time.
	whipCost = 3
)

// whipAtPeer compares a peer that terminates WHIP with one that relays it. Without offloads, each datagram
// costs what it does on a real network.
func whipAtPeer(b *testing.B, r *report) {
	programs, _ := realorigin.Find(b)
	programs = slices.DeleteFunc(programs, func(p realorigin.Program) bool { return p.Kind == realorigin.Nginx })
	programs = slices.CompactFunc(programs, func(p, q realorigin.Program) bool { return p.Kind == q.Kind })
	if len(programs) == 0 {
		b.Fatal("no origin with WebRTC: set MTX_BIN or SRS_BIN")
	}

	table := r.table("WHIP with -whip-terminate", whipRelay)
	for _, program := range programs {
		b.Run(string(program.Kind), func(b *testing.B) {
			table.add(compareWHIP(b, program))
			b.ReportMetric(0, "ns/op") // results are in the table
		})
	}
}

// whipPeer is a running peer with its encoders.
type whipPeer struct {
	*peertest.Peer

	name     string
	encoders []*rtcClient
}

func compareWHIP(b *testing.B, program realorigin.Program) comparison {
	const encoders, megabits = 5, 6

	name, config := whepSRS, whepSRSConfig // SRS has only AES-CM, which costs more than AES-GCM
	if program.Kind == realorigin.MediaMTX {
		name, config = whepMediaMTX, whepMediaMTXConfig
	}

	network := netns.New(b)
	newHost := func() *netns.Host {
		host := network.Host(b)
		host.DisableOffloads(b)

		return host
	}

	origin := realorigin.StartAt(b, newHost(), program, program.WithoutLaterSettings(config))
	listed := fmt.Sprintf("origins: [{id: origin, rtmp: [%q], api: [%q], rtc: [%q]}]\n", origin.RTMP, origin.API, origin.RTC)
	peers := []*whipPeer{
		{name: relaySrsx, Peer: peertest.Start(b, peertest.Options{Host: newHost(), Config: listed, Flags: []string{"-whip-terminate"}})},
		{name: whipRelay, Peer: peertest.Start(b, peertest.Options{Host: newHost(), Config: listed})},
	}

	studio := newHost()
	for i, p := range peers {
		p.AwaitOrigins(b, 1)
		for n := range encoders {
			p.encoders = append(p.encoders, publishByWHIP(b, studio, fmt.Sprintf("http://%s/live/cam%d-%d/whip", p.API, i, n), megabits*1e6))
		}
	}

	row := comparison{
		what: fmt.Sprintf("%d encoders of %d Mbit/s to %s", encoders, megabits, name), unit: unitPerGigabyte,
		wanted: []target{{limit: whipCost, of: whipRelay}},
	}
	for _, p := range slices.Repeat(peers, whepRounds) {
		row.record(p.name, p.measure(b))
	}

	return row
}

// measure returns the peer's CPU time for a gigabyte from its encoders, in seconds.
func (p *whipPeer) measure(b *testing.B) float64 {
	setFullRate := func(isOn bool) (sent float64) {
		for _, e := range p.encoders {
			e.isAtFullRate.Store(isOn)
			sent += float64(e.picture.Swap(0) + e.sound.Swap(0))
		}

		return sent
	}

	setFullRate(true)
	time.Sleep(whepSettle)

	before := cpuTime(b, p.PID())
	counted := p.Metric(b, "srsx_media_bytes_total", `kind="whip"`)
	setFullRate(true)
	time.Sleep(whepWindow)
	used := cpuTime(b, p.PID()) - before
	sent := setFullRate(false)

	if passed := p.Metric(b, "srsx_media_bytes_total", `kind="whip"`) - counted; passed < sent/2 {
		b.Errorf("%s has passed on %.0f bytes of %.0f", p.name, passed, sent)
	}

	return used.Seconds() / sent * 1e9
}
