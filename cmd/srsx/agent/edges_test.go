package agent_test

import (
	"crypto/sha256"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

// runWithNotes requires that a command succeeds, and returns its output without its notes and warnings.
func runWithNotes(t *testing.T, p *agenttest.Peer, args ...string) string {
	t.Helper()

	code, out, notes := p.Run(args...)
	if code != 0 {
		t.Fatalf("srsx %q = %d: %s", args, code, notes)
	}

	return out
}

// addEdge runs the command that "edge add" prints.
func addEdge(t *testing.T, at *agenttest.Peer, name string, flags ...string) (edge *agenttest.Peer, token string) {
	t.Helper()

	words := strings.Fields(strings.ReplaceAll(runWithNotes(t, at, "edge", "add", name, "-public-host", "127.0.0.1"), "'", ""))
	variable, token, _ := strings.Cut(words[0], "=")

	return agenttest.Start(t, agenttest.Options{Env: map[string]string{variable: token}, Flags: append(words[3:], flags...)}), token
}

func awaitPrinted(t *testing.T, p *agenttest.Peer, command, pattern string) {
	t.Helper()

	waittest.Eventually(t, command+" prints "+pattern, func() bool {
		_, out, notes := p.Run(strings.Fields(command)...)
		return regexp.MustCompile(pattern).MatchString(out + notes)
	})
}

func createPlayKey(t *testing.T, p *agenttest.Peer) string {
	t.Helper()

	return regexp.MustCompile(`sxk_\w+`).FindString(runWithNotes(t, p, "key", "create", "live/cam", "-play"))
}

func TestEdgeIsAddedDrainedAndRemovedByCommands(t *testing.T) {
	t.Parallel()
	proxy := agenttest.Start(t, agenttest.Options{})
	proxy.StartOrigin(t, origintest.Config{})
	proxy.Publish(t, "cam")
	key := createPlayKey(t, proxy)

	edge, token := addEdge(t, proxy, "paris")
	awaitEdges(t, proxy, 1)
	agenttest.RequireFrames(t, edge.Play(t, "cam?key="+key), "cam")
	if len(token) <= sha256.BlockSize {
		t.Errorf("the hash of a token of %d bytes verifies no signature", len(token))
	}

	awaitPrinted(t, proxy, "edge inspect paris -format json", `"viewers": ?1`)
	awaitPrinted(t, proxy, "edge add paris", "exists")
	awaitPrinted(t, proxy, "edge add a/b", "is not a word")
	awaitPrinted(t, proxy, "edge add rome -upstream https://a", "neither HOST nor")
	awaitPrinted(t, proxy, "edge drain pari", "not found")
	awaitPrinted(t, edge, "edge drain paris", "ask a peer of its cluster")
	awaitPrinted(t, proxy, "config apply -yes "+agenttest.WriteFile(t, "limits: {sessions: 99}"), "do not apply at edges")

	awaitPrinted(t, proxy, "edge drain paris -wait -timeout 1ms", "edge paris still has 1 client")
	awaitEdges(t, proxy, 0)
	runWithNotes(t, proxy, "edge", "drain", "paris", "-wait", "-deadline", "0s", "-timeout", "1m")
	runWithNotes(t, proxy, "edge", "ready", "paris")
	awaitEdges(t, proxy, 1)

	backup := filepath.Join(t.TempDir(), "backup")
	runWithNotes(t, proxy, "snapshot", "save", backup)
	runWithNotes(t, proxy, "edge", "remove", "paris")
	runWithNotes(t, proxy, "edge", "remove", "paris")
	awaitPrinted(t, edge, "doctor", "refuses -upstream-token")

	runWithNotes(t, proxy, "snapshot", "restore", backup)
	status, _ := askAsViewer(t, "GET", "http://"+proxy.API+"/api/v1/edge-link", nil, "Authorization", "Bearer "+token)
	if status != http.StatusUnauthorized {
		t.Errorf("after a restore, the removed token gets %d", status)
	}
	awaitPrinted(t, proxy, "edge list -format json", `"edges": ?\[\]`)
}

func TestEdgeWithAWrongCertificateGetsNoViewers(t *testing.T) {
	t.Parallel()
	proxy := agenttest.Start(t, agenttest.Options{})
	ca := tlstest.NewCA(t)
	file := filepath.Join(t.TempDir(), "site.pem")

	ca.Issue(t, file, "other.example")
	addEdge(t, proxy, "paris", "-cert", file)
	awaitPrinted(t, proxy, "status", `no\s+certificate\s+for\s+127.0.0.1`)
	awaitEdges(t, proxy, 0)

	ca.Issue(t, file, "127.0.0.1")
	awaitEdges(t, proxy, 1)
}

// loadPlaylist follows redirects. It returns the host that has answered and the playlist's links, or nothing after a refusal.
func loadPlaylist(t *testing.T, url string, header http.Header) (host string, links []string) {
	t.Helper()

	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	request.Header = header
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	text, _ := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", nil
	}

	for _, uri := range slices.DeleteFunc(strings.Fields(string(text)), func(line string) bool { return line[0] == '#' }) {
		link, _ := response.Request.URL.Parse(uri)
		links = append(links, link.String())
	}

	return response.Request.URL.Host, links
}

func TestKeyedHLSViewersOutliveTheirEdges(t *testing.T) {
	t.Parallel()
	proxy := agenttest.Start(t, agenttest.Options{Flags: []string{"-redirect"}})
	hlsOriginAt(t, proxy, "a", 3).next.Store(3)
	key := createPlayKey(t, proxy)
	paris, _ := addEdge(t, proxy, "paris")
	awaitEdges(t, proxy, 1)

	address := "http://" + proxy.HTTP + "/live/cam.m3u8?key=" + key
	_, ofScript := loadPlaylist(t, address, http.Header{"Origin": {"null"}})
	_, ofVLC := loadPlaylist(t, address, http.Header{"User-Agent": {"VLC/3"}})
	_, ofUnknown := loadPlaylist(t, address, http.Header{})
	if len(ofScript) != 3 || len(ofVLC) != 1 || len(ofUnknown) != 3 {
		t.Fatalf("the links are %q, %q and %q", ofScript, ofVLC, ofUnknown)
	}

	awaitAt := func(want string, links ...string) {
		for _, link := range links {
			waittest.Eventually(t, link+" has segments at "+want, func() bool {
				host, segments := loadPlaylist(t, link, http.Header{})
				return host == want && (host == "" || strings.Contains(segments[0], ".ts"))
			})
		}
	}

	rome, _ := addEdge(t, proxy, "rome")
	awaitEdges(t, proxy, 2)
	awaitAt(paris.HTTP, ofScript[0], ofVLC[0])
	awaitAt(rome.HTTP, ofScript[1])

	_, redirect := askAsViewer(t, "GET", ofScript[1], nil)
	ofShaka := redirect.Get("Location") // it keeps a redirect

	runWithNotes(t, proxy, "edge", "drain", "paris")
	awaitAt("", ofScript[0], strings.ReplaceAll(ofScript[1], key, "wrong"))
	awaitAt(rome.HTTP, ofVLC[0])
	awaitAt(paris.HTTP, ofUnknown[0])

	runWithNotes(t, proxy, "edge", "drain", "paris", "-deadline", "0s")
	awaitAt("", ofUnknown[0])

	rome.Signals <- syscall.SIGTERM
	awaitAt(proxy.HTTP, ofShaka, ofScript[1], ofVLC[0])
}

func TestHLSViewerBackAtAProxyKeepsOneSession(t *testing.T) {
	t.Parallel()
	proxy := agenttest.Start(t, agenttest.Options{Flags: []string{"-redirect"}})
	origin := hlsOriginAt(t, proxy, "a", 3)
	origin.next.Store(3)
	key := createPlayKey(t, proxy)
	addEdge(t, proxy, "paris")
	awaitEdges(t, proxy, 1)

	header := http.Header{"User-Agent": {"Lavf/59"}}
	_, first := loadPlaylist(t, "http://"+proxy.HTTP+"/live/cam.m3u8?key="+key, header)
	_, second := loadPlaylist(t, "http://"+proxy.HTTP+"/live/cam.m3u8?key="+key, header)
	links := slices.Concat(first, second)

	runWithNotes(t, proxy, "edge", "drain", "paris")
	awaitEdges(t, proxy, 0)

	contexts := make(map[string]bool)
	for round := range 4 {
		for _, link := range links {
			host, segments := loadPlaylist(t, link, header)
			if host != proxy.HTTP || !strings.Contains(segments[0], ".ts") {
				t.Fatalf("%s leads to %q at %q; want segments at the proxy", link, segments, host)
			}

			query, _ := origin.query.Load().(string)
			contexts[regexp.MustCompile(`hls_ctx=\w+`).FindString(query)] = true
		}

		if round == 1 {
			origin.contexts.Clear() // as in a restart
		}
	}

	if len(contexts) != 2 {
		t.Errorf("two viewers have %d sessions at the origin", len(contexts))
	}
}

func TestTokenForOneUseHoldsAtTheNextEdge(t *testing.T) {
	t.Parallel()

	var isUsed atomic.Bool
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		wasUsed := isUsed.Swap(true)
		if wasUsed {
			w.WriteHeader(http.StatusForbidden)
		}

		_, _ = io.WriteString(w, "0")
	}))
	t.Cleanup(hook.Close)

	proxy := agenttest.Start(t, agenttest.Options{Flags: []string{"-redirect", "-config", agenttest.WriteFile(t, "hooks: {on_play: ['"+hook.URL+"']}")}})
	origin := hlsOriginAt(t, proxy, "a", 3)
	proxy.Publish(t, "cam")
	origin.next.Store(3)
	addEdge(t, proxy, "paris")
	awaitEdges(t, proxy, 1)

	_, links := loadPlaylist(t, "http://"+proxy.HTTP+"/live/cam.m3u8?token=once", http.Header{})
	if len(links) != 3 {
		t.Fatalf("the links are %q", links)
	}

	rome, _ := addEdge(t, proxy, "rome")
	awaitEdges(t, proxy, 2)

	for _, refused := range []string{"http://" + rome.HTTP + "/live/cam.m3u8?token=once", strings.ReplaceAll(links[1], "token=once", "token=other")} {
		if host, _ := loadPlaylist(t, refused, http.Header{}); host != "" {
			t.Errorf("%s plays", refused)
		}
	}

	if host, _ := loadPlaylist(t, links[1], http.Header{}); host != rome.HTTP {
		t.Errorf("the way back leads to %q; want the next edge", host)
	}
}

func TestRefusedRemovalKeepsTheToken(t *testing.T) {
	t.Parallel()

	p := agenttest.Start(t, agenttest.Options{Config: "tokens: []"})
	runWithNotes(t, p, "edge", "add", "paris")
	p.ReloadWith(t, "tokens: [{name: paris, role: edge, token: a-token-in-the-file}]", "configuration reloaded")

	code, _, errs := p.Run("edge", "remove", "paris", "-yes")
	agenttest.RequireOneLine(t, "edge remove", code, 1, errs, "is in the configuration file")

	p.ReloadWith(t, "tokens: []", "configuration reloaded")
	requireSaid(t, p, "edge list", "paris")
}
