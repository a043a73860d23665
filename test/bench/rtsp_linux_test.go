//go:build full

package bench

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/bluenviron/gortsplib/v5"
	"github.com/bluenviron/gortsplib/v5/pkg/base"
	rtspsdp "github.com/bluenviron/gortsplib/v5/pkg/description"
	"github.com/bluenviron/gortsplib/v5/pkg/format"
	"github.com/pion/rtp"

	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

const (
	rtspPlayerCount = 50
	rtspPath        = "/live/cam"

	rtspMediaMTXConfig = `{logLevel: error, hls: false, srt: false, webrtc: false, rtmpAddress: "{rtmp}", rtspAddress: "{api}",
rtpAddress: "127.0.0.1:%d", rtcpAddress: "127.0.0.1:%d", paths: {all_others: {}}}`
)

// rtspPlayers compares a proxy and an edge with the MediaMTX behind them, when that serves the same players itself.
func rtspPlayers(b *testing.B, r *report) {
	origin := startRTSPOrigin(b)
	table := r.table(fmt.Sprintf("%d RTSP players of 2 Mbit/s", rtspPlayerCount), whepMediaMTX)

	for _, transport := range []gortsplib.Protocol{gortsplib.ProtocolTCP, gortsplib.ProtocolUDP} {
		atProxy := comparison{what: "at a proxy, by " + transport.String(), unit: "% of a core", wanted: []target{{limit: 0.5, of: whepMediaMTX}}}
		atEdge := comparison{what: "at an edge, by " + transport.String(), unit: atProxy.unit, wanted: []target{{limit: 0.3, of: whepMediaMTX}}}

		for range tcpRounds {
			b.Run(whepMediaMTX, func(b *testing.B) {
				alone := measureRTSP(b, origin.PID(), origin.API, transport)
				atProxy.record(whepMediaMTX, alone)
				atEdge.record(whepMediaMTX, alone)
			})
			b.Run("proxy", func(b *testing.B) { atProxy.record(relaySrsx, measureRTSPPeer(b, origin, "proxy", transport)) })
			b.Run("edge", func(b *testing.B) { atEdge.record(relaySrsx, measureRTSPPeer(b, origin, "edge", transport)) })
		}

		table.add(atProxy)
		table.add(atEdge)
	}
}

// startRTSPOrigin returns a MediaMTX that gets a stream from ffmpeg. It has RTSP at the address API.
func startRTSPOrigin(b *testing.B) *realorigin.Origin {
	programs, _ := realorigin.Find(b)
	i := slices.IndexFunc(programs, func(p realorigin.Program) bool { return p.Kind == realorigin.MediaMTX })
	if i < 0 {
		b.Fatal("set MTX_BIN to the path of MediaMTX")
	}

	var rtpPort, rtcpPort int
	for rtpPort%2 != 0 || rtcpPort != rtpPort+1 {
		rtpPort = rtcpPort
		_, _ = fmt.Sscan(peertest.FreePort(b), &rtcpPort)
	}

	origin := realorigin.Start(b, programs[i], fmt.Sprintf(rtspMediaMTXConfig, rtpPort, rtcpPort))
	ffmpeg := peertest.Run(b, peertest.Command{Path: "ffmpeg", Args: []string{
		"-nostdin", "-v", "error", "-progress", "-", "-stats_period", "60", "-re", "-stream_loop", "-1", "-i", realClipFile(b),
		"-c", "copy", "-rtsp_transport", "tcp", "-f", "rtsp", "rtsp://" + origin.API + rtspPath,
	}})
	waittest.Eventually(b, "ffmpeg sends", func() bool { return ffmpeg.Output() != "" })

	return origin
}

func measureRTSPPeer(b *testing.B, origin *realorigin.Origin, role string, transport gortsplib.Protocol) float64 {
	addr := "127.0.0.1:" + peertest.FreePort(b)
	peer := peertest.Start(b, peertest.Options{
		Flags:  []string{"-role", role, "-rtsp", addr},
		Config: fmt.Sprintf("origins: [{id: origin, rtmp: [%q], rtsp: [%q]}]\nlimits: {session_rate_per_client: -1}\n", origin.RTMP, origin.API),
	})
	b.Cleanup(peer.Kill)
	peer.AwaitOrigins(b, 1)

	return measureRTSP(b, peer.PID(), addr, transport)
}

// measureRTSP returns a server's share of a core in percent.
func measureRTSP(b *testing.B, pid int, addr string, transport gortsplib.Protocol) float64 {
	s := &realShow{pid: pid, viewers: rtspPlayerCount}
	for range s.viewers {
		if err := playRTSP(b, addr, transport, &s.received); err != nil {
			b.Fatal(err)
		}
	}

	return s.measure(b)
}

// playRTSP counts the bytes of payload until the benchmark ends.
func playRTSP(b *testing.B, addr string, transport gortsplib.Protocol, received *atomic.Int64) error {
	player := &gortsplib.Client{Scheme: "rtsp", Host: addr, Protocol: &transport}
	err := player.Start()
	if err != nil {
		return err
	}
	b.Cleanup(player.Close)

	stream, _, err := player.Describe(&base.URL{Scheme: "rtsp", Host: addr, Path: rtspPath})
	if err != nil {
		return err
	}

	err = player.SetupAll(stream.BaseURL, stream.Medias)
	if err != nil {
		return err
	}

	player.OnPacketRTPAny(func(_ *rtspsdp.Media, _ format.Format, p *rtp.Packet) { received.Add(int64(len(p.Payload))) })
	_, err = player.Play(nil)

	return err
}
