package agent_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	gosrt "github.com/datarhei/gosrt"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/waittest"
)

const guardCam = "access: {play: [{match: [live/cam, 'paid/*'], keys: [k]}, {allow: all}]}\n"

// guardedPeer has the rules guardCam. Its origin has the playlist of any stream but live/none, and any segment.
type guardedPeer struct {
	*agenttest.Peer

	encoded sync.Map // the playlists that began with an encoder

	mu      sync.Mutex
	targets []string // guarded by mu; of the origin's requests
}

func startGuardedPeer(t *testing.T, config string, flags ...string) *guardedPeer {
	t.Helper()
	p := &guardedPeer{}
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isForEncoder := r.URL.Query().Has("hls_ctx") // a peer looks for an earlier show, and later checks what it saw
		if isForEncoder {
			_, wasAsked := p.encoded.LoadOrStore(r.URL.Path, true)
			if !wasAsked {
				w.WriteHeader(http.StatusNotFound)
				return
			}
		}

		p.mu.Lock()
		p.targets = append(p.targets, r.RequestURI)
		p.mu.Unlock()
		w.Header().Set("Set-Cookie", "session="+r.URL.RawQuery)
		name, isPlaylist := strings.CutSuffix(filepath.Base(r.URL.Path), ".m3u8")
		switch {
		case strings.Contains(r.URL.Path, "/none"):
			w.WriteHeader(http.StatusNotFound)
		case isPlaylist:
			_, _ = fmt.Fprintf(w, "#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\n%[1]s-1.ts\n#EXTINF:2,\n%[1]s-1767225600-2.ts\n", name)
		default:
			_, _ = io.WriteString(w, "media")
		}
	}))
	t.Cleanup(origin.Close)
	config += fmt.Sprintf("origins: [{id: o, rtmp: [%q], http: [%q], api: [%[2]q], rtc: [%[2]q]}]", mediatest.Record(t, nil).Addr, origin.Listener.Addr())
	p.Peer = agenttest.Start(t, agenttest.Options{Flags: flags, Config: config})
	return p
}

// asked returns the origin's requests that contain a text.
func (p *guardedPeer) asked(text string) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.targets), func(target string) bool { return !strings.Contains(target, text) })
}

func (p *guardedPeer) get(t *testing.T, want int, target string) string {
	t.Helper()
	return requireHTTP(t, want, http.MethodGet, p.HTTP+target, "")
}

// links returns the URIs of a playlist.
func links(playlist string) []string {
	return regexp.MustCompile(`(?m)^[^#\n].*`).FindAllString(playlist, -1)
}

func inEachRole(t *testing.T, test func(t *testing.T, role string)) {
	t.Helper()
	for _, role := range []string{"proxy", "both", "edge"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			test(t, role)
		})
	}
}

func TestRefusedViewerCausesNothingAndLearnsNothing(t *testing.T) {
	t.Parallel()
	inEachRole(t, func(t *testing.T, role string) {
		t.Helper()
		p := startGuardedPeer(t, guardCam, "-role", role)
		p.get(t, http.StatusOK, "/paid/live.m3u8?key=k")
		for _, target := range []string{
			"/paid/none.m3u8", "/paid/other.m3u8", "/paid/other-1.ts", "/paid/other-1.m4s", "/paid/other.flv",
			"/live/cam-1.ts", "/live/cam-1.m4s", "/live/cam/video1_stream.m3u8", "/live/cam/x_video1_seg1.mp4",
		} {
			p.get(t, http.StatusForbidden, target)
		}
		if asked := slices.Concat(p.asked("other"), p.asked("none"), p.asked("cam")); len(asked) > 0 || len(p.Placements(t)) != 1 {
			t.Errorf("the origin got %q, and the placements are %v", asked, p.Placements(t))
		}
		p.get(t, http.StatusNotFound, "/paid/none.m3u8?key=k")
		p.get(t, http.StatusNotFound, "/paid/none-1.m4s?key=k")
	})
}

func TestLinkOpensOnlyTheFilesOfItsPlaylist(t *testing.T) {
	t.Parallel()
	inEachRole(t, func(t *testing.T, role string) {
		t.Helper()
		p := startGuardedPeer(t, guardCam, "-role", role)
		listed := links(p.get(t, http.StatusOK, "/paid/a.m3u8?key=k"))
		for _, link := range listed {
			p.get(t, http.StatusOK, "/paid/"+link)
		}
		_, hint, _ := strings.Cut(listed[0], "?")
		for _, file := range []string{"b-1.ts", "a-2026122601-1.ts", "a-1.m3u8", "a-1.mp4"} {
			p.get(t, http.StatusForbidden, "/paid/"+file+"?"+hint)
			p.get(t, http.StatusForbidden, "/paid/"+file)
		}
		for _, path := range []string{"/paid/./b-1.ts", "/./paid/b-1.ts", "/paid/a/../b-1.ts"} {
			if status := p.HTTPStatus(t, path+"?"+hint); status == http.StatusOK {
				t.Errorf("%s is served", path)
			}
		}
	})
}

func TestRecordingOfANumberedStreamIsGuarded(t *testing.T) {
	t.Parallel()
	p := startGuardedPeer(t, "access: {play: [{match: [live/cam-2], keys: [k]}, {allow: all}]}\n")
	p.get(t, http.StatusOK, "/live/cam.m3u8")
	p.get(t, http.StatusOK, "/live/cam-1.mp4")
	p.get(t, http.StatusForbidden, "/live/cam-2.mp4")
	p.get(t, http.StatusOK, "/live/cam-2.mp4?key=k")
}

func TestQueryCannotSelectAnotherStreamWhereRulesGuard(t *testing.T) {
	t.Parallel()
	const query, escaped = "?x=http://h/live/cam", "?x=http:%2F%2Fh%2Flive%2Fcam"
	for config, want := range map[string][]string{
		"":       {"/live/a.m3u8" + query, "/live/b.mp3" + query, "/rtc/v1/play/" + query},
		guardCam: {"/live/a.m3u8" + escaped, "/live/b.mp3" + escaped, "/rtc/v1/play/" + escaped},
	} {
		p := startGuardedPeer(t, config)
		p.get(t, http.StatusOK, "/live/a.m3u8"+query)
		p.get(t, http.StatusOK, "/live/b.mp3"+query)
		requireHTTP(t, http.StatusBadGateway, http.MethodPost, p.API+"/rtc/v1/play/"+query, fmt.Sprintf(`{"streamurl":"webrtc://h/live/c","sdp":%q}`, testSDP))
		if got := p.asked("?x="); !slices.Equal(got, want) {
			t.Errorf("with %q the origin got %q; want %q", config, got, want)
		}
	}
}

func TestUnclearAddressPassesOnlyWithoutRules(t *testing.T) {
	t.Parallel()
	const target = "/live/a%5Bb.mp3"
	startGuardedPeer(t, "").get(t, http.StatusOK, target)
	if reason := startGuardedPeer(t, guardCam).get(t, http.StatusForbidden, target); !strings.Contains(reason, "has a character") {
		t.Errorf("the client gets %s; want the reason", reason)
	}
}

func TestStaticFilesOfStreamsAreGuarded(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	for _, name := range []string{"live/cam.m3u8", "live/cam-1.ts", "live/cam-2.ts.tmp", "live/cam.1767225600000.flv", "live/open-1.ts", "live/cam.jpg", "intro.mp4"} {
		file := filepath.Join(folder, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte("#EXTM3U\n#EXTINF:2,\ncam-1.ts\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p := startGuardedPeer(t, guardCam, "-static", folder)
	listed := links(p.get(t, http.StatusOK, "/live/cam.m3u8?key=k"))
	for _, target := range []string{"/live/" + listed[0], "/live/open-1.ts", "/live/cam.jpg?key=k"} {
		p.get(t, http.StatusOK, target)
	}
	for _, target := range []string{"/live/cam.jpg", "/intro.mp4", "/live/cam.m3u8", "//live/cam.m3u8", "/live/%63am-1.ts", "/live/cam-2.ts.tmp", "/live/cam.1767225600000.flv"} {
		p.get(t, http.StatusForbidden, target)
	}
	if asked := p.asked("/live/"); len(asked) > 0 {
		t.Errorf("the origin got %q", asked)
	}
}

func TestFilesOfAVHostAreGuardedUnderAnyHostName(t *testing.T) {
	t.Parallel()
	p := startGuardedPeer(t, "vhosts: [paid.example]\naccess: {play: [{match: ['paid.example/*'], keys: [k]}, {allow: all}]}\n")
	p.get(t, http.StatusOK, "/live/show.m3u8")
	p.Publish(t, "cam?vhost=paid.example")
	p.get(t, http.StatusForbidden, "/live/cam.m3u8")
	p.get(t, http.StatusOK, "/live/"+links(p.get(t, http.StatusOK, "/live/cam.m3u8?key=k&vhost=paid.example"))[0])
}

func TestRuleForAnUnlistedVHostWarns(t *testing.T) {
	t.Parallel()
	const rules = "access: {play: [{match: ['paid.example/*', my.app/cam], keys: [k]}]}\n"
	for config, want := range map[string]int{rules: 1, rules + "vhosts: [paid.example]": 0} {
		_, stdout, stderr := agenttest.Run("agent", "-check", "-config", agenttest.WriteFile(t, config))
		if got := strings.Count(stdout+stderr, "is not in the section vhosts"); got != want {
			t.Errorf("%q: %d warnings; want %d:\n%s", config, got, want, stdout+stderr)
		}
	}
}

func TestEdgeSharesNoCookie(t *testing.T) {
	t.Parallel()
	p := startGuardedPeer(t, "", "-role", "edge")
	for _, target := range []string{"/live/cam.m3u8?token=first", "/live/cam-1.ts?token=first", "/live/cam.m3u8", "/live/cam-1.ts"} {
		response, err := keepAliveClient.Get("http://" + p.HTTP + target)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if cookie := response.Header.Get("Set-Cookie"); response.StatusCode != http.StatusOK || cookie != "" {
			t.Errorf("%s: status %d, cookie %q", target, response.StatusCode, cookie)
		}
	}
}

func TestStreamIDsOfMediaMTXAreGuardedAndShowNoPassword(t *testing.T) {
	t.Parallel()
	p := startGuardedPeer(t, guardCam)
	config := gosrt.DefaultConfig()
	config.ConnectionTimeout = time.Minute // gosrt leaks a goroutine if this ends just as the answer comes
	for _, config.StreamId = range []string{"read:live/cam:user:sesame", "publish:live/mine:user:sesame"} {
		_, _ = gosrt.Dial("srt", p.AddrOf("srt"), config) // the origin has no SRT
	}
	waittest.Eventually(t, "both are refused", func() bool { return len(p.Logged("client refused")) == 2 })
	log := fmt.Sprint(p.Logged("client refused"))
	if !strings.Contains(log, "play rule 1") || !strings.Contains(log, "live/mine") || strings.Contains(p.Log.String(), "sesame") {
		t.Errorf("log: %s", log)
	}
}
