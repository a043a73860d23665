package admit_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"srsx/proxy"
	"srsx/proxy/http/httpstream"
	"srsx/proxy/ratelimit"
	"srsx/proxy/session/viewerid"
	"srsx/proxy/transport/hop"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

const segmentSize = 100_000 // far more than all playlists of a test

// serveRenditions serves a master without the viewer's query in its link, as nginx does.
func serveRenditions(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/live/s.m3u8":
		httpporttest.Playlist("#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\ns/low.m3u8\n")(w, r)
	case "/live/s/low.m3u8":
		httpporttest.Playlist("#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MAP:URI=\"init.mp4\"\n#EXTINF:2,\n1.m4s\n")(w, r)
	default:
		w.Header().Set("Content-Length", strconv.Itoa(segmentSize))
		_, _ = io.WriteString(w, strings.Repeat("x", segmentSize))
	}
}

func withViewerIDs(c *httpstream.Config) {
	c.ViewerID, _ = viewerid.Parse("uid", nil)
	c.HoldTime = time.Hour
}

// lastLink requests a playlist, and returns its last link.
func lastLink(t *testing.T, p *httpporttest.Peer, target string, header ...string) string {
	t.Helper()
	response, body := p.Do(t, http.MethodGet, target, header...)
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s: status %d, %s", target, response.StatusCode, body)
	}
	return httpporttest.LastLine(body)
}

// requireSegments waits until the peer's HLS sessions are those given as "id/agent:segments".
func requireSegments(t *testing.T, p *httpporttest.Peer, want ...string) {
	t.Helper()
	waittest.Eventually(t, fmt.Sprint("the sessions ", want), func() bool {
		var got []string
		for _, e := range p.Router.All() {
			if e.Request.Kind == "hls" {
				got = append(got, fmt.Sprintf("%s/%s:%d", e.Request.Viewer, e.Request.UserAgent, e.Bytes()/segmentSize))
			}
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	})
}

func TestViewersAtOneAddressCountSeparately(t *testing.T) {
	t.Parallel()
	httpporttest.InEachRole(t, serveRenditions, withViewerIDs, func(t *testing.T, p *httpporttest.Peer) {
		t.Helper()
		viewers := []struct{ query, agent, playback string }{
			{"?uid=alice", "tv", ""},
			{"?uid=b%20%22%26%23+", "tv", ""},
			{"", "tv", ""},
			{"", "vlc", ""},
			{"", "apple", "1"},
			{"", "apple", "2"},
		}
		headerOf := func(i int) []string {
			return []string{"User-Agent", viewers[i].agent, "X-Playback-Session-Id", viewers[i].playback}
		}
		var segments []string
		for i, v := range viewers {
			media := lastLink(t, p, "/live/s.m3u8"+v.query, headerOf(i)...)
			segments = append(segments, lastLink(t, p, "/live/"+media, headerOf(i)...))
		}
		for i, segment := range segments {
			for range i + 1 {
				lastLink(t, p, "/live/s/"+segment, headerOf(i)...)
			}
		}
		requireSegments(t, p, "/apple:5", "/apple:6", "/tv:3", "/vlc:4", "alice/tv:1", `b "&#+/tv:2`)
		if segments[2] != segments[3] {
			t.Errorf("viewers without an id get %s and %s; want one link for caches", segments[2], segments[3])
		}
		for _, seen := range p.Origin.Seen("http") {
			if strings.Contains(seen.Request.URL.RawQuery, "srsxviewer") {
				t.Errorf("the origin got %s", seen.Request.URL)
			}
		}
	})
}

func TestContextsOfSRSTellViewersApartWithinOneLimit(t *testing.T) {
	t.Parallel()
	var contexts atomic.Int64
	origin := origintest.Start(t, origintest.Config{Script: httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path != "/live/s.m3u8":
			serveRenditions(w, r)
		case r.URL.Query().Has("hls_ctx"):
			httpporttest.Playlist("#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\ns-1.ts?"+r.URL.RawQuery+"\n")(w, r)
		default:
			httpporttest.Playlist(fmt.Sprintf("#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\n/live/s.m3u8?hls_ctx=c%d\n", contexts.Add(1)))(w, r)
		}
	})})
	p := httpporttest.StartWith(t, httpporttest.Setup{
		Origins: []*origintest.Origin{origin}, Change: withViewerIDs, Limits: ratelimit.Limits{SessionsPerClient: 1},
	})
	watch := func(media string) {
		segment := lastLink(t, p, media, "User-Agent", "tv")
		lastLink(t, p, "/live/"+segment, "User-Agent", "tv")
	}
	first := lastLink(t, p, "/live/s.m3u8", "User-Agent", "tv")
	watch(first)
	second := lastLink(t, p, "/live/s.m3u8", "User-Agent", "tv")
	for _, media := range []string{second, first, second, first} {
		watch(media)
	}
	requireSegments(t, p, "/tv:2", "/tv:3")

	// The slot is taken until the last of them has left.
	for _, e := range p.Router.All() {
		response, _ := p.Do(t, http.MethodGet, "/live/other.m3u8")
		if response.StatusCode == http.StatusOK {
			t.Fatal("a second stream is served beyond the limit")
		}
		before := p.Sessions()
		e.Cancel(proxy.ErrKicked)
		waittest.Eventually(t, "the session ends", func() bool { return p.Sessions() < before })
	}
	lastLink(t, p, "/live/other.m3u8")
}

func TestEdgeSharesNoSessionWithAViewerOnItsHost(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(httpporttest.Playlist(httpporttest.Listing("cam-1.ts"))))
	for range 2 {
		p.Read(t, "/live/cam.m3u8")
		p.Do(t, http.MethodGet, "/live/cam.m3u8", hop.Header, "edge")
	}

	if all := p.Router.All(); len(all) != 2 || all[0].IsViewer() == all[1].IsViewer() {
		t.Errorf("%d sessions; want one of the viewer and one of the edge", len(all))
	}
}
