//go:build full

package agent_test

import (
	"testing"

	"srsx/test/kit/rtctest"
	"srsx/test/kit/srttest"
)

// SRT and WebRTC give up on a machine that stalls, so this test runs alone.
func TestNothingPassesBesideTheGateByUDP(t *testing.T) { drawVenues(t, startStageByUDP) }

func startStageByUDP(t *testing.T) *stage {
	t.Helper()

	s := startStage(t)
	s.protocols = []string{"srt", "whep"}

	rtctest.Publish(t, rtctest.Dial{URL: "http://" + s.rtc.API() + "/rtc/v1/whip/?app=live&stream=room", Every: framePause})

	bySRT, err := srttest.Call(s.srt.Addr(), srttest.Publish("live/room"), "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = bySRT.Close() })

	go s.feed(t.Context(), func(_ int, packets []byte) { _, _ = bySRT.Write(packets) })

	return s
}
