package httpstream_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"srsx/proxy/http/httpstream"
	"srsx/proxy/transport/listen"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

func startHTTP2(t *testing.T, script origintest.Script, with httpporttest.Setup) *httpporttest.Peer {
	t.Helper()
	with.HTTP2 = true
	with.Origins = []*origintest.Origin{origintest.Start(t, origintest.Config{Script: script})}
	p := httpporttest.StartWith(t, with)
	p.Place(t, "s")
	return p
}

func TestHTTP2AnswersAsHTTP1Does(t *testing.T) {
	t.Parallel()
	script := httpporttest.File(strings.Repeat("0123456789", 20_000))

	for _, role := range []func(*httpstream.Config){nil, httpporttest.Caching} {
		two := startHTTP2(t, script, httpporttest.Setup{Change: role})
		one := *two
		one.URL = strings.Replace(two.URL, "https", "http", 1)
		one.Client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

		for _, request := range [][]string{
			{"GET", "/"},
			{"GET", "/missing"},
			{"GET", "/live/s-1.m4s"},
			{"GET", "/live/s-1.m4s", "Range", "bytes=5-20"},
			{"HEAD", "/live/s-1.m4s"},
			{"DELETE", "/live/s.flv"},
			{"OPTIONS", "/live/s.flv"},
			{"GET", "/live/s.flv?a b"},
		} {
			want, wantBody := one.Do(t, request[0], request[1], request[2:]...)
			got, body := two.Do(t, request[0], request[1], request[2:]...)
			if got.StatusCode != want.StatusCode || body != wantBody {
				t.Errorf("%q = %d %.40q; want %d %.40q", request, got.StatusCode, body, want.StatusCode, wantBody)
			}

			for _, name := range []string{"Content-Type", "Content-Length", "Content-Range", "Allow", "Access-Control-Allow-Origin"} {
				if got.Header.Get(name) != want.Header.Get(name) {
					t.Errorf("%q has %s %q; want %q", request, name, got.Header.Get(name), want.Header.Get(name))
				}
			}
		}
	}
}

func TestHTTP2ResetsAnIncompleteBody(t *testing.T) {
	t.Parallel()
	p := startHTTP2(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(make([]byte, 100_000))
		panic(http.ErrAbortHandler)
	}), httpporttest.Setup{})

	for _, path := range []string{"/live/s-1.m4s", "/live/s.mp3"} {
		if _, body, err := p.Try(t, http.MethodGet, path); err == nil || !strings.Contains(err.Error(), "stream error") {
			t.Errorf("%s ends after %d bytes with %v; want a reset of its stream", path, len(body), err)
		}
	}
}

func TestHTTP2EndsOnlyTheStreamOfAStalledViewer(t *testing.T) {
	t.Parallel()

	for _, path := range []string{"/live/s.flv", "/live/s-1.m4s"} {
		script, done := endless(strings.Repeat("seg.ts\n", 1000))
		p := startHTTP2(t, script, httpporttest.Setup{
			Listen: listen.Config{ConnRate: 0.001}, // it refuses a second connection
			Change: func(c *httpstream.Config) { c.WriteTimeout = waittest.Short },
		})

		p.Open(t, path)
		waittest.Eventually(t, "the viewer of "+path+" ends as too slow, and releases the origin", func() bool {
			return len(done) > 0 && len(p.Log.Lines("session ended", "client reads too slowly")) == 1
		})
		p.RequireBody(t, "/", "hello")
	}
}

func TestHTTP2RequestsCountAsConnections(t *testing.T) {
	p := startHTTP2(t, origintest.Script{}, httpporttest.Setup{Listen: listen.Config{MaxConnsPerAddr: 2}})
	p.Publish(t, "s")
	before := proxytest.Measure(t)

	first := p.Open(t, "/live/s.flv")
	second := p.Open(t, "/live/s.flv")
	if reply, body := p.Do(t, http.MethodGet, "/live/s.flv"); reply.StatusCode != http.StatusTooManyRequests {
		t.Errorf("a third request gets %d %q", reply.StatusCode, body)
	}

	_ = first.Close()
	waittest.Eventually(t, "another request is served", func() bool {
		reply, _ := p.Do(t, http.MethodGet, "/")
		return reply.StatusCode == http.StatusOK
	})
	if _, err := io.CopyN(io.Discard, second, 1000); err != nil {
		t.Errorf("the other viewer: %v", err)
	}

	_ = second.Close()
	waittest.Eventually(t, "no session is left", func() bool { return p.Sessions() == 0 })
	p.Client.CloseIdleConnections()
	before.Require(t)
}
