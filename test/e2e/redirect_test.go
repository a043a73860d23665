//go:build full

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// redirectedPlayers is a page of a third site, so the browser comes to the edge with "Origin: null".
const redirectedPlayers = `<!doctype html>
<video id="a" muted autoplay></video><video id="b" muted autoplay></video>
<script src="PEER/hls.min.js"></script><script src="PEER/mpegts.js"></script>
<script>
const hls = new Hls();
hls.loadSource('PEER/live/demo.m3u8');
hls.attachMedia(a);
const flv = mpegts.createPlayer({type: 'flv', isLive: true, url: 'PEER/live/demo.flv'});
flv.attachMediaElement(b);
flv.load();
</script>`

func TestPlayersFollowARedirectToAnEdge(t *testing.T) {
	t.Parallel()
	heavy(t)

	proxy := peertest.Start(t, peertest.Options{Flags: []string{"-dev", "-redirect", "-bootstrap-expect", "1"}})
	edge := peertest.Start(t, peertest.Options{Node: "edge", Flags: []string{
		"-role", "edge", "-non-voter", "-retry-join", proxy.Gossip, "-public-host", "localhost",
	}})
	edge.AwaitOrigins(t, 1)
	waittest.Eventually(t, "the edge is named", func() bool {
		table, _, _ := proxy.CLI(t, "capacity", "-edges")
		return strings.Contains(table, " up ")
	})

	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprint(w, strings.ReplaceAll(redirectedPlayers, "PEER", "http://"+proxy.HTTP))
	}))
	t.Cleanup(site.Close)

	page := newTab(t)
	page.open(site.URL)
	page.await(`[a, b].every((video) => video.getVideoPlaybackQuality().totalVideoFrames > 25)`)

	for _, kind := range []string{"flv", "hls"} {
		if edge.Metric(t, "srsx_sessions", `direction="play",kind="`+kind+`"`) < 1 {
			t.Errorf("the %s player is not at the edge", kind)
		}
	}

	for _, file := range []string{"demo.flv", "demo.m3u8"} {
		args := []string{"-v", "trace", "-probesize", "50000", "-i", "http://" + proxy.HTTP + "/live/" + file, "-frames:v", "5", "-f", "null", "-"}
		log, err := exec.CommandContext(t.Context(), toolPath(t, "ffmpeg"), args...).CombinedOutput()
		if err != nil || !strings.Contains(string(log), "Host: localhost") {
			t.Errorf("ffmpeg does not play %s at the edge: %v\n%s", file, err, log)
		}
	}
}
