//go:build full

package e2e

import (
	"strings"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// An encoder publishes at an edge and nginx segments the stream. Players fetch it through the edge
// and the peer behind it.
func TestEdgePlaysHLS(t *testing.T) {
	t.Parallel()
	heavy(t)
	origin := startNginx(t, "nginx1")
	proxy := startInFrontOf(t, peertest.Options{}, [2]string{origin.rtmp, origin.http})
	edge := startInFrontOf(t, peertest.Options{Node: "edge", Flags: []string{"-role", "edge"}}, asUpstream(proxy))
	encode(t, "rtmp://"+edge.RTMP+"/nginx/cam")
	playlist := "http://" + edge.HTTP + "/nginx/cam.m3u8?token=x"
	awaitOK(t, playlist)
	requireListed(t, edge, map[string]string{"STREAM": "__defaultVhost__/nginx/cam", "KIND": "hls", "VIEWERS": "1"})
	t.Run("in ffmpeg", func(t *testing.T) { ordinary.requirePlays(t, playlist, 3) })
	t.Run("in Chromium", func(t *testing.T) { playInBrowser(t, edge, "nginx/cam", "hls") })
	if got := edge.Metric(t, "srsx_sessions", `kind="pull"`); got != 1 {
		t.Errorf("%v pulls; want 1", got)
	}
}

// Players get new segments, with no failed request, when the edge's upstream dies.
func TestEdgeGoesOnWithHLSFromAnotherUpstream(t *testing.T) {
	t.Parallel()
	origin := startNginx(t, "nginx1")
	proxies := make(map[string]*peertest.Peer)
	var upstreams [][2]string
	for _, id := range []string{"up1", "up2"} {
		proxies[id] = startInFrontOf(t, peertest.Options{Node: id}, [2]string{origin.rtmp, origin.http})
		upstreams = append(upstreams, asUpstream(proxies[id]))
	}
	edge := startInFrontOf(t, peertest.Options{Node: "edge", Flags: []string{"-role", "edge"}}, upstreams...)
	encode(t, "rtmp://"+origin.rtmp+"/nginx/cam")
	playlist := "http://" + edge.HTTP + "/nginx/cam.m3u8"
	awaitOK(t, playlist)
	used := edge.Placements(t)["nginx/cam"].Origin
	proxies[used].Kill()
	first := lastSegment(get(t, playlist))
	waittest.Within(t, time.Minute, "segments that came later", func() bool {
		last := lastSegment(get(t, playlist)) // fails the test unless it is answered
		return last != first && len(get(t, "http://"+edge.HTTP+"/nginx/"+last)) > 0 && edge.Placements(t)["nginx/cam"].Origin != used
	})
}

func lastSegment(playlist []byte) string {
	lines := strings.Split(strings.TrimSpace(string(playlist)), "\n")
	return lines[len(lines)-1]
}
