package httpstream_test

import (
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/proxy/http/httpstream"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

// endless is an origin with endless bodies. done receives the path when a connection closes.
func endless(piece string) (script origintest.Script, done chan string) {
	done = make(chan string, 10)
	return httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".m4s") {
			w.Header().Set("Content-Length", strconv.Itoa(1<<40))
		}
		_, _ = io.WriteString(w, "#EXTM3U\n")
		for {
			if _, err := io.WriteString(w, piece); err != nil {
				done <- r.URL.Path
				return
			}
		}
	}), done
}

func TestStalledClientReleasesTheOrigin(t *testing.T) {
	for _, path := range []string{"/live/s.flv", "/live/s-1.m4s", "/live/s.m3u8"} {
		piece := strings.Repeat("seg.ts\n", 1000)
		script, done := endless(piece)
		p := httpporttest.StartWith(t, httpporttest.Setup{
			Origins: []*origintest.Origin{origintest.Start(t, origintest.Config{Script: script})},
			Change:  func(c *httpstream.Config) { c.WriteTimeout = 300 * time.Millisecond },
		})
		p.Place(t, "s")
		before := proxytest.Measure(t)
		conn, reader := p.Raw(t, "GET "+path+" HTTP/1.1\r\nHost: h\r\n\r\n")
		if _, err := http.ReadResponse(reader, nil); err != nil { //nolint:bodyclose // ends with the connection
			t.Fatal(err)
		}
		select {
		case <-done:
		case <-time.After(proxytest.Timeout):
			t.Fatalf("%s: the origin's connection is held for %s", path, proxytest.Timeout)
		}
		waittest.Eventually(t, "the log says why the session of "+path+" ended", func() bool {
			return len(p.Log.Lines("session ended", "client reads too slowly")) == 1
		})
		_ = conn.Close()
		before.Require(t)
	}
}

// The write timeout applies to each piece, and not to the whole body.
func TestClientThatReadsSlowlyButSteadilyGetsAll(t *testing.T) {
	t.Parallel()
	const size, step, timeout = 24 << 20, 1 << 20, waittest.Short
	origin := origintest.Start(t, origintest.Config{Script: httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(size))
		_, _ = w.Write(make([]byte, size))
	})})
	p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origin}, Change: func(c *httpstream.Config) { c.WriteTimeout = timeout }})
	p.Place(t, "s")
	conn, reader := p.Raw(t, "GET /live/s-1.m4s HTTP/1.1\r\nHost: h\r\n\r\n")
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetReadBuffer(256 << 10) // else the kernel buffers much of the body
	}
	response, err := http.ReadResponse(reader, nil) //nolint:bodyclose // ends with the connection
	if err != nil {
		t.Fatal(err)
	}
	started := time.Now()
	pace := time.NewTicker(timeout / 10)
	defer pace.Stop()
	for range size / step {
		<-pace.C
		_, err = io.CopyN(io.Discard, response.Body, step)
		if err != nil {
			t.Fatalf("after %s: %v; want all %d bytes", time.Since(started), err, size)
		}
	}
	if took := time.Since(started); took < 2*timeout {
		t.Errorf("took %s; want several times the time for one piece", took)
	}
}
