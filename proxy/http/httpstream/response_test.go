package httpstream_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

func TestOriginsStatusPassesBack(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, origintest.Script{HTTP: func(w http.ResponseWriter, r *http.Request) bool {
		if strings.HasPrefix(r.URL.Path, "/live/denied.") {
			w.Header().Set("WWW-Authenticate", "Bearer")
			http.Error(w, "not you", http.StatusForbidden)
			return true
		}
		return false
	}})
	for path, want := range map[string]int{
		"/live/nothing.flv": 404, "/live/nothing.m3u8": 404, "/live/denied.m3u8": 403, "/live/denied.flv": 403,
	} {
		response, body := p.Do(t, http.MethodGet, path)
		if response.StatusCode != want {
			t.Errorf("%s: status %d; want %d", path, response.StatusCode, want)
		}
		if want == 403 && (body != "not you\n" || response.Header.Get("WWW-Authenticate") != "Bearer") {
			t.Errorf("%s: %q, %v; want the origin's own page", path, body, response.Header)
		}
	}
	waittest.Eventually(t, "no session is held for what is not there", func() bool { return p.Sessions() == 0 })
	if lines := p.Log.Lines("session ended", "origin answers 404"); len(lines) != 2 {
		t.Errorf("log = %q; want a line for each stream that is not there", lines)
	}
}

func TestOriginAddressIsHidden(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		own := httpporttest.LocalAddr(r)
		h := w.Header()
		for _, name := range []string{"X-Served-By", "Link", "Alt-Svc", "X-Host", "Refresh"} {
			h.Set(name, `<http://`+own+`/x>; rel="y"`)
		}
		h.Set("Server", "SRS/7.0.18")
		h.Set("Via", "1.1 "+own)
		h.Set("Content-Location", "http://"+own+"/live/other")
		if to := r.URL.Query().Get("to"); to != "" {
			h.Set("Location", strings.ReplaceAll(to, "OWN", own))
			w.WriteHeader(http.StatusFound)
			return
		}
		if strings.Contains(r.URL.Path, "missing") {
			w.WriteHeader(http.StatusNotFound)
			_, _ = io.WriteString(w, "nothing at "+own)
			return
		}
		_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-KEY:METHOD=AES-128,URI=\"https://keys.example/k\"\n#EXTINF:1,\nhttp://"+own+"/live/s-1.ts\n")
	}))
	p.Place(t, "s")
	p.Client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	for path, location := range map[string]string{
		"/live/s.m3u8": "", "/live/missing.m3u8": "", "/live/missing.flv": "", "/live/missing.ts": "", "/live/s-1.m4s?to=/x": "/x",
		"/live/s.flv?to=http://OWN/live/x.flv":       "/live/x.flv",
		"/live/s.flv?to=//OWN/live/x.flv%3Fa%3Db":    "/live/x.flv?a=b",
		"/live/s.m3u8?to=http://user@OWN/x":          "/x",
		"/live/s.flv?to=https://cdn.example/x":       "https://cdn.example/x",
		"/live/s.flv?to=https://cdn.example/%3FOWN":  "",
		"/live/s.flv?to=http://" + p.URL[7:] + "/x1": "/x1",
	} {
		response, body := p.Do(t, http.MethodGet, path)
		if all := body + fmt.Sprint(response.Header); strings.Contains(all, p.Origin.HTTP()) || strings.Contains(all, "SRS/") {
			t.Errorf("%s reveals the origin: %s", path, all)
		}
		if got := response.Header.Get("Location"); got != location {
			t.Errorf("%s: Location %q; want %q", path, got, location)
		}
	}
	if _, body := p.Do(t, http.MethodGet, "/live/s.m3u8"); !strings.Contains(body, "\n/live/s-1.ts?srsx=") || !strings.Contains(body, `URI="https://keys.example/k"`) {
		t.Errorf("playlist = %s; want the path of the origin's URI and the other host's as it is", body)
	}
}

func TestRequestTargetReachesTheOriginByteForByte(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, httpporttest.Media) }))
	for sent, want := range map[string]string{
		"/live/s.flv?token=a%2Bb&x&y=":         "",
		"/live/s.flv?a&&b=%zz":                 "",
		"/live/s.flv?a=+%20;b=c&&&":            "",
		"/live/s.flv?a#b":                      "",
		"/live/s.flv??vhost=x?y":               "",
		"/live/s.flv?url=http://h/a?b=c":       "",
		"/live/%73%2D.flv?A=%e4&B=%E4":         "",
		"/live/s.m3u8?_HLS_msn=1&_HLS_part=2":  "",
		"/live/s.m3u8?srsx=x&a&&b":             "/live/s.m3u8?a&&b",
		"/live/s.m3u8?a=b&srsx=x":              "/live/s.m3u8?a=b",
		"/live/s.m3u8?a=b&srsx=x&_HLS_skip=v2": "/live/s.m3u8?a=b&_HLS_skip=v2",
		"/live/s.m3u8?mysrsx=x":                "",
	} {
		if want == "" {
			want = sent
		}
		if status := statusOf(t, p, "GET "+sent+" HTTP/1.1\r\nHost: cdn.example.com:8080\r\n\r\n"); status != http.StatusOK {
			t.Errorf("%s: status %d", sent, status)
		}
		seen := p.Origin.Seen("http")
		if last := seen[len(seen)-1].Request; last.RequestURI != want || last.Host != "cdn.example.com:8080" {
			t.Errorf("origin saw %s of %s; want %s", last.RequestURI, last.Host, want)
		}
	}
}

// connections counts the connections that the requests used.
func connections(seen []origintest.Seen) int {
	var remotes []string
	for _, one := range seen {
		if !slices.Contains(remotes, one.Remote) {
			remotes = append(remotes, one.Remote)
		}
	}
	return len(remotes)
}

func TestKeepAliveOnBothSides(t *testing.T) {
	t.Parallel()
	const requests = 50
	for name, c := range map[string]struct {
		script  origintest.Script
		origins int // connections to the origin
	}{
		"an origin that keeps them":    {httpporttest.File("segment"), 1},
		"an origin that does not, SRS": {origintest.Script{}, requests},
	} {
		p := httpporttest.Start(t, c.script)
		p.Publish(t, "s")
		p.Place(t, "s")
		conn, in := p.Raw(t, "")
		for n := range requests {
			if status, body := httpporttest.Ask(t, conn, in, fmt.Sprintf("/live/s-%d.ts?hls_ctx=x", n)); status != http.StatusOK || body == "" {
				t.Fatalf("segment %d: status %d, %d bytes", n, status, len(body))
			}
		}
		if n := connections(p.Origin.Seen("http")); n != c.origins {
			t.Errorf("%s: %d requests on one connection took %d to the origin; want %d", name, requests, n, c.origins)
		}
	}
}

func TestBodiesAreStreamed(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "first")
		_ = http.NewResponseController(w).Flush()
		<-release
	}))
	defer close(release)
	p.Place(t, "s")
	for _, path := range []string{"/live/s.flv", "/live/s-1.m4s"} {
		_, reader := p.Raw(t, "GET "+path+" HTTP/1.1\r\nHost: h\r\n\r\n")
		response, err := http.ReadResponse(reader, nil) //nolint:bodyclose // ends with the connection
		if err != nil {
			t.Fatal(err)
		}
		got := make([]byte, 5)
		_, err = io.ReadFull(response.Body, got)
		if err != nil || string(got) != "first" {
			t.Errorf("%s: %q, %v before the rest has come; want what there is", path, got, err)
		}
	}
}

// An HTTP/1.0 client cannot take chunks, and knows the end by the close.
func TestHTTP10ClientsGetNoChunks(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		for range 3 {
			_, _ = io.WriteString(w, "#EXTM3U "+r.URL.Path)
			_ = http.NewResponseController(w).Flush()
		}
	}))
	p.Place(t, "s")
	for _, path := range []string{"/live/s.flv", "/live/s-1.m4s", "/live/s.m3u8"} {
		_, reader := p.Raw(t, "GET "+path+" HTTP/1.0\r\nConnection: keep-alive\r\n\r\n")
		all, err := io.ReadAll(reader)
		head, body, _ := bytes.Cut(all, []byte("\r\n\r\n"))
		if err != nil || string(body) != strings.Repeat("#EXTM3U "+path, 3) || bytes.Contains(bytes.ToLower(head), []byte("chunked")) {
			t.Errorf("%s: %s, %v; want the bytes alone and then the end", path, all, err)
		}
	}
}
