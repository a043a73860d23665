package agent_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	"srsx/test/agenttest"
)

// startWithPlaylist starts a peer whose origin has every segment of live/cam, but lists only those up to
// last. get requires a status for a file of the folder, and returns the last line.
func startWithPlaylist(t *testing.T, role string, last int) (p *agenttest.Peer, get func(want int, file string) string) {
	t.Helper()
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path.Ext(r.URL.Path) != ".m3u8" {
			_, _ = io.WriteString(w, "media")
			return
		}

		_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:2\n")
		for i := range last + 1 {
			_, _ = fmt.Fprintf(w, "#EXTINF:2,\ncam-%d.ts\n", i)
		}
	}))
	t.Cleanup(origin.Close)

	config := fmt.Sprintf("role: %s\norigins: [{id: o, rtmp: [%q], http: [%[2]q]}]", role, origin.Listener.Addr())
	p = agenttest.Start(t, agenttest.Options{Config: config})
	return p, func(want int, file string) string {
		t.Helper()
		lines := strings.Fields(requireHTTP(t, want, "GET", p.HTTP+"/live/"+file, ""))
		return lines[len(lines)-1]
	}
}

func TestLinkOfAGuardedStreamOpensOneFile(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"proxy", "both"} {
		for _, last := range []int{3, 1200} {
			p, get := startWithPlaylist(t, role, last)
			leaves := createKey(t, p, "live/cam", "-play")
			stays := createKey(t, p, "live/cam", "-play")

			link := get(200, "cam.m3u8?key="+leaves.Secret)
			if other := get(200, "cam.m3u8?key="+stays.Secret); other != link {
				t.Errorf("%s: two viewers get %s and %s; want one link", role, link, other)
			}
			_, query, _ := strings.Cut(link, "?")
			get(200, "cam-5000.ts?key="+leaves.Secret)

			p.MustRun(t, "key", "revoke", leaves.ID)
			get(200, link)
			get(403, "cam-5000.ts?"+query)
			get(403, "cam-5000.ts")
			get(403, "cam-5000.ts?key="+leaves.Secret)
			get(403, "cam.m3u8?"+query)
		}
	}
}

func TestLinkOfAnOpenStreamDoesNotPassALaterLock(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"proxy", "both"} {
		for _, last := range []int{3, 1200} {
			p, get := startWithPlaylist(t, role, last)
			_, query, _ := strings.Cut(get(200, "cam.m3u8"), "?")
			get(200, "cam-5000.ts?"+query)

			createKey(t, p, "live/cam", "-play")
			get(403, "cam-5001.ts?"+query)
		}
	}
}
