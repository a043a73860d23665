package webrtc_test

import (
	"strings"
	"testing"

	"srsx/proxy/webrtc"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/routertest"
	"srsx/test/kit/rtctest"
)

func TestPanicEndsOnePullAndItsViewer(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	peer := serveEdge(t, rtctest.Start(t, rtctest.Config{}))
	play := func(name string) *rtctest.Client {
		rtctest.Publish(t, rtctest.Dial{URL: peer.url + strings.Replace(whip, "cam", name, 1)})
		viewer := rtctest.Play(t, rtctest.Dial{URL: peer.url + strings.Replace(whep, "cam", name, 1)})
		requireUnbroken(t, viewer, 10)
		return viewer
	}
	neighbour := play("neighbour")
	play(routertest.Victim)
	peer.upstream.PanicIn("Count")
	peer.RequireVictimEnded(t, 4) // two publishers, and the neighbour with its pull
	requireUnbroken(t, neighbour, len(neighbour.Received())+10)
	recorded.RequireOne(t, "faultySession.Count")
}

func TestPanicInSignallingEndsTheSession(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	faulty := &routertest.Faulty{}
	s := serve(t, func(c *webrtc.Config) {
		faulty.Opener = c.Opener
		c.Opener = faulty
	}, startOrigin(t, "o"))
	faulty.PanicIn("Origin")
	if _, err := rtctest.TryPublish(t, rtctest.Dial{URL: s.url + strings.Replace(whip, "cam", routertest.Victim, 1)}); err == nil {
		t.Error("the victim publishes")
	}
	s.RequireVictimEnded(t, 0)
	recorded.RequireOne(t, "faultySession.Origin")
}
