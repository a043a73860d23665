package agent_test

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/rtsptest"
	"srsx/test/kit/waittest"
)

// startPullingRTSP starts a peer with -role both. more is added to its origin's entry.
func startPullingRTSP(t *testing.T, more string) *agenttest.Peer {
	t.Helper()

	origin := origintest.Start(t, origintest.Config{})
	p := agenttest.Start(t, agenttest.Options{
		Flags: []string{"-role", "both", "-rtsp", "127.0.0.1:0"}, CheckTimeout: waittest.Timeout,
		Config: fmt.Sprintf("origins: [{id: one, rtmp: [%q]%s}]", origin.RTMP(), more),
	})
	waittest.Eventually(t, "the origin is up", func() bool { return p.State(t, "one") == "up" })

	return p
}

// publishSpeex publishes live/speex, which an edge cannot convert to RTP.
func publishSpeex(t *testing.T, p *agenttest.Peer) {
	t.Helper()

	encoder, err := p.Connect(t, "")
	if err == nil {
		err = encoder.Publish("speex")
	}
	if err != nil {
		t.Fatal(err)
	}

	go func() {
		for at := uint32(0); encoder.WriteTag(mediatest.Tag{Type: mediatest.TypeAudio, Timestamp: at, Data: []byte("\xb2sound")}) == nil; at += 20 {
			time.Sleep(20 * time.Millisecond)
		}
	}()
}

func TestRTSPPlaysAStreamWhoseOriginHasOnlyRTMP(t *testing.T) {
	t.Parallel()

	p := startPullingRTSP(t, "")
	p.Publish(t, "cam")

	player := rtsptest.Dial(t, p.AddrOf("rtsp"))
	player.Ask("DESCRIBE", "live/cam")
	player.Ask("SETUP", "live/cam/trackID=0", "Transport: RTP/AVP/TCP;interleaved=0-1")
	if m := player.Ask("PLAY", "live/cam"); m.Status != http.StatusOK {
		t.Fatalf("PLAY: %d %s", m.Status, m.Reason)
	}

	report, _ := player.Next()
	picture, err := player.Next()
	if report.Channel != 1 || !bytes.Contains(picture.Body, []byte("cam")) {
		t.Errorf("got %q, %q, %v; want a sender report and a picture", report.Body, picture.Body, err)
	}
}

func TestRTSPNamesTheSettingForACodecThatItCannotConvert(t *testing.T) {
	t.Parallel()

	p := startPullingRTSP(t, "")
	publishSpeex(t, p)

	if m := rtsptest.Dial(t, p.AddrOf("rtsp")).Ask("DESCRIBE", "live/speex"); m.Status != http.StatusUnsupportedMediaType {
		t.Fatalf("got %d %s; want 415", m.Status, m.Reason)
	}
	waittest.Eventually(t, "the log names the setting", func() bool { return len(p.Log.Lines("Speex", "rtsp: [PORT]")) > 0 })
}

func TestRTSPRelaysACodecThatItCannotConvert(t *testing.T) {
	t.Parallel()

	origin := rtsptest.StartOrigin(t, 0)
	p := startPullingRTSP(t, fmt.Sprintf(", rtsp: [%q]", origin.Addr))
	publishSpeex(t, p)

	err := rtsptest.Dial(t, p.AddrOf("rtsp")).Play("live/speex")
	if err != nil || !strings.Contains(origin.Requests(), "live/speex") {
		t.Errorf("got %v, and the origin got %q; want a relayed player", err, origin.Requests())
	}
}
