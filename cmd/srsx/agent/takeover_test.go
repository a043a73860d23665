package agent_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/cmd/srsx/command"
	"srsx/proxy/admin/doctor"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

// These tests are about what a peer needs to stand in for a server that already has clients.

func answerTo(t *testing.T, client *http.Client, method, url, from string) string {
	t.Helper()

	request, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	if from != "" {
		request.Header.Set("X-Forwarded-For", from)
	}

	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	body, _ := io.ReadAll(response.Body)

	return fmt.Sprintf("%d %s", response.StatusCode, body)
}

func headOf(t *testing.T, client *http.Client, request *http.Request) (int, http.Header) {
	t.Helper()

	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()

	return response.StatusCode, response.Header
}

// newClient keeps its connections, and follows no redirect. With trust, it uses HTTP/2.
func newClient(t *testing.T, trust *tls.Config) *http.Client {
	t.Helper()

	client := &http.Client{
		Transport: &http.Transport{TLSClientConfig: trust, ForceAttemptHTTP2: true}, Timeout: agenttest.Timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	t.Cleanup(client.CloseIdleConnections)

	return client
}

func TestListenersHaveSeveralPortsAndTheAPISharesOne(t *testing.T) {
	t.Parallel()

	ca := tlstest.NewCA(t)
	cert := filepath.Join(t.TempDir(), "cert.pem")
	ca.Issue(t, cert, "media.example.com")

	free := func() string { return "127.0.0.1:" + peertest.FreePort(t) }
	shared, onlyHTTP, onlyAPI, secondRTMP := free(), free(), free(), free()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{
		"-http", onlyHTTP + "," + shared, "-api", shared + "," + onlyAPI, "-rtmp", "127.0.0.1:0," + secondRTMP, "-cert", cert, "-http2",
		"-api-needs-login=false",
	}})

	client := newClient(t, ca.Trust("media.example.com"))
	for _, step := range [][2]string{ // in turn on the same connections
		{shared + "/player.json", `"api":"` + strings.TrimPrefix(shared, "127.0.0.1:")},
		{shared + "/api/v1/streams/", `"streams"`},
		{shared + "/", "<html"},
		{onlyAPI + "/api/v1/streams/", `"streams"`},
		{onlyHTTP + "/", "<html"},
		{onlyHTTP + "/api/v1/streams/", "404 "},
	} {
		for _, scheme := range []string{"http://", "https://"} {
			if got := answerTo(t, client, http.MethodGet, scheme+step[0], ""); !strings.Contains(got, step[1]) {
				t.Errorf("%s%s = %.200s; want %s", scheme, step[0], got, step[1])
			}
		}
	}

	if got := answerTo(t, client, http.MethodGet, "http://"+shared+"/api/v1/streams/", "203.0.113.7"); !strings.HasPrefix(got, "401") {
		t.Errorf("another host gets %s at the shared port; want 401", got)
	}

	p.StartOrigin(t, origintest.Config{})
	p.Publish(t, "cam")
	p.RTMP = secondRTMP
	agenttest.RequireFrames(t, p.Play(t, "cam"), "cam")
}

func TestWebRTCAtThePortOfHTTPHidesItsClient(t *testing.T) {
	t.Parallel()

	addr := "127.0.0.1:" + peertest.FreePort(t)
	origin := rtctest.Start(t, rtctest.Config{})
	agenttest.Start(t, agenttest.Options{
		Flags:  []string{"-http", addr, "-api", addr, "-hide-clients", "-rtc-candidate", "127.0.0.1"},
		Config: fmt.Sprintf("origins: [{id: a, rtmp: %[1]q, api: %[1]q, rtc: %q}]", origin.API(), origin.Media()),
	})

	publisher := rtctest.Publish(t, rtctest.Dial{URL: "http://" + addr + "/rtc/v1/whip/?app=live&stream=cam"})
	if status := publisher.Delete(t, publisher.ResourceAt(addr)); status != http.StatusOK {
		t.Errorf("DELETE = %d", status)
	}

	if header := origin.Seen(http.MethodPost)[0].Header; header.Get("X-Forwarded-For")+header.Get("X-Real-Ip") != "" {
		t.Errorf("the origin got %v; want no address", header)
	}
}

func TestAPeerCanBeAsStrictAsItsOrigin(t *testing.T) {
	t.Parallel()

	for _, isStrict := range []bool{false, true} {
		p := agenttest.Start(t, agenttest.Options{Config: fmt.Sprintf("origin-api-auth: a:b\napi-needs-login: %[1]t\nstrict-cors: %[1]t", isStrict)})
		client := newClient(t, nil)

		for login, isRefused := range map[string]bool{"": isStrict, "a:wrong@": isStrict, "a:b@": false} {
			if got := answerTo(t, client, http.MethodGet, "http://"+login+p.API+"/api/v1/streams/", ""); strings.HasPrefix(got, "401") != isRefused {
				t.Errorf("strict %t, login %q: %s", isStrict, login, got)
			}
		}

		junk, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+p.API+"/api/v1/streams/", nil)
		junk.Header.Set("Authorization", "Bearer junk")
		if status, _ := headOf(t, client, junk); status != http.StatusUnauthorized {
			t.Errorf("strict %t, a wrong token: %d", isStrict, status)
		}

		for _, target := range []string{p.HTTP + "/live/cam.m3u8", p.API + "/live/cam/whep"} {
			preflight, _ := http.NewRequestWithContext(t.Context(), http.MethodOptions, "http://"+target, nil)
			preflight.Header = http.Header{"Origin": {"https://other.example"}, "Access-Control-Request-Method": {"POST"}}
			_, header := headOf(t, client, preflight)
			if site := header.Get("Access-Control-Allow-Origin"); (site == "") != isStrict {
				t.Errorf("strict %t: %s allows %q", isStrict, target, site)
			}
		}
	}
}

func TestWrongListsOfPortsAreRefused(t *testing.T) {
	t.Parallel()

	for flags, want := range map[string]string{
		"-http 8080,8080":                "both listen on TCP port 8080",
		"-http 8080,off":                 "empty or off",
		"-srt 1,2":                       "only rtmp, http, api and rtsp take several",
		"-http 8080 -api 127.0.0.1:8080": "both listen",
		"-http 8080 -api 8080 -acme a.example -tls-only api": "name both or neither",
	} {
		code, _, errs := agenttest.Run(append([]string{"agent", "-check"}, strings.Fields(flags)...)...)
		agenttest.RequireOneLine(t, flags, code, command.ExitFailed, errs, want)
	}

	taken := agenttest.Start(t, agenttest.Options{}).HTTP
	code, _, errs := agenttest.Run("agent", "-data-dir", t.TempDir(), "-rtmp", "127.0.0.1:0,"+taken)
	agenttest.RequireOneLine(t, "a port in use", code, command.ExitFailed, errs, "address already in use", "ss -ltunp", "srsx adopt")
}

// startPages returns the address of a web server that has every path but / and those with the word "missing".
func startPages(t *testing.T, name string) string {
	t.Helper()

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/" || strings.Contains(r.URL.Path, "missing-at-"+name):
			w.WriteHeader(http.StatusNotFound)
		case r.URL.Path == "/base.css":
			http.Redirect(w, r, "/base.css/", http.StatusFound)
		case strings.HasSuffix(r.URL.Path, "/"):
			w.Header().Set("Content-Type", "text/html")
		}

		_, _ = fmt.Fprintf(w, "%s has %s%s", name, r.URL, r.Header.Get("X-Forwarded-For"))
	}))
	t.Cleanup(server.Close)

	return server.Listener.Addr().String()
}

func TestOriginsPagesOpenNoWayPastARuleOrToAnAPI(t *testing.T) {
	t.Parallel()

	origins := fmt.Sprintf("origins: [{id: a, kind: srs, rtmp: %[1]q, http: %[1]q}, {id: b, kind: srs, rtmp: %[2]q, http: %[2]q}]\n", startPages(t, "a"), startPages(t, "b"))
	const rules = "access: {play: [{match: live/secret, keys: k3y}, {from: 203.0.113.7, allow: none}, {allow: all}]}"
	mediaMTX := fmt.Sprintf("origins: [{id: m, kind: mediamtx, rtmp: %[1]q, http: %[1]q, api: %[1]q, rtc: %[1]q}]\n", startPages(t, "m"))

	for name, test := range map[string]struct {
		config string
		wants  map[string]string // by path; "api" before it names that port, and "banned" that client
	}{
		"off": {origins, map[string]string{"/players/a.html": "404"}},
		"open": {origins + "origin-pages: true\nhide-clients: true", map[string]string{
			"/players/a.html?x=://h/a.flv": "has /players/a.html$", "/intro.mp4": "has /intro.mp4", "/a.zip": "has /a.zip", "/player.js": "has /player.js",
			"/missing-at-a.png": "b has", "/missing-at-b.png": "a has", "/missing-at-a-missing-at-b": "404", "/": "<html", "/base.css": "200",
			"/api/v1/clients/": "404", "/API/v1/clients/": "404", "/rtc/v1/nack/": "404", "/metrics": "404", "//api/v1/": "404",
			"/a/../api/v1/": "404", "/%61pi/v1/": "404", "/%2561pi/v1/": "404", "/.git/config": "404", "api/players/a.html": "404",
			"banned/live/film.mp4": "has /live/film.mp4$",
		}},
		"guarded": {origins + "origin-pages: true\n" + rules, map[string]string{
			"/live/cam-1.png": "200", "/live/secret-1.png": "403", "/live/secret/1.jpg": "403", "/live/secret.png?key=k3y": "has /live/secret.png$",
			"/secret.mp4": "403", "/live/secret-7.ts.tmp": "403", "/live/secret.flv.tmp": "403", "/live/secret.mkv": "403", "/live/secret": "404",
			"/live/secret.flv%3Fa.html": "404", "/live/secret.flv%23.html": "404", "/players/": "200",
			"banned/live/cam-1.png": "403", "banned/intro.mp4": "403", "banned/players/a.js": "200",
		}},
		"MediaMTX": {mediaMTX + "origin-pages: true", map[string]string{
			"/cam/?muted=no": "has /cam/?muted=no", "api/cam/reader.js": "has /cam/reader.js", "api/cam/whep": "405", "api/v3/paths/list": "404",
		}},
		"other servers": {strings.ReplaceAll(origins, "srs", "nginx-rtmp") + "origin-pages: true", map[string]string{"/control/drop/publisher": "404"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			p := agenttest.Start(t, agenttest.Options{Config: test.config})
			client := newClient(t, nil)
			for target, want := range test.wants {
				prefix, path, _ := strings.Cut(target, "/")
				addr := map[string]string{"": p.HTTP, "banned": p.HTTP, "api": p.API}[prefix]
				got := answerTo(t, client, http.MethodGet, "http://"+addr+"/"+path, map[string]string{"banned": "203.0.113.7"}[prefix])
				if !strings.Contains(got+"$", want) {
					t.Errorf("%s = %.200s; want %s", target, got, want)
				}
			}
		})
	}
}

func TestACrowdForPagesTakesFewConnectionsOfTheOrigin(t *testing.T) {
	t.Parallel()

	const limit = 64
	var open atomic.Int32
	release := make(chan struct{})
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/a.js" {
			open.Add(1)
			_ = http.NewResponseController(w).Flush()
			<-release
		}
	}))
	t.Cleanup(origin.Close)

	addr := origin.Listener.Addr().String()
	p := agenttest.Start(t, agenttest.Options{Config: fmt.Sprintf("origin-pages: true\norigins: [{id: a, kind: srs, rtmp: %[1]q, http: %[1]q}]", addr)})
	client := newClient(t, nil)

	var crowd sync.WaitGroup
	for range limit + 8 {
		crowd.Go(func() { answerTo(t, client, http.MethodGet, "http://"+p.HTTP+"/a.js", "") })
	}

	waittest.Eventually(t, "the origin is busy", func() bool { return open.Load() >= limit })
	time.Sleep(100 * time.Millisecond) // for a request too many to arrive
	if n := open.Load(); n != limit {
		t.Errorf("the origin has %d requests; want %d", n, limit)
	}

	close(release)
	crowd.Wait()
	if got := answerTo(t, client, http.MethodGet, "http://"+p.HTTP+"/b.js", ""); got != "200 " {
		t.Errorf("after the crowd: %s", got)
	}
}

func TestDoctorSaysWhatAnOriginCanNoLongerDo(t *testing.T) {
	t.Parallel()

	addr := startPages(t, "a")
	one := fmt.Sprintf("origins:\n- {id: a, kind: mediamtx, rtmp: %q}\n", addr)
	const adopted = "origin-pages: true\naccess: {}\n"
	nginx := fmt.Sprintf("origins:\n- {id: a, kind: nginx-rtmp, labels: [first], rtmp: %q}\n", addr)
	twoNginx := nginx + fmt.Sprintf("- {id: b, kind: nginx-rtmp, rtmp: %q}\n", startPages(t, "c"))

	for config, want := range map[string]string{
		one:           "unknown address rules .* peer's address .* pages and files are not served\n",
		adopted + one: "",

		adopted + nginx:    "",
		adopted + twoNginx: "unknown if on_publish at nginx renames a stream.*\n",
		"rules: [{match: '*/live/*', pool: first}]\n" + adopted + twoNginx: "",

		"origin-pages: true\naccess: {play: [{allow: keys}]}\n" + one:                       "unknown address rules .* no longer protect\n",
		"access: {play: [{from: 10.0.0.0/8}]}\n" + one:                                      "unknown an origin's own pages .*\n",
		adopted + one + fmt.Sprintf("- {id: b, kind: srs, rtmp: %q}\n", startPages(t, "b")): "unknown this peer has no RTSP port.*\n",
		"rtsp: 127.0.0.1:0\n" + adopted + one:                                               "warn 1 of 1 origins have no RTSP port.*\n",
		"rtsp: 127.0.0.1:0\nrole: both\n" + adopted + one:                                   "unknown players work, but encoders are refused.*\n",
		"origins: [{id: a, address: 10.0.0.5}]":                                             "warn it has an address but no ports.*\n",
	} {
		p := agenttest.Start(t, agenttest.Options{Config: config})

		waittest.Eventually(t, "doctor says "+want+" for "+config, func() bool {
			var answer struct{ Findings []doctor.Finding }
			p.Get(t, "/api/v1/doctor", &answer)

			var said strings.Builder
			for _, f := range answer.Findings {
				if f.Check == "behind a peer" || f.Check == "entry a" || f.Check == "rtsp" {
					fmt.Fprintln(&said, f.Level, f.What)
				}
			}

			return regexp.MustCompile("^" + want + "$").MatchString(said.String())
		})

		if _, out, _ := p.Run("status"); strings.Contains(out, "behind a peer") {
			t.Errorf("status repeats it:\n%s", out)
		}
	}

	code, _, errs := agenttest.Run("agent", "-check", "-config", agenttest.WriteFile(t, "origins: [{id: a, address: 10.0.0.5}]"))
	agenttest.RequireOneLine(t, "-check", code, command.ExitOK, errs, "no ports", "rtmp: 1935")
}

func TestOnlyTheChosenListenersBelieveAProxy(t *testing.T) {
	t.Parallel()

	for setting, isBelieved := range map[string]bool{"trusted: none": false, "trusted-at: [rtmp, api]": false, "trusted-at: http": true} {
		p := agenttest.Start(t, agenttest.Options{Config: setting + "\nplace-timeout: 10ms\naccess: {play: [{from: 10.0.0.1}]}", Defaults: true})

		got := answerTo(t, newClient(t, nil), http.MethodGet, "http://"+p.HTTP+"/live/cam.flv", "10.0.0.1")
		if strings.HasPrefix(got, "403") == isBelieved {
			t.Errorf("%s: %s", setting, got)
		}
	}
}
