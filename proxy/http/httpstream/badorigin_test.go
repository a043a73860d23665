package httpstream_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/http/httpstream"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// rawOrigin sends the same bytes for each request. Then it closes, or stays silent.
func rawOrigin(text string, silent bool) origintest.Script { //nolint:revive // two kinds of end
	return httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer conn.Close()
		_, _ = io.WriteString(conn, text)
		if silent {
			_, _ = io.Copy(io.Discard, conn)
		}
	})
}

func TestBadOriginsBecomeOneClearError(t *testing.T) {
	const ok, broken = 200, -1 // broken: a 200 whose body breaks off
	head := "HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\n"
	half := head + "#EXTM3U\n#EXTINF:1,\ns-1.ts\n"
	var peers []*httpporttest.Peer
	var cases []func()
	for name, c := range map[string]struct {
		script                  origintest.Script
		live, segment, playlist int // statuses
	}{
		"never answers":         {rawOrigin("", true), 504, 504, 504},
		"closes":                {rawOrigin("", false), 502, 502, 502},
		"half a header, closes": {rawOrigin("HTTP/1.1 200", false), 502, 502, 502},
		"half a header, silent": {rawOrigin("HTTP/1.1 200 OK\r\nA: b", true), 504, 504, 504},
		"garbage":               {rawOrigin("\x00\x01\x02 nonsense\r\n\r\n", false), 502, 502, 502},
		"an endless header":     {rawOrigin("HTTP/1.1 200 OK\r\nX: "+strings.Repeat("x", 1<<20), true), 502, 502, 502},
		"status 000":            {rawOrigin("HTTP/1.1 000 No\r\n\r\n", false), 502, 502, 502},
		"status 999":            {rawOrigin("HTTP/1.1 999 No\r\nContent-Length: 0\r\n\r\n", false), 502, 502, 502},
		"other protocols":       {rawOrigin("HTTP/1.1 101 Switching Protocols\r\nUpgrade: x\r\nConnection: upgrade\r\n\r\n", false), 502, 502, 502},
		"only preliminaries":    {rawOrigin(strings.Repeat("HTTP/1.1 103 Early Hints\r\n\r\n", 20), false), 502, 502, 502},
		"half a body, closes":   {rawOrigin(half, false), broken, broken, 502},
		"half a body, silent":   {rawOrigin(half, true), ok, broken, 504}, // a live stream may be silent
		"half an error page":    {rawOrigin("HTTP/1.1 404 No\r\nContent-Length: 1000\r\n\r\nhalf", true), 404, 404, 404},
		"bad gzip":              {rawOrigin("HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: 7\r\n\r\n#EXTM3U", false), ok, broken, 502},
		"a body byte by byte":   {dribble(head+"#EXTM3U\n", "\n"), ok, broken, 504},
		"a header byte by byte": {dribble("HTTP/1.1 200 OK\r\n", "A: b\r\n"), 504, 504, 504},
	} {
		with := httpporttest.Setup{Origins: []*origintest.Origin{origintest.Start(t, origintest.Config{Script: c.script})}}
		if c.playlist == http.StatusGatewayTimeout || c.playlist == http.StatusNotFound { // only a timeout ends these
			with.Change = shortOriginTimeout
		}
		p := httpporttest.StartWith(t, with)
		p.Place(t, "s")
		peers = append(peers, p)
		cases = append(cases, func() {
			for path, want := range map[string]int{"/live/s.flv": c.live, "/live/s-1.m4s": c.segment, "/live/s.m3u8": c.playlist} {
				if path == "/live/s.flv" && want == ok {
					continue // it has no end
				}
				response, _, err := p.Try(t, http.MethodGet, path)
				status := response.StatusCode
				if err != nil && status == ok {
					status = broken
				}
				if status != want {
					t.Errorf("%s, %s: status %d, %v; want %d", name, path, status, err, want)
				}
			}
		})
	}
	httpporttest.RunWithoutLeaks(t, peers, cases)
}

func shortOriginTimeout(c *httpstream.Config) {
	c.OriginTimeout = waittest.Short
	c.HoldTime = time.Second
}

// dribble is an origin that sends head and then repeats a short text slowly.
func dribble(head, little string) origintest.Script {
	return httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer conn.Close()
		_, _ = io.WriteString(conn, head)
		for pace := time.NewTicker(10 * time.Millisecond); ; <-pace.C {
			_, err = io.WriteString(conn, little)
			if err != nil {
				return
			}
		}
	})
}

func TestNoOriginIsRetryable(t *testing.T) {
	t.Parallel()
	p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origintest.Start(t, origintest.Config{})}, Place: 100 * time.Millisecond})
	if err := p.Balancer.Remove(t.Context(), lb.OriginID(p.Origin.Server())); err != nil {
		t.Fatal(err)
	}
	response, body := p.Do(t, http.MethodGet, "/live/s.flv")
	if response.StatusCode != http.StatusServiceUnavailable || response.Header.Get("Retry-After") == "" {
		t.Errorf("status %d, Retry-After %q, %s; want 503 with Retry-After", response.StatusCode, response.Header.Get("Retry-After"), body)
	}
}
