package live_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"srsx/lb"
	"srsx/proxy/edge"
	"srsx/proxy/http/httpstream"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
)

// startTSEdge runs a peer that shares HTTP-TS and caches HLS.
func startTSEdge(t *testing.T, script origintest.Script) *httpporttest.Peer {
	t.Helper()
	origin := origintest.Start(t, origintest.Config{Script: script})
	return httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origin}, Change: func(c *httpstream.Config) {
		httpporttest.Caching(c)
		e := edge.NewEdge(edge.Config{Opener: c.Opener, Source: httpstream.NewSource(*c), Protocol: lb.HTTP})
		var running sync.WaitGroup
		running.Go(func() { _ = e.Run(t.Context()) })
		t.Cleanup(running.Wait)
		c.Edges = map[string]*edge.Edge{".ts": e}
	}})
}

func TestWebSocketHandshake(t *testing.T) {
	t.Parallel()
	p := startTSEdge(t, origintest.Script{})
	p.Publish(t, "s")
	const valid = "GET /live/s.ts HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" +
		"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n\r\n"
	const accept = "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=" // RFC 6455 section 1.3
	for _, c := range []struct {
		old, changed string
		status       int
		field, value string
	}{
		{"", "", 101, "Sec-WebSocket-Accept", accept},
		{"Connection: Upgrade", "Connection: keep-alive, upgrade", 101, "Sec-WebSocket-Accept", accept},
		{"Upgrade: websocket", "Upgrade: h2c, WebSocket", 101, "Sec-WebSocket-Accept", accept},
		{"", "", 101, "Sec-WebSocket-Protocol", ""},
		{"Host: h", "Host: h\r\nSec-WebSocket-Protocol: null", 101, "Sec-WebSocket-Protocol", "null"},
		{"Host: h", "Host: h\r\nSec-WebSocket-Protocol: v1.TS , binary", 101, "Sec-WebSocket-Protocol", "v1.TS"},
		{"Host: h", "Host: h\r\nSec-WebSocket-Protocol: ,a b\r\nSec-WebSocket-Protocol: c", 101, "Sec-WebSocket-Protocol", "c"},
		{"Version: 13", "Version: 8", 426, "Sec-WebSocket-Version", "13"},
		{"Connection: Upgrade", "Connection: keep-alive", 400, "", ""},
		{"dGhlIHNhbXBsZSBub25jZQ==", "c2hvcnQ=", 400, "", ""},
		{"HTTP/1.1", "HTTP/1.0", 400, "", ""},
	} {
		_, in := p.Raw(t, strings.Replace(valid, c.old, c.changed, 1))
		response, err := http.ReadResponse(in, nil) //nolint:bodyclose // the connection is closed
		if err != nil {
			t.Fatalf("%q: %v", c.changed, err)
		}
		if response.StatusCode != c.status || response.Header.Get(c.field) != c.value {
			t.Errorf("%q: status %d, %v; want %d and %s: %s", c.changed, response.StatusCode, response.Header, c.status, c.field, c.value)
		}
	}
}

// Without its playlist and its hint, the name of a segment looks like that of a live stream.
func TestSegmentAtAnEdgeIsNoLiveStream(t *testing.T) {
	t.Parallel()
	content := strings.Repeat("G", 1880)
	p := startTSEdge(t, httpporttest.File(content))
	for range 2 {
		response, body := p.Do(t, http.MethodGet, "/live/cam-7.ts")
		if body != content || response.Header.Get("Content-Length") != "1880" {
			t.Errorf("status %d, %v, %d bytes; want the file", response.StatusCode, response.Header, len(body))
		}
	}
}
