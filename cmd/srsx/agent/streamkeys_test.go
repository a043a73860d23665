package agent_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
)

func createKey(t *testing.T, p *agenttest.Peer, args ...string) client.CreatedKey {
	t.Helper()
	var answer struct{ Data client.CreatedKey }
	err := json.Unmarshal([]byte(p.MustRun(t, append([]string{"key", "create", "-format", "json"}, args...)...)), &answer)
	if err != nil {
		t.Fatal(err)
	}
	return answer.Data
}

// publishAt sends test frames of the name "studio" until the connection ends, which closes the result.
func publishAt(t *testing.T, p *agenttest.Peer, tcURL, name string) (<-chan struct{}, error) {
	t.Helper()
	encoder, err := mediatest.Dial(t.Context(), mediatest.Target{Addr: p.RTMP, TCURL: tcURL})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(encoder.Close)
	err = encoder.Publish(name)
	if err != nil {
		return nil, err
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = encoder.Send(t.Context(), mediatest.NewPattern("studio"))
	}()
	return ended, nil
}

func isClosed(c <-chan struct{}) func() bool {
	return func() bool {
		select {
		case <-c:
			return true
		default:
			return false
		}
	}
}

func TestStreamKeyNamesItsVHost(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: "vhosts: [a.example]"})
	p.StartOrigin(t, origintest.Config{})
	for stream, host := range map[string]string{"a.example/tv/one": "127.0.0.1:1935", "__defaultVhost__/live/two": "a.example"} {
		_, err := publishAt(t, p, "rtmp://"+host+"/live", createKey(t, p, stream).Secret)
		if err != nil || !p.Placements(t)[stream].Publishing {
			t.Errorf("%s through %s: %v, placements %v", stream, host, err, p.Placements(t))
		}
	}
}

func TestKeyCommands(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: "access: {publish: [{match: banned/*, allow: none}, {allow: keys}]}"})
	p.StartOrigin(t, origintest.Config{})
	out := p.MustRun(t, "key", "create", "live/studio", "-for", "30d", "-note", "Studio B")
	pasted := regexp.MustCompile(`(?s)ID +(\w+).*Server +(\S+)\n +Stream Key +(\S+).*http://\S+/live/studio.m3u8\n`).FindStringSubmatch(out)
	if pasted == nil {
		t.Fatalf("key create = %s; want the ID, the fields of OBS and a viewer's address", out)
	}
	if _, err := publishAt(t, p, pasted[2], pasted[3]); err != nil {
		t.Errorf("publish as printed: %v", err)
	}
	if _, err := p.TryPublish(t, "other"); err == nil {
		t.Error("allow: keys admits a stream without keys")
	}
	if list := p.MustRun(t, "key", "list", "-format", "short"); !regexp.MustCompile(pasted[1] + ` +live/studio +publish .* in 30d +Studio B`).MatchString(list) {
		t.Errorf("key list = %s", list)
	}
	if _, _, errs := p.Run("key", "create", "banned/cam"); !strings.Contains(errs, "refuse all clients") {
		t.Errorf("a key that the rules refuse gets the warning %q", errs)
	}
	for args, want := range map[string]string{
		"create studio": "app/name", "create live/*": "plain name", "create live/a?b": "plain name", "create live/studio.hd": "without a dot",
		"create x.example/live/cam": "vhosts", "create live/cam -note " + strings.Repeat("n", 257): "256 bytes",
		"revoke 0123": "unknown", "open live/studio": "revoke them first",
	} {
		code, _, errs := p.Run(strings.Fields("key " + args)...)
		agenttest.RequireOneLine(t, args, code, command.ExitFailed, errs, want)
	}
}

func TestKeysThroughTheGoClient(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: "tokens: [{name: r, role: read, token: reader}]"})
	p.StartOrigin(t, origintest.Config{})
	api := client.New(p.System, "", nil)
	var last client.CreatedKey
	for _, stream := range []string{"live/c", "live/a", "tv/a", "live/b"} {
		var err error
		last, _, err = api.CreateKey(t.Context(), client.KeyRequest{Stream: stream, For: "30d"})
		if err != nil {
			t.Fatal(err)
		}
	}
	reader := client.New(p.System, "reader", nil)
	page, total, err := reader.ListKeys(t.Context(), client.KeyQuery{Prefix: "live/", Start: 1, Count: 1})
	if err != nil || total != 3 || len(page) != 1 || page[0] != last.StreamKey {
		t.Errorf("ListKeys = %v of %d, %v; want %v of 3", page, total, err, last.StreamKey)
	}
	_, _, err = reader.CreateKey(t.Context(), client.KeyRequest{Stream: "live/a"})
	if refused, _ := errors.AsType[*client.CallError](err); refused == nil || refused.Status != http.StatusForbidden {
		t.Errorf("CreateKey with a read token = %v; want 403", err)
	}
	if status, answer := p.Local().Call(t, "POST", "/api/v1/keys", `{"stream": "live/z", "paly": true}`); status != http.StatusBadRequest {
		t.Errorf("a mistyped field gets %d %s; want no key", status, answer)
	}
	for _, id := range []string{last.Secret, last.ID} { // the second call is a retry
		if _, err := api.RevokeKey(t.Context(), id); err != nil {
			t.Errorf("RevokeKey = %v", err)
		}
	}
	if _, err := p.TryPublish(t, "b"); err == nil || strings.Contains(p.Log.String(), last.Secret) {
		t.Errorf("publish after the last key = %v; want a refusal, and no secret in the log", err)
	}
	p.MustRun(t, "key", "open", "live/b")
	p.Publish(t, "b")
}

func TestPreviewPlaysOneStreamPastRulesKeysAndHooks(t *testing.T) {
	t.Parallel()
	hooks := startHookServer(t)
	for _, config := range []string{hooks.config(), "access: {play: [{allow: none}]}", "access: {play: [{from: 192.0.2.0/24}]}", "role: proxy"} {
		p := agenttest.Start(t, agenttest.Options{Config: config})
		p.StartOrigin(t, origintest.Config{})
		p.Publish(t, "cam?pass=yes")
		p.Publish(t, "other?pass=yes")
		if config == "role: proxy" {
			createKey(t, p, "live/cam", "-play")
			createKey(t, p, "live/other", "-play")
		}
		_, text := p.Local().Call(t, "POST", "/api/v1/preview", `{"stream": "live/cam"}`)
		var answer struct{ Data admin.Preview }
		if err := json.Unmarshal([]byte(text), &answer); err != nil {
			t.Fatal(err)
		}
		query := "?" + answer.Data.Query
		for path, want := range map[string]int{"/live/cam.flv": 403, "/live/cam.flv" + query: 200, "/live/other.flv" + query: 403} {
			if got := p.HTTPStatus(t, path); got != want {
				t.Errorf("%s: %s = %d; want %d", config, path, got, want)
			}
		}
	}
}

// Viewers behind one address share a session, which the first one's key keeps open.
func TestRevokedKeyGetsNoMorePlaylists(t *testing.T) {
	t.Parallel()
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.RequestURI, "sxk_") {
			t.Errorf("the origin got a secret: %s", r.RequestURI)
		}
		text := "#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\ncam-1.ts\n"
		if r.URL.Path == "/live/cam.m3u8" {
			text = "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nlow.m3u8\n"
		}
		_, _ = io.WriteString(w, text)
	}))
	t.Cleanup(origin.Close)
	for _, role := range []string{"proxy", "both"} {
		p := agenttest.Start(t, agenttest.Options{Config: fmt.Sprintf("role: %s\norigins: [{id: o, rtmp: [%q], http: [%[2]q]}]", role, origin.Listener.Addr())})
		get := func(want int, file string) (lastLine string) {
			t.Helper()
			lines := strings.Fields(requireHTTP(t, want, "GET", p.HTTP+"/live/"+file, ""))
			return lines[len(lines)-1]
		}
		get(200, "cam.m3u8")
		first := createKey(t, p, "live/cam", "-play")
		second := createKey(t, p, "live/cam", "-play")
		get(403, "cam.m3u8")
		stays := get(200, "cam.m3u8?key="+first.Secret)
		leaves := get(200, "cam.m3u8?key="+second.Secret)
		get(200, get(200, leaves))
		p.MustRun(t, "key", "revoke", second.Secret)
		get(403, leaves)
		get(403, strings.Replace(leaves, "&key="+second.Secret, "", 1))
		get(403, "cam.m3u8?key="+second.Secret)
		get(200, stays)
		get(403, first.Secret+".m3u8")
		if log := p.Log.String(); strings.Contains(log, first.Secret) || strings.Contains(log, second.Secret) {
			t.Error("the log has a secret")
		}
	}
}
