//go:build full

package e2e

import (
	"fmt"
	"os"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

func TestSRTClientsOutliveAMoveAndADeath(t *testing.T) {
	t.Parallel()
	run := func(t *testing.T, peer *peertest.Peer, killSecond func()) {
		t.Helper()
		must(t, peer, "origin", "drain", "origin-2")
		encodeSRT(t, peer.SRT, srttest.Publish("live/cam"))
		waittest.Within(t, time.Minute, "publisher", publishing(t, peer, "live/cam"))
		d := decoders{}
		d.addFFmpeg(t, "srt://"+peer.SRT+"?streamid="+srttest.Request("live/cam"))
		d.outlive(t, peer, 3, killSecond)
	}
	t.Run("imitation", func(t *testing.T) {
		t.Parallel()
		a := srttest.StartOrigin(t, srttest.OriginConfig{})
		b := srttest.StartOrigin(t, srttest.OriginConfig{})
		peer := peertest.Start(t, peertest.Options{Config: fmt.Sprintf(
			"origins: [{id: origin-1, rtmp: [%q], srt: [%q]}, {id: origin-2, rtmp: [%q], srt: [%q]}]", a.TCP(), a.Addr(), b.TCP(), b.Addr())})
		peer.AwaitOrigins(t, 2)
		run(t, peer, b.Close)
	})
	if os.Getenv("SRS_BIN") != "" {
		t.Run("SRS_BIN", func(t *testing.T) {
			t.Parallel()
			s := startShow(t, "")
			s.addOrigins(t, startSRS, 2, srsUDP)
			run(t, s.peer, s.origins["origin-2"].kill)
		})
	}
}

// Their keys are those of one origin, so they cannot move.
func TestDrainMakesWebRTCClientsReconnectInTime(t *testing.T) {
	t.Parallel()
	peer := peertest.Start(t, peertest.Options{})
	first := rtctest.Start(t, rtctest.Config{Register: peer.Register()})
	peer.AwaitOrigins(t, 1)
	startWebRTCFlows(t, peer, peer, "cam", 1)
	next := rtctest.Start(t, rtctest.Config{Register: peer.Register()})
	peer.AwaitOrigins(t, 2)
	began := time.Now()
	must(t, peer, "origin", "drain", first.Server())
	waittest.Eventually(t, "the origin closes both sessions", func() bool { return first.Sessions() == 0 })
	requireTime(t, "clients told", time.Since(began), 2*time.Second)
	requireAllFlowing(t, startWebRTCFlows(t, peer, peer, "cam", 1), 20)
	if n := next.Sessions(); n != 2 {
		t.Errorf("the next origin has %d sessions; want 2", n)
	}
}
