package agent_test

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
)

// startWithPlaylist starts a peer whose origin has every segment of live/cam, but lists only those up to
// last. get requires a status for a file of the folder, and returns the last line.
func startWithPlaylist(t *testing.T, role string, last int, flags ...string) (p *agenttest.Peer, get func(want int, file string) string) {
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
	p = agenttest.Start(t, agenttest.Options{Config: config, Flags: flags})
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

// Upstream signs the host that a viewer has named only for that viewer's address.
func TestEdgeLeadsBackOnlyToAnAddressThatAPeerHasSigned(t *testing.T) {
	t.Parallel()
	proxy, _ := startWithPlaylist(t, "proxy", 3, "-redirect", "-trusted", "127.0.0.1")
	edge, _ := addEdge(t, proxy, "paris", "-trusted", "127.0.0.1")
	awaitEdges(t, proxy, 1)

	_, header := askAsViewer(t, "GET", "http://"+proxy.HTTP+"/live/cam.m3u8", nil, "Host", "named.example", "X-Forwarded-For", "192.0.2.1")
	signed := header.Get("Location")
	forged := "http://" + edge.HTTP + "/live/cam.m3u8?srsx_way=sent~" + base64.RawURLEncoding.EncodeToString([]byte("http://named.example"))

	leadsBack := func(address, viewer string) bool {
		request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, address, http.NoBody)
		request.RequestURI = ""
		request.Header.Set("X-Forwarded-For", viewer)

		response, err := http.DefaultClient.Do(request)
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("%s: %v, %v", address, response, err)
		}
		defer response.Body.Close()

		playlist, _ := io.ReadAll(response.Body)

		return strings.Contains(string(playlist), "http://named.example")
	}

	if !leadsBack(signed, "192.0.2.1") {
		t.Error("the redirected viewer has no way back")
	}
	if leadsBack(signed, "192.0.2.2") || leadsBack(forged, "192.0.2.1") {
		t.Error("a link leads another viewer to a host of its choice")
	}
}

func TestViewerThatNeedsAPasswordIsNotRedirected(t *testing.T) {
	t.Parallel()
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/live/locked.m3u8" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	t.Cleanup(origin.Close)

	config := fmt.Sprintf("origins: [{id: o, rtmp: [%q], http: [%q]}]", mediatest.Record(t, nil).Addr, origin.Listener.Addr())
	proxy := agenttest.Start(t, agenttest.Options{Config: config, Flags: []string{"-redirect"}})
	addEdge(t, proxy, "paris")
	awaitEdges(t, proxy, 1)

	for name, want := range map[string]int{"locked": http.StatusUnauthorized, "open": http.StatusFound} {
		proxy.Publish(t, name)

		if got, _ := askAsViewer(t, "GET", "http://"+proxy.HTTP+"/live/"+name+".m3u8", nil); got != want {
			t.Errorf("%s: status %d; want %d", name, got, want)
		}
	}
}
