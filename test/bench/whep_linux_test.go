//go:build full

package bench

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

const (
	whepRounds = 3
	whepSettle = time.Second // for viewers to catch up, and for an origin to find a publisher's tracks
	whepWindow = 2 * time.Second

	// whepShare is how much of a window's picture and sound each viewer must get within that window.
	whepShare = 0.9

	whepLeastLoad = 40 // Mbit/s for all viewers

	whepSRS      = "SRS"
	whepMediaMTX = "MediaMTX"

	whepSRSConfig = `listen {rtmp}; daemon off; srs_log_tank console; srs_log_level error; pid srs.pid; max_connections 1000;
http_api { enabled on; listen {api}; }
rtc_server { enabled on; listen {rtc port}; candidate 127.0.0.1; api_as_candidates off; }
vhost __defaultVhost__ { rtc { enabled on; } }
`
	whepMediaMTXConfig = `{logLevel: error, rtsp: false, hls: false, srt: false, rtmpAddress: "{rtmp}", webrtcAddress: "{api}",
  webrtcLocalUDPAddress: "127.0.0.1:{rtc port}", webrtcIPsFromInterfaces: false, webrtcAdditionalHosts: [127.0.0.1], paths: {all_others: {}}}
`
)

// whepLoad is a row of the table.
type whepLoad struct {
	viewers, megabits int
	overVeth          bool
}

// whepAtEdge compares an edge with origins that serve their WHEP viewers themselves. On loopback, the kernel
// passes a batch of datagrams on in one piece, which favours srsx. So the README quotes the rows without offloads.
func whepAtEdge(b *testing.B, r *report) {
	programs, _ := realorigin.Find(b)
	programs = slices.DeleteFunc(programs, func(p realorigin.Program) bool { return p.Kind == realorigin.Nginx })
	programs = slices.CompactFunc(programs, func(p, q realorigin.Program) bool { return p.Kind == q.Kind })
	if len(programs) == 0 {
		b.Fatal("no origin with WebRTC: set MTX_BIN or SRS_BIN")
	}

	table := r.table("WHEP at an edge", whepSRS, whepMediaMTX)
	for _, load := range []whepLoad{{100, 2, true}, {20, 8, true}, {100, 2, false}, {20, 8, false}} {
		b.Run(load.String(), func(b *testing.B) {
			table.add(load.compare(b, programs))
			b.ReportMetric(0, "ns/op") // results are in the table
		})
	}
}

func (l whepLoad) String() string {
	link := "loopback"
	if l.overVeth {
		link = "veth without offloads"
	}
	return fmt.Sprintf("%d viewers of %d Mbit/s, %s", l.viewers, l.megabits, link)
}

// compare measures the servers in turn. Each has a host of its own. The viewers share the machine with them, so
// if it cannot carry the load, all servers get half as many viewers, and the row says so.
func (l whepLoad) compare(b *testing.B, programs []realorigin.Program) comparison {
	network := netns.New(b)
	servers := []*whepServer{l.startEdge(b, network, programs[0])}
	for _, program := range programs {
		servers = append(servers, l.startOrigin(b, network, program))
	}

	var remote *netns.Host
	if l.overVeth {
		remote = network.Host(b)
	}
	time.Sleep(whepSettle)

	row := l.measure(b, servers, remote)
	for len(row.loses) > 0 && l.canShrink() {
		l.viewers /= 2
		row = l.measure(b, servers, remote)
	}
	return row
}

func (l whepLoad) canShrink() bool { return l.viewers*l.megabits/2 >= whepLeastLoad }

// measure runs the rounds, with the viewers at each server's own host if remote is nil. It stops at
// the first loss of media, unless the load is the least one.
func (l whepLoad) measure(b *testing.B, servers []*whepServer, remote *netns.Host) comparison {
	row := comparison{what: l.String(), unit: "s of a core/GB", loses: make(map[string]bool)}
	if l.overVeth {
		row.quote = quoted("WebRTC at an edge", whepSRS, whepMediaMTX)
	}

	for _, s := range slices.Repeat(servers, whepRounds) {
		cost, share := s.measure(b, cmp.Or(remote, s.host), l.viewers)
		b.Logf("%s: %.2f s/GB; the worst of %d viewers got %.1f %%", s.name, cost, l.viewers, 100*share)
		if share >= whepShare {
			row.record(s.name, cost)
			continue
		}

		row.loses[s.name] = true
		if l.canShrink() {
			break
		}
	}
	return row
}

// whepServer is a running server with a stream.
type whepServer struct {
	name, url string
	pid       int
	host      *netns.Host
	ports     *peertest.Ports
	publisher *rtcClient
}

func (l whepLoad) startOrigin(b *testing.B, network *netns.Network, program realorigin.Program) *whepServer {
	kind := map[realorigin.Kind]struct{ name, config, url string }{
		realorigin.SRS:      {whepSRS, whepSRSConfig, "http://%s/rtc/v1/%s/?app=live&stream=fan"},
		realorigin.MediaMTX: {whepMediaMTX, whepMediaMTXConfig, "http://%s/live/fan/%s"},
	}[program.Kind]

	host := network.Host(b)
	host.DisableOffloads(b)
	origin := realorigin.StartAt(b, host, program, program.WithoutLaterSettings(kind.config))

	return &whepServer{
		name: kind.name, url: fmt.Sprintf(kind.url, origin.API, "whep"), pid: origin.PID(), host: host, ports: origin.Ports,
		publisher: publishByWHIP(b, host, fmt.Sprintf(kind.url, origin.API, "whip"), l.megabits*1e6),
	}
}

// startEdge starts srsx and an origin for it alone, whose costs do not count.
func (l whepLoad) startEdge(b *testing.B, network *netns.Network, program realorigin.Program) *whepServer {
	const config = "origins: [{id: origin, rtmp: [%q], api: [%q], rtc: [%q]}]\nlimits: {session_rate: -1, session_rate_per_client: -1}\n"
	origin := l.startOrigin(b, network, program)

	host := network.Host(b)
	host.DisableOffloads(b)
	edge := peertest.Start(b, peertest.Options{
		Host: host, Flags: []string{"-role", "edge"}, Config: fmt.Sprintf(config, origin.ports.RTMP, origin.ports.API, origin.ports.RTC),
	})
	edge.AwaitOrigins(b, 1)

	url := strings.Replace(origin.url, origin.ports.API, edge.API, 1)
	return &whepServer{name: relaySrsx, url: url, pid: edge.PID(), host: host, publisher: origin.publisher}
}

// measure returns the server's CPU time for a gigabyte that has arrived, in seconds, and the least share of the
// picture or the sound that a viewer has got.
func (s *whepServer) measure(b *testing.B, from *netns.Host, count int) (cost, share float64) {
	viewers := make([]*rtcClient, count)
	for i := range viewers {
		viewers[i] = playByWHEP(b, from, s.url)
	}

	isWaiting := func(v *rtcClient) bool { return v.picture.Load() == 0 || v.sound.Load() == 0 }
	waittest.Within(b, time.Minute, "picture and sound from "+s.name, func() bool { return !slices.ContainsFunc(viewers, isWaiting) })

	s.publisher.isAtFullRate.Store(true)
	time.Sleep(whepSettle)

	before := cpuTime(b, s.pid)
	s.take(viewers)
	time.Sleep(whepWindow)
	arrived, share := s.take(viewers)
	used := cpuTime(b, s.pid) - before
	s.publisher.isAtFullRate.Store(false)

	for _, v := range viewers {
		v.leave(b)
	}
	return used.Seconds() / arrived * 1e9, share
}

// take resets the counts. It returns the bytes that all viewers have got, and the least share of one.
func (s *whepServer) take(viewers []*rtcClient) (arrived, share float64) {
	sentPicture := float64(s.publisher.picture.Swap(0))
	sentSound := float64(s.publisher.sound.Swap(0))

	share = 1
	for _, v := range viewers {
		picture := float64(v.picture.Swap(0))
		sound := float64(v.sound.Swap(0))
		arrived += picture + sound
		share = min(share, picture/sentPicture, sound/sentSound)
	}
	return arrived, share
}
