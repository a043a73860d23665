package e2e

import (
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"srsx/test/origintest"
	"srsx/test/peertest"
)

// ffmpeg and hls.js watch at a proxy and at an edge while the stream is moved, and while the
// origin that it was moved to dies.
func TestHLSPlayersOutliveAMoveAndADeath(t *testing.T) {
	origins := map[string]origin{"a": startNginx(t, "a"), "b": startNginx(t, "b"), "c": startNginx(t, "c")}
	proxy := startPeer(t, slices.Collect(maps.Values(origins))...)
	edge := startInFrontOf(t, peertest.Options{Node: "edge", Flags: []string{"-role", "edge"}}, asUpstream(proxy))
	publish := "rtmp://" + proxy.RTMP + "/nginx/cam"
	encoder := encode(t, publish)
	frames := make(map[string]func() int)
	for _, p := range []*peertest.Peer{proxy, edge} {
		playlist := "http://" + p.HTTP + "/nginx/cam.m3u8"
		awaitOK(t, playlist)
		ffmpeg := peertest.Run(t, peertest.Command{Path: toolPath(t, "ffmpeg"), Args: []string{
			"-loglevel", "error", "-i", playlist, "-an", "-fps_mode", "passthrough", "-flush_packets", "1", "-f", "framecrc", "-",
		}})
		frames["ffmpeg at "+p.Node] = func() int { return strings.Count(ffmpeg.Output(), "\n0,") }
		ctx := browser(t)
		if err := chromedp.Do(ctx, chromedp.Navigate("http://"+p.HTTP+"/?stream=nginx/cam&via=hls")); err != nil {
			t.Fatal(err)
		}
		frames["hls.js at "+p.Node] = func() int {
			if failure := read(t, ctx, "window.srsx.error || ''"); failure != "" {
				t.Fatalf("hls.js at %s: %s", p.Node, failure)
			}
			return int(number(t, read(t, ctx, "String(window.srsx.decodedFrames)")))
		}
	}
	playOn := func(when string) {
		const more = 12 * videoRate // a playlist has ten seconds
		want := make(map[string]int)
		for player, count := range frames {
			want[player] = count() + more
		}
		for player, count := range frames {
			peertest.Eventually(t, time.Minute, player+" plays "+when, func() bool { return count() >= want[player] })
		}
	}
	playOn("at first")
	next := map[string]string{"a": "b", "b": "c", "c": "a"}[proxy.Placements(t)["nginx/cam"].Origin]
	if _, stderr, code := proxy.CLI(t, "placement", "move", "nginx/cam", "-to", next); code != 0 {
		t.Fatal(stderr)
	}
	encoder.Code(t, time.Minute)
	encoder = encode(t, publish)
	playOn("after the move")
	origins[next].Kill()
	encoder.Code(t, time.Minute)
	encode(t, publish)
	playOn("after the death")
}

// A load balancer may send the next request to a peer that has never seen the stream.
func TestEachPeerContinuesTheSequenceOfAMovedStream(t *testing.T) {
	f := startFleet(t, 3)
	for _, o := range register(t, f, "a", "b") {
		o.Behave(origintest.Script{HTTP: func(w http.ResponseWriter, _ *http.Request) bool {
			_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:10\n#EXT-X-MEDIA-SEQUENCE:40\n#EXTINF:10,\ncam-40.ts\n")
			return true
		}})
	}
	get(t, "http://"+f.peers[0].HTTP+"/live/cam.m3u8")
	next := map[string]string{"a": "b", "b": "a"}[f.peers[0].Placements(t)["live/cam"].Origin]
	if _, stderr, code := f.peers[0].CLI(t, "placement", "move", "live/cam", "-to", next); code != 0 {
		t.Fatal(stderr)
	}
	for _, p := range slices.Backward(f.peers) {
		peertest.Eventually(t, 30*time.Second, "the move is known", func() bool { return p.Placements(t)["live/cam"].Origin == next })
		if text := string(get(t, "http://"+p.HTTP+"/live/cam.m3u8")); !strings.Contains(text, "MEDIA-SEQUENCE:41\n") {
			t.Errorf("%s answers\n%s", p.Node, text)
		}
	}
}
