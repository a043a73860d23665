package agent_test

import (
	"fmt"
	"net/http"
	"syscall"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

// edgeBeforeTwo starts an edge that prefers the first of two proxies.
func edgeBeforeTwo(t *testing.T, first, second *agenttest.Peer) *agenttest.Peer {
	t.Helper()

	entry := func(id string, weight int, p *agenttest.Peer) string {
		return fmt.Sprintf("- {id: %s, weight: %d, rtmp: [%q], http: [%q], api: [%q], srt: [%q], rtc: [%q]}\n",
			id, weight, p.RTMP, p.HTTP, p.API, p.AddrOf("srt"), p.AddrOf("rtc"))
	}
	config := "origins:\n" + entry("first", 10000, first) + entry("second", 1, second)

	return agenttest.Start(t, agenttest.Options{Flags: []string{"-role", "edge"}, Config: config})
}

func TestClientsOfAnEdgeOutliveAProxyThatStops(t *testing.T) {
	t.Parallel()

	for name, grace := range map[string]string{"the proxy ends the sessions": "10ms", "the edge leaves first": "20s"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stopProxyBehindEdge(t, grace)
		})
	}
}

func stopProxyBehindEdge(t *testing.T, grace string) {
	t.Helper()
	origin := origintest.Start(t, origintest.Config{})
	options := agenttest.Options{
		Config: fmt.Sprintf("origins: [{id: o, rtmp: [%q]}]", origin.RTMP()), Env: map[string]string{"PROXY_GRACE_QUIT_TIMEOUT": grace},
	}
	first := agenttest.Start(t, options)
	second := agenttest.Start(t, options)
	edge := edgeBeforeTwo(t, first, second)

	edge.Publish(t, "cam")
	player := edge.Play(t, "cam")
	agenttest.RequireFrames(t, player, "cam")
	if at := edge.OriginOf(t, "live/cam"); at != "first" {
		t.Fatalf("the stream is at %q", at)
	}

	first.StopWith(t, syscall.SIGTERM)
	first.Wait(t)

	waittest.Eventually(t, "the encoder is at the second proxy", func() bool { return second.Placements(t)["__defaultVhost__/live/cam"].Publishing })
	for range 20 { // more than was on its way
		agenttest.RequireFrames(t, player, "cam")
	}
}

// A stopping proxy still answers on its ports for HTTP, WebRTC and SRT.
func TestNewClientsOfAnEdgeAvoidAProxyThatStops(t *testing.T) {
	t.Parallel()
	first, _ := withEncoder(t, agenttest.Options{})
	viewerAt(first, "127.0.0.1").requireHLS(t)

	overTCP := origintest.Start(t, origintest.Config{})
	overSRT := srttest.StartOrigin(t, srttest.OriginConfig{})
	overRTC := rtctest.Start(t, rtctest.Config{})
	second := agenttest.Start(t, agenttest.Options{Config: fmt.Sprintf("origins: [{id: o, rtmp: [%q], http: [%q], srt: [%q], api: [%q], rtc: [%q]}]",
		overTCP.RTMP(), overTCP.HTTP(), overSRT.Addr(), overRTC.API(), overRTC.Media())})
	second.Publish(t, "cam")
	waittest.Eventually(t, "there is a playlist", func() bool { return second.HTTPStatus(t, "/live/cam.m3u8") == http.StatusOK })

	edges := make(map[string]*agenttest.Peer) // each has yet to learn of the stop
	for _, client := range []string{".m3u8", ".ts", "srt", "whip"} {
		edges[client] = edgeBeforeTwo(t, first, second)
	}
	first.StopWith(t, syscall.SIGTERM)

	for _, ext := range []string{".m3u8", ".ts"} {
		if status := edges[ext].HTTPStatus(t, "/live/cam"+ext); status != http.StatusOK {
			t.Errorf("%s: status %d", ext, status)
		}
	}

	_, err := rtctest.TryPublish(t, rtctest.Dial{URL: "http://" + edges["whip"].API + "/rtc/v1/whip/?app=live&stream=whip"})
	if err != nil {
		t.Errorf("WHIP: %v", err)
	}

	srttest.StartPublisher(t, edges["srt"].AddrOf("srt"), "live/srt")
}
