package agent_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"srsx/proxy/session/quality"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

// fetchText returns the body of a response of 200.
func fetchText(t *testing.T, url string) string {
	t.Helper()
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("GET %s: %s, %v", url, response.Status, err)
	}
	return string(text)
}

// playFirstSegment follows the playlists of live/cam to a segment.
func playFirstSegment(t *testing.T, p *agenttest.Peer) {
	t.Helper()
	for uri := "/live/cam.m3u8"; ; {
		text := fetchText(t, "http://"+p.HTTP+uri)
		if !strings.HasPrefix(text, "#EXTM3U") {
			return
		}
		uri = text[strings.LastIndexByte(strings.TrimSpace(text), '\n')+1:]
		uri = "/live/" + strings.TrimPrefix(strings.TrimSpace(uri), "/live/")
	}
}

func playFLVInBackground(t *testing.T, p *agenttest.Peer) {
	t.Helper()
	response, err := http.Get("http://" + p.HTTP + "/live/cam.flv")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = response.Body.Close() })
	go func() { _, _ = io.Copy(io.Discard, response.Body) }()
}

func TestEveryProtocolIsMeasured(t *testing.T) {
	t.Parallel()
	byTCP := func(t *testing.T, p *agenttest.Peer) {
		t.Helper()
		o := p.StartOrigin(t, origintest.Config{})
		p.Publish(t, "cam")
		waittest.Eventually(t, "the origin has the stream", func() bool { return o.Streams() == 1 })
		agenttest.RequireFrames(t, p.Play(t, "cam"), "cam")
		playFLVInBackground(t, p)
		playFirstSegment(t, p)
	}
	bySRT := func(t *testing.T, p *agenttest.Peer) {
		t.Helper()
		o := srttest.StartOrigin(t, srttest.OriginConfig{})
		p.Local().Call(t, "POST", "/api/v1/srs/register", fmt.Sprintf(
			`{"ip":"127.0.0.1","server":"o","service":"1","pid":"1","rtmp":[%q],"srt":["udp://%s"]}`, o.TCP(), o.Addr()))
		srttest.StartPublisher(t, p.AddrOf("srt"), "live/cam")
		srttest.StartPlayer(t, p.AddrOf("srt"), "live/cam")
	}
	byWebRTC := func(t *testing.T, p *agenttest.Peer) {
		t.Helper()
		rtctest.Start(t, rtctest.Config{Server: "o", Register: "http://" + p.System + "/api/v1/srs/register"})
		waittest.Eventually(t, "the origin is up", func() bool { return p.State(t, "o") == "up" })
		rtctest.Publish(t, rtctest.Dial{URL: "http://" + p.API + "/rtc/v1/whip/?app=live&stream=cam"})
		rtctest.Play(t, rtctest.Dial{URL: "http://" + p.API + "/rtc/v1/whep/?app=live&stream=cam"})
	}
	for _, c := range []struct {
		role, publisher string
		viewers         []string
		start           func(*testing.T, *agenttest.Peer)
	}{
		{"proxy", "rtmp", []string{"flv", "hls", "rtmp"}, byTCP},
		{"both", "rtmp", []string{"flv", "hls", "rtmp"}, byTCP},
		{"proxy", "srt", []string{"srt"}, bySRT},
		{"proxy", "whip", []string{"whep"}, byWebRTC},
		{"both", "whip", []string{"whep"}, byWebRTC},
	} {
		t.Run(c.publisher+" with the role "+c.role, func(t *testing.T) {
			t.Parallel()
			p := agenttest.Start(t, agenttest.Options{Flags: []string{"-role", c.role}})
			c.start(t, p)
			var text string
			isMeasured := waittest.Poll(waittest.Timeout, func() bool {
				_, text = p.Local().Call(t, "GET", "/api/v1/health/streams/__defaultVhost__/live/cam", "")
				var answer struct{ Data quality.Report }
				_ = json.Unmarshal([]byte(text), &answer) // an empty report is not measured
				report := answer.Data
				var viewers []string
				for _, v := range report.WorstViewers {
					if v.BacklogBytes != nil {
						viewers = append(viewers, v.Protocol)
					}
				}
				slices.Sort(viewers)
				hasCodec := len(report.Media.Tracks) > 0 || c.publisher == "srt" // that publisher sends no MPEG-TS
				return report.Protocol == c.publisher && report.BitRate > 0 && hasCodec && slices.Equal(viewers, c.viewers)
			})
			if !isMeasured {
				t.Errorf("report = %s; want the publisher and the viewers %v", text, c.viewers)
			}
		})
	}
}

func TestReloadChoosesTheStreamsWithSeries(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: "health-series: [live/first]\n"})
	p.StartOrigin(t, origintest.Config{})
	p.Publish(t, "first")
	p.Publish(t, "second")
	awaitSeries := func(only, not string) {
		t.Helper()
		waittest.Eventually(t, "only "+only+" has series", func() bool {
			_, metrics := p.Local().Call(t, "GET", "/metrics", "")
			return strings.Contains(metrics, only) && !strings.Contains(metrics, not)
		})
	}
	awaitSeries("live/first", "live/second")
	p.ReloadWith(t, "health-series: [live/s*]\n", "configuration reloaded")
	awaitSeries("live/second", "live/first")
}
