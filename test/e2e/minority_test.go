//go:build full

package e2e

import (
	"net/http"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

func TestSRTAndWebRTCInAMinority(t *testing.T) {
	t.Parallel()
	f := startFleetOf(t, 3, peertest.Cluster{
		Config: srtOrigins(srttest.StartOrigin(t, srttest.OriginConfig{})), Flags: []string{"-place-timeout", "1s"},
	})
	alone := f.peers[0]
	f.awaitWebRTC(t, rtctest.Start(t, rtctest.Config{Register: alone.Register()}))
	srttest.StartPublisher(t, alone.SRT, "live/known")
	publisher := rtctest.Publish(t, rtctest.Dial{URL: "http://" + alone.API + whip})
	requireServed := func(srt *srttest.Player, webrtc *rtctest.Client) {
		t.Helper()
		requireSRTWhole(t, []*srttest.Player{srt}, 25)
		before := len(webrtc.Received())
		waittest.Within(t, 30*time.Second, "packets over WebRTC", func() bool { return len(webrtc.Received()) > before+50 })
	}
	play := func() (*srttest.Player, *rtctest.Client) {
		t.Helper()
		return srttest.StartPlayer(t, alone.SRT, "live/known"), rtctest.Play(t, rtctest.Dial{URL: "http://" + alone.API + whep})
	}
	srt, webrtc := play()
	requireServed(srt, webrtc)
	f.peers[1].Kill()
	f.peers[2].Kill()

	if conn, err := srttest.CallBriefly(alone.SRT, srttest.Publish("live/new"), ""); err == nil {
		_ = conn.Close()
		t.Error("a new stream over SRT was taken")
	}
	if n := alone.Metric(t, "srsx_srt_rejections_total", `"down"`); n != 1 {
		t.Errorf("%v callers were rejected with 1503; want one", n)
	}
	header := http.Header{"Content-Type": {"application/sdp"}}
	reply, err := rtctest.Call(http.MethodPost, "http://"+alone.API+"/rtc/v1/whip/?app=live&stream=other", publisher.Offer, header)
	if err != nil || reply.Status != http.StatusServiceUnavailable || reply.Header.Get("Retry-After") == "" {
		t.Errorf("a new stream over WHIP = %d %v, %v; want 503 with Retry-After", reply.Status, reply.Header, err)
	}
	requireServed(srt, webrtc)
	requireServed(play()) // a new viewer
}
