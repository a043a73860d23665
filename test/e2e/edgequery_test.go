//go:build full

package e2e

import (
	"net/url"
	"strings"
	"testing"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
)

// The edge sends its own token upstream. A viewer's token reaches neither the origin nor other
// viewers.
func TestEdgeAsksWithItsOwnToken(t *testing.T) {
	t.Parallel()
	origin := origintest.Start(t, origintest.Config{})
	edge := startInFrontOf(t, peertest.Options{Node: "edge", Flags: []string{"-role", "edge", "-upstream-query", "token=abc"}}, [2]string{origin.RTMP(), origin.HTTP()})
	publishPattern(t, origin.RTMP(), "cam")
	for _, viewer := range []string{"alice", "bob"} {
		c, err := mediatest.Dial(t.Context(), live(edge.RTMP))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		if err := c.Play("cam?token=" + viewer); err != nil {
			t.Fatalf("%s plays: %v", viewer, err)
		}
		for _, ext := range []string{".flv", ".ts"} {
			if err := admitted(t, "http://"+edge.HTTP+"/live/cam"+ext+"?token="+viewer, nil); err != nil {
				t.Errorf("%s gets %s: %v", viewer, ext, err)
			}
		}
		playlist := string(get(t, "http://"+edge.HTTP+"/live/cam.m3u8?token="+viewer))
		if (!strings.Contains(playlist, "/live/cam-") && !strings.Contains(playlist, "\ncam-")) || strings.Contains(playlist, "token=") {
			t.Errorf("%s has a playlist without segments, or with a leaked token:\n%s", viewer, playlist)
		}
	}
	heard := make(map[string]int) // by requested resource
	for _, seen := range origin.Seen("play") {
		_, query, _ := strings.Cut(seen.Name, "?")
		heard["RTMP "+query]++
	}
	for _, seen := range origin.Seen("http") {
		query, err := url.ParseQuery(seen.Request.URL.RawQuery)
		if err != nil {
			t.Error(err)
		}
		query.Del("hls_ctx") // the origin's own
		heard[seen.Request.URL.Path+" "+query.Encode()]++
	}
	for _, asked := range []string{"RTMP", "/live/cam.ts", "/live/cam.m3u8"} {
		if heard[asked+" token=abc"] == 0 {
			t.Errorf("%s was not asked for with the edge's token", asked)
		}
		delete(heard, asked+" token=abc")
	}
	if len(heard) > 0 {
		t.Errorf("unexpected requests at the origin: %v", heard)
	}
}
