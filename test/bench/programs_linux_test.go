//go:build full

package bench

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/clips"
	"srsx/test/kit/loadtest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

const (
	realEncoders = 30
	viewersEach  = 5
	realBitRate  = 2e6
	realWindow   = 4 * time.Second // two GOPs
)

// plainSRS sends as often as the shipped configuration does. It converts nothing, which would fill the machine.
const plainSRS = `listen %s; daemon off; srs_log_tank console; srs_log_level error; pid srs.pid;
http_server { enabled on; listen %s; }
vhost __defaultVhost__ { tcp_nodelay on; play { mw_latency 100; } http_remux { enabled on; mount [vhost]/[app]/[stream].flv; } }
`

// realPrograms compares relays between ffmpeg and SRS. The load tool spreads its frames more evenly than they do,
// which favours a relay that batches.
func realPrograms(b *testing.B, r *report) {
	if os.Getenv("SRS_BIN") == "" {
		b.Fatal("set SRS_BIN to the path of SRS")
	}

	file := realClipFile(b)
	alone := comparison{what: "30 encoders of 2 Mbit/s", unit: "% of a core", quote: quoted(realProgramsLoad, nginx)}
	watched := comparison{what: "the same with 150 HTTP-FLV viewers", unit: alone.unit, quote: alone.quote}
	for range tcpRounds {
		for _, relay := range []string{relaySrsx, nginx} {
			b.Run(relay, func(b *testing.B) {
				s := startRealShow(b, relay, file)
				alone.record(relay, s.measure(b))

				s.addViewers(b)
				watched.record(relay, s.measure(b))
			})
		}
	}

	table := r.table("ffmpeg into SRS", nginx)
	table.add(alone)
	table.add(watched)
}

// realClipFile returns the path of an FLV file for ffmpeg to repeat.
func realClipFile(b *testing.B) string {
	kind := clips.Plain()
	kind.Bitrate = realBitRate
	clip := clips.Clip{Kind: kind}
	for _, frame := range clips.Make(b, kind, 5*kind.GOP).Frames {
		clip.Frames = append(clip.Frames, kind.Fill(frame))
	}

	file := filepath.Join(b.TempDir(), "clip.flv")
	err := os.WriteFile(file, clip.FLV(), 0o600)
	if err != nil {
		b.Fatal(err)
	}

	return file
}

// realShow is a relay with its encoders and viewers.
type realShow struct {
	pid        int
	rtmp, http string
	viewers    int
	received   atomic.Int64 // bytes, by all viewers
}

func startRealShow(b *testing.B, relay, file string) *realShow {
	free := func() string { return "127.0.0.1:" + peertest.FreePort(b) }
	origin := &loadtest.Driver{RTMP: free(), HTTP: free()} // only its addresses are used
	srs := runWithConfig(b, os.Getenv("SRS_BIN"), fmt.Sprintf(plainSRS, origin.RTMP, origin.HTTP), "-c")
	awaitPort(b, srs, origin.HTTP)

	s := &realShow{rtmp: free(), http: free()}
	if relay == relaySrsx {
		peer := startProxy(b, origin)
		s = &realShow{pid: peer.PID(), rtmp: peer.RTMP, http: peer.HTTP}
	} else {
		const server = "server { listen %s reuseport; tcp_nodelay on; proxy_pass %s; } "
		p := startNginx(b, fmt.Sprintf("stream { "+server+server+"}\n", s.rtmp, origin.RTMP, s.http, origin.HTTP))
		awaitPort(b, p, s.http)
		s.pid = p.PID()
	}

	for i := range realEncoders { // one after the other, so that their key frames are spread
		to := fmt.Sprintf("rtmp://%s/live/cam%d", s.rtmp, i)
		ffmpeg := peertest.Run(b, peertest.Command{Path: "ffmpeg", Args: []string{
			"-nostdin", "-v", "error", "-progress", "-", "-stats_period", "60", "-re", "-stream_loop", "-1", "-i", file, "-c", "copy", "-f", "flv", to,
		}})
		b.Cleanup(ffmpeg.Kill)
		waittest.Eventually(b, "ffmpeg sends", func() bool { return ffmpeg.Output() != "" })
	}

	return s
}

func (s *realShow) addViewers(b *testing.B) {
	var reading sync.WaitGroup
	b.Cleanup(reading.Wait)

	s.viewers = realEncoders * viewersEach
	for i := range s.viewers {
		request, _ := http.NewRequestWithContext(b.Context(), http.MethodGet, fmt.Sprintf("http://%s/live/cam%d.flv", s.http, i%realEncoders), http.NoBody)
		reading.Go(func() { s.watch(request) })
		time.Sleep(5 * time.Millisecond)
	}
}

// watch leaves errors to measure, which misses the bytes.
func (s *realShow) watch(request *http.Request) {
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return
	}
	defer response.Body.Close()

	_, _ = io.Copy(s, response.Body)
}

func (s *realShow) Write(media []byte) (int, error) {
	s.received.Add(int64(len(media)))

	return len(media), nil
}

// measure returns the relay's share of a core in percent.
func (s *realShow) measure(b *testing.B) float64 {
	time.Sleep(realWindow / 2)

	before := cpuTime(b, s.pid)
	began := time.Now()
	s.received.Store(0)
	time.Sleep(realWindow)

	seconds := time.Since(began).Seconds()
	bitRate := 8 * float64(s.received.Load()) / seconds
	if bitRate < 0.9*realBitRate*float64(s.viewers) {
		b.Fatalf("%d viewers get only %.0f Mbit/s", s.viewers, bitRate/1e6)
	}

	return 100 * (cpuTime(b, s.pid) - before).Seconds() / seconds
}
