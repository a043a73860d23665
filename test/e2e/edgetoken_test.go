//go:build full

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"srsx/proxy/admin/client"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

const (
	edgeSecret = "4c1f9e0b7a2d48e6b3a5d8c07f61e294"
	edgeTokens = "tokens: [{name: paris, role: edge, token: " + edgeSecret + "}]\n"
)

func tokenEdgeOf(upstreams ...*peertest.Peer) peertest.Options {
	var entries []string
	for _, p := range upstreams {
		entries = append(entries, fmt.Sprintf("{id: %s, rtmp: %q, http: %q, api: %q, rtc: %q, srt: %q}", p.Node, p.RTMP, p.HTTP, p.API, p.RTC, p.SRT))
	}

	return peertest.Options{
		Node: "edge", Flags: []string{"-role", "edge", "-upstream-token", edgeSecret}, Config: "origins: [" + strings.Join(entries, ", ") + "]",
	}
}

// hookDiary is a hook that refuses deny=1, and keeps each call as "ACTION IP EDGE PARAM".
type hookDiary struct {
	mu    sync.Mutex
	calls strings.Builder
}

func (d *hookDiary) start(t *testing.T) (section string) {
	t.Helper()

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var c struct{ Action, IP, Edge, Param string }
		_ = json.NewDecoder(r.Body).Decode(&c)

		d.mu.Lock()
		defer d.mu.Unlock()

		fmt.Fprintln(&d.calls, c.Action, c.IP, c.Edge, c.Param)
		_, _ = fmt.Fprint(w, strings.Count(c.Param, "deny=1"))
	}))
	t.Cleanup(server.Close)

	return fmt.Sprintf("hooks: {on_play: [%q], on_stop: [%[1]q], on_publish: [%[1]q], on_unpublish: [%[1]q]}\n", server.URL+"/private-path")
}

func (d *hookDiary) count(pattern string) int {
	d.mu.Lock()
	defer d.mu.Unlock()

	return len(regexp.MustCompile(pattern).FindAllString(d.calls.String(), -1))
}

// watchAt keeps a viewer of live/cam connected.
func watchAt(t *testing.T, p *peertest.Peer) {
	t.Helper()

	if err := viewerKinds(t, p)["RTMP"].play("a=b"); err != nil {
		t.Fatal(err)
	}
}

func TestRulesKeysAndHooksHoldAtAnEdgeWithAToken(t *testing.T) {
	t.Parallel()

	var hooks hookDiary
	proxy := peertest.Start(t, peertest.Options{Config: startStreamsOfAllKinds(t) + accessRules + edgeTokens + hooks.start(t)})
	proxy.AwaitOrigins(t, 3)
	edge := peertest.Start(t, tokenEdgeOf(proxy))
	kinds := viewerKinds(t, edge)

	keys := make(map[string]client.CreatedKey)
	for name, kind := range kinds {
		keys[name] = createKey(t, proxy, client.KeyRequest{Stream: kind.stream, Play: true})
		if err := kind.play("keyed=1&key=" + keys[name].Secret); err != nil {
			t.Errorf("%s with a stream key: %v", name, err)
		}
	}

	for _, key := range keys {
		revokeKey(t, proxy, key.ID)
	}
	awaitNoSessions(t, edge, "rtmp", "flv", "ts", "hls", "whep", "srt")
	waittest.Eventually(t, "on_stop for each viewer", func() bool { return hooks.count("on_stop .* paris .*keyed=1") == len(kinds) })
	if calls := hooks.count("on_play"); calls != len(kinds) {
		t.Errorf("on_play was called %d times; want once for each of %d viewers, and for no pull", calls, len(kinds))
	}

	for name, kind := range kinds {
		for _, query := range []string{signAt(t, proxy, kind.stream).Query, "key=hushed"} {
			if err := kind.play(query); err != nil {
				t.Errorf("%s with %s: %v", name, query, err)
			}
		}

		for _, query := range []string{"a=b", "key=hushed&deny=1", "key=" + keys[name].Secret} {
			if err := kind.play(query); err == nil || !strings.Contains(err.Error(), kind.refusal) {
				t.Errorf("%s with %s: %v; want %s", name, query, err, kind.refusal)
			}
		}
	}

	secrets := "sxk_|srsxpull|private-path|" + edgeSecret
	if found := regexp.MustCompile(secrets).FindString(edge.Output() + proxy.Output()); found != "" || hooks.count(secrets) > 0 {
		t.Errorf("a hook or a log has a secret: %q", found)
	}
	if !strings.Contains(edge.Output(), "-upstream-token and the clients' keys travel in clear") {
		t.Error("the edge does not warn of its plain upstream")
	}
}

func TestPublishersPassAnEdgeWithAToken(t *testing.T) {
	t.Parallel()

	var hooks hookDiary
	overSRT := srttest.StartOrigin(t, srttest.OriginConfig{})
	proxy := peertest.Start(t, peertest.Options{
		Flags:  []string{"-trusted", "192.0.2.1"},
		Config: srtOrigins(overSRT) + edgeTokens + hooks.start(t) + "access: {publish: [{allow: keys}]}",
	})
	overRTC := rtctest.Start(t, rtctest.Config{Register: proxy.Register()})
	proxy.AwaitOrigins(t, 2)
	edge := peertest.Start(t, tokenEdgeOf(proxy))

	film := createKey(t, proxy, client.KeyRequest{Stream: "live/film"})
	encoder, err := srttest.Call(edge.SRT, film.Secret, "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = encoder.Close() })
	waittest.Eventually(t, "the film", func() bool { return overSRT.Publishing("live/film") })

	cam := createKey(t, proxy, client.KeyRequest{Stream: "live/cam"})
	if _, err := rtctest.TryPublish(t, rtctest.Dial{URL: "http://" + edge.API + whip}); err == nil {
		t.Error("WHIP without the key is admitted")
	}
	rtctest.Publish(t, rtctest.Dial{URL: "http://" + edge.API + whip, Bearer: cam.Secret})

	if seen := fmt.Sprint(overSRT.Seen(), overRTC.Seen(http.MethodPost)); regexp.MustCompile("sxk_|srsxpass|" + edgeSecret).MatchString(seen) {
		t.Errorf("an origin got a secret: %s", seen)
	}

	revokeKey(t, proxy, film.ID)
	revokeKey(t, proxy, cam.ID)
	awaitNoSessions(t, edge, "srt", "whip")
	waittest.Eventually(t, "one pair of calls for each", func() bool {
		return hooks.count("on_publish .* paris") == 2 && hooks.count("on_unpublish .* paris") == 2
	})
}

func TestClientsOfAnEdgeKeepTheirAddressesAndVHosts(t *testing.T) {
	t.Parallel()

	var hooks hookDiary
	proxy := peertest.Start(t, peertest.Options{
		Flags:  []string{"-trusted", "192.0.2.1"},
		Config: edgeTokens + hooks.start(t) + "vhosts: [paid.test]\naccess: {play: [{match: [paid.test/*/*], allow: none}, {from: [203.0.113.7]}]}",
	})
	origintest.Start(t, origintest.Config{Register: proxy.Register()})
	proxy.AwaitOrigins(t, 1)
	edge := peertest.Start(t, tokenEdgeOf(proxy))

	encoder, err := mediatest.Dial(t.Context(), live(edge.RTMP))
	if err == nil {
		err = encoder.Publish(createKey(t, proxy, client.KeyRequest{Stream: "live/cam"}).Secret)
	}
	if err != nil {
		t.Fatalf("a stream key as the name: %v", err)
	}
	t.Cleanup(encoder.Close)
	go func() { _ = encoder.Send(t.Context(), mediatest.NewPattern("cam")) }()

	play := func(file, from string) error {
		return admitted(t, "http://"+edge.HTTP+"/live/"+file, http.Header{"X-Forwarded-For": {from}})
	}
	if err := play("cam.flv", "203.0.113.7"); err != nil {
		t.Errorf("the allowed address: %v", err)
	}
	for file, from := range map[string]string{"cam.flv": "203.0.113.8", "cam.flv?vhost=paid.test": "203.0.113.7"} {
		if err := play(file, from); err == nil || !strings.Contains(err.Error(), "403") {
			t.Errorf("%s from %s: %v; want 403", file, from, err)
		}
	}

	_ = play("cam.mp3?relayed", "203.0.113.7") // the origin has no MP3
	if hooks.count(`on_play 203.0.113.7 paris \?relayed`) != 1 || hooks.count("on_publish .* paris") != 1 {
		t.Error("the hooks have not heard once of each relayed client, with its address and edge")
	}
}

// firstLinkOf returns the first address in a playlist.
func firstLinkOf(t *testing.T, playlist string) string {
	t.Helper()

	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, playlist, http.NoBody)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	body, _ := io.ReadAll(response.Body)
	link, err := url.Parse(regexp.MustCompile(`(?m)^[^#\n].*`).FindString(string(body)))
	if err != nil || response.StatusCode != http.StatusOK || strings.Contains(string(body), "srsxpull") {
		t.Fatalf("%s: %s %s", playlist, response.Status, body)
	}

	return request.URL.ResolveReference(link).String()
}

func TestGuardedSegmentsNeedALinkAtAnEdgeWithAToken(t *testing.T) {
	t.Parallel()

	proxy := peertest.Start(t, peertest.Options{Config: publishedOrigin(t) + accessRules + edgeTokens})
	key := createKey(t, proxy, client.KeyRequest{Stream: "live/cam", Play: true})
	edge := peertest.Start(t, tokenEdgeOf(proxy))

	firstLinkOf(t, "http://"+edge.HTTP+"/live/cam.m3u8?key=hushed")
	link := "http://" + edge.HTTP + "/live/cam.m3u8?key=" + key.Secret
	waittest.Eventually(t, "a segment", func() bool {
		link = firstLinkOf(t, link)
		if strings.Contains(link, "hushed") {
			t.Fatalf("a viewer gets the key of the first one: %s", link)
		}

		return strings.Contains(link, ".ts")
	})

	bare, _, _ := strings.Cut(link, "?")
	if linked, unlinked := admitted(t, link, http.Header{}), admitted(t, bare, http.Header{}); linked != nil || unlinked == nil {
		t.Errorf("with its link: %v; without: %v", linked, unlinked)
	}
}

func TestEdgeWithATokenIsSeenAtAnyPeerUntilItsTokenGoes(t *testing.T) {
	t.Parallel()

	origins := publishedOrigin(t)
	file := filepath.Join(t.TempDir(), "srsx.yaml")
	if err := os.WriteFile(file, []byte(origins+edgeTokens), 0o600); err != nil {
		t.Fatal(err)
	}

	proxy := peertest.Start(t, peertest.Options{Flags: []string{"-bootstrap-expect", "1", "-config", file}})
	other := peertest.Start(t, peertest.Options{Node: "peer2", Flags: []string{"-non-voter", "-retry-join", proxy.Gossip}})
	proxy.AwaitOrigins(t, 1)
	edge := peertest.Start(t, tokenEdgeOf(proxy, other))
	waittest.Eventually(t, "the upstream without the token goes down", func() bool { return edge.Origins(t)["peer2"].State == "down" })
	watchAt(t, edge)

	if status, _ := edge.Call(t, http.MethodPost, "/api/v1/srs/register", struct{}{}); status != http.StatusUnauthorized {
		t.Errorf("a registration at the edge gets %d", status)
	}

	var found []string
	for _, c := range [][2]string{
		{"members", `paris/edge .*alive +outside`}, {"stream inspect live/cam", `paris/edge`}, {"session list", `(\d{16}) .*paris/edge .*rtmp`},
	} {
		waittest.Eventually(t, "the edge in "+c[0], func() bool {
			out, _, _ := other.CLI(t, strings.Fields(c[0])...)
			found = regexp.MustCompile(c[1]).FindStringSubmatch(out)
			return found != nil
		})
	}

	other.Call(t, http.MethodDelete, "/api/v1/sessions/"+found[1]+"?peer=paris/edge", nil)
	awaitNoSessions(t, edge, "rtmp")

	for _, api := range []string{proxy.System + "/api/v1/members", proxy.API + "/api/v1/streams/"} {
		if admitted(t, "http://"+api, http.Header{"Authorization": {"Bearer " + edgeSecret}}) == nil {
			t.Errorf("the edge's token opens %s", api)
		}
	}

	watchAt(t, edge)
	if err := os.WriteFile(file, []byte(origins), 0o600); err != nil {
		t.Fatal(err)
	}
	proxy.Signal(t, syscall.SIGHUP)

	awaitNoSessions(t, proxy, "rtmp")
	awaitNoSessions(t, edge, "rtmp")
	waittest.Eventually(t, "the cause in /readyz", func() bool {
		_, answer := edge.Call(t, http.MethodGet, "/readyz", nil)
		return strings.Contains(answer, "refuses -upstream-token")
	})
	if out, _, _ := edge.CLI(t, "doctor"); !strings.Contains(out, "refuses -upstream-token") {
		t.Errorf("the doctor does not name the cause: %s", out)
	}
	if admitted(t, "http://"+edge.HTTP+"/live/cam.flv", http.Header{}) == nil {
		t.Error("the edge admits a viewer without its token")
	}
}

func TestCommandsWarnOfEdgesWithAToken(t *testing.T) {
	t.Parallel()

	proxy := peertest.Start(t, peertest.Options{Config: publishedOrigin(t) + edgeTokens})
	edge := peertest.Start(t, tokenEdgeOf(proxy))
	twin := peertest.Start(t, tokenEdgeOf(proxy))
	watchAt(t, edge)

	says := func(pattern string, args ...string) {
		waittest.Eventually(t, pattern, func() bool {
			out, errs, _ := proxy.CLI(t, args...)
			return regexp.MustCompile(pattern).MatchString(out + errs)
		})
	}
	says("both called paris/edge", "doctor")

	if err := viewerKinds(t, edge)["HLS"].play("a=b"); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "shared.yaml")
	if err := os.WriteFile(file, []byte("access: {play: [{allow: none}]}"), 0o600); err != nil {
		t.Fatal(err)
	}
	says(`admitted before stay \(2\).*hls from 203.0.113.1`, "config", "diff", file)

	key := createKey(t, proxy, client.KeyRequest{Stream: "live/other", Play: true})
	twin.Signal(t, syscall.SIGSTOP)

	_, err := client.New(proxy.System, "", nil).RevokeKey(t.Context(), key.ID)
	if !strings.Contains(fmt.Sprint(err), "paris/edge") {
		t.Errorf("a revocation that misses an edge: %v", err)
	}
}
