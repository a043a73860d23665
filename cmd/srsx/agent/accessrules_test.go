package agent_test

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

func TestKeysChangeWithoutARestartAndStayHidden(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-log-level", "debug"}, Config: `
origin-api-auth: a:hushed
origins: [{id: x, api_auth: "b:hushed"}]
access: {publish: [{keys: [hushed1, 00712345]}]}`})
	p.StartOrigin(t, origintest.Config{})
	p.Publish(t, "a?key=00712345")
	encoder := p.Publish(t, "b?key=hushed1")
	p.ReloadWith(t, "access: {publish: [{keys: [hushed2]}]}", "configuration reloaded")
	p.ReloadWith(t, "access: {publish: [{keys: [hushed/3]}]}", "configuration not reloaded")
	refused := []string{"c", "c?key=hushed1", "c&key=hushed2", "hushed2"}
	for _, name := range refused {
		if _, err := p.TryPublish(t, name); agenttest.RefusalCode(err) != "NetStream.Publish.Rejected" {
			t.Errorf("publish %s: %v", name, err)
		}
	}
	waittest.Eventually(t, "the causes in the log", func() bool { return strings.Count(p.Log.String(), "publish rule 1") == len(refused) })
	p.Publish(t, "c?key=hushed2")
	select {
	case <-encoder.Done:
		t.Error("a reload ended a session")
	default:
	}
	_, bundle := p.Local().Call(t, "GET", "/api/v1/debug?seconds=0", "") // with log, metrics, sessions and configuration
	files, err := gzip.NewReader(strings.NewReader(bundle))
	if err != nil {
		t.Fatal(err)
	}
	if text, _ := io.ReadAll(files); strings.Contains(string(text)+p.Log.String(), "hushed") {
		t.Error("the log or the debug bundle has a key")
	}
	code, _, errs := p.Run("sign", "live/cam")
	agenttest.RequireOneLine(t, "sign without secrets", code, command.ExitFailed, errs, "no play rule for live/cam has secrets")
}

func TestMisleadingAccessRulesAreRefused(t *testing.T) {
	t.Parallel()
	for rule, want := range map[string]string{
		"match: live/*": "needs from, keys", "from: 10.0.0.0/8\n    keys:\n    # - hushed": "keys: is empty", `keys: [""]`: "keys",
		"secrets: hushed": "at least 16", "keys: hushed&": "not every protocol", "{match: cam, allow: all}": "app/name",
		"{allow: all, keys: hushed}": "cannot be used", "allow: some": "neither", "from: office": "address/bits", "key: hushed": "keys",
		"keys: hushed\n  - from: 10.0.0.0/8": "has no effect",
	} {
		code, _, errs := agenttest.Run("agent", "-check", "-config", agenttest.WriteFile(t, "access:\n  play:\n  - "+rule+"\n"))
		if code != command.ExitFailed || !strings.Contains(errs, want) || strings.Contains(errs, "hushed") {
			t.Errorf("%s = %d %s; want %q and no key", rule, code, errs, want)
		}
	}
}

func TestSignedAddressesNameTheirVHost(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: "vhosts: [a.example]\naccess: {publish: [{secrets: 0123456789abcdef}]}"})
	p.StartOrigin(t, origintest.Config{})
	for _, args := range [][]string{{"live/café"}, {"a.example/live/cam"}, {"live/third.flv", "-host", "a.example"}} {
		addresses := strings.Fields(p.MustRun(t, append([]string{"sign", "-publish", "-for", "7d"}, args...)...))
		_, name, _ := strings.Cut(addresses[0], "/live/")
		p.Publish(t, name)
	}
}

// This origin, unlike SRS, does not repeat the viewer's query in its master playlist.
func TestLinksToPlaylistsKeepAndNeedTheKey(t *testing.T) {
	t.Parallel()
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text := "#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\ncam-1.ts\n"
		if r.URL.Path == "/live/cam.m3u8" {
			text = "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nlow.m3u8\n"
		}
		_, _ = io.WriteString(w, text)
	}))
	t.Cleanup(origin.Close)
	for _, role := range []string{"proxy", "both"} {
		p := agenttest.Start(t, agenttest.Options{Config: fmt.Sprintf(
			"role: %s\naccess: {play: [{keys: [k]}]}\norigins: [{id: o, rtmp: [%q], http: [%[2]q]}]", role, origin.Listener.Addr())})
		get := func(want int, file string) (lastLine string) {
			lines := strings.Fields(requireHTTP(t, want, "GET", p.HTTP+"/live/"+file, ""))
			return lines[len(lines)-1]
		}
		variant := get(200, "cam.m3u8?key=k")
		segment := get(200, variant)
		get(200, segment)
		get(403, "cam.m3u8")
		get(403, strings.Replace(variant, "&key=k", "", 1))
		get(403, strings.Replace(segment, "cam-1.ts", "cam.m3u8", 1))
	}
}

// SRS refuses a publisher by closing the connection.
func TestSilentRefusalCausesNoUnpublish(t *testing.T) {
	t.Parallel()
	d := startHookServer(t)
	p := agenttest.Start(t, agenttest.Options{Config: d.config()})
	p.StartOrigin(t, origintest.Config{Script: origintest.Script{DieAt: origintest.AtStart}})
	_, err := p.TryPublish(t, "cam?pass=yes")
	p.Signals <- syscall.SIGTERM
	p.Wait(t) // for the queue of notifications
	if err == nil || d.count("on_publish 0") != 1 || d.count("on_unpublish 0") != 0 {
		t.Errorf("publish = %v with calls %v; want only on_publish", err, d.calls)
	}
}
