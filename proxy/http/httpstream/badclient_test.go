package httpstream_test

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"srsx/proxy/http/httpstream"
	"srsx/proxy/transport/hop"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

// smuggled follows each malformed request: it must not be served.
const smuggled = "GET /smuggled/x.flv HTTP/1.1\r\nHost: h\r\n\r\n"

func TestMalformedRequestsAreRefusedAndTheConnectionEnds(t *testing.T) {
	p := httpporttest.Start(t, origintest.Script{})
	before := proxytest.Measure(t)
	for name, c := range map[string]struct {
		sent string
		want int
	}{
		"no HTTP":                  {strings.Repeat("\x00garbage", 1000) + "\r\n\r\n", 400},
		"HTTP/0.9":                 {"GET /\r\n\r\n", 400},
		"HTTP/2 preface":           {"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 400},
		"no host":                  {"GET / HTTP/1.1\r\n\r\n", 400},
		"two hosts":                {"GET / HTTP/1.1\r\nHost: h\r\nHost: i\r\n\r\n", 400},
		"space in the target":      {"GET /a b HTTP/1.1\r\nHost: h\r\n\r\n", 400},
		"NUL in a header":          {"GET / HTTP/1.1\r\nHost: h\r\nX: a\x00b\r\n\r\n", 400},
		"space before the colon":   {"GET / HTTP/1.1\r\nHost : h\r\n\r\n", 400},
		"no colon":                 {"GET / HTTP/1.1\r\nHost: h\r\nX\r\n\r\n", 400},
		"bare LF":                  {"GET / HTTP/1.1\nHost: h\n\n", 400},
		"bare LF in the end":       {"GET / HTTP/1.1\r\nHost: h\r\nX: a\n\n", 400},
		"bare LF, pipelined":       {"GET / HTTP/1.1\r\nHost: h\r\n\n", 400},
		"bare CR":                  {"GET / HTTP/1.1\r\nHost: h\r\nX: a\rY: b\r\n\r\n", 400},
		"folded line":              {"GET / HTTP/1.1\r\nHost: h\r\nX: a\r\n b\r\n\r\n", 400},
		"folded first line":        {"GET / HTTP/1.1\r\n Host: h\r\n\r\n", 400},
		"folded by a tab":          {"GET / HTTP/1.1\r\nHost: h\r\nX: a\r\n\tb\r\n\r\n", 400},
		"a body":                   {"GET / HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\n\r\nbody", 400},
		"a body that never comes":  {"GET / HTTP/1.1\r\nHost: h\r\nContent-Length: 1000000000\r\n\r\n", 400},
		"a body that is chunked":   {"GET / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", 400},
		"a body of another method": {"POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\n\r\nbody", 400},
		"length and chunked":       {"GET / HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", 400},
		"chunked and length":       {"GET / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\nContent-Length: 0\r\n\r\n0\r\n\r\n", 400},
		"two lengths":              {"GET / HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\nContent-Length: 5\r\n\r\n", 400},
		"two lengths in one":       {"GET / HTTP/1.1\r\nHost: h\r\nContent-Length: 0, 5\r\n\r\n", 400},
		"length with a sign":       {"GET / HTTP/1.1\r\nHost: h\r\nContent-Length: +5\r\n\r\n", 400},
		"length below zero":        {"GET / HTTP/1.1\r\nHost: h\r\nContent-Length: -1\r\n\r\n", 400},
		"length in hex":            {"GET / HTTP/1.1\r\nHost: h\r\nContent-Length: 0x5\r\n\r\n", 400},
		"length of 30 digits":      {"GET / HTTP/1.1\r\nHost: h\r\nContent-Length: " + strings.Repeat("9", 30) + "\r\n\r\n", 400},
		"unknown coding":           {"GET / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: xchunked\r\n\r\n0\r\n\r\n", 501},
		"two codings":              {"GET / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked, identity\r\n\r\n0\r\n\r\n", 501},
		"two lines of codings":     {"GET / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: x\r\n\r\n0\r\n\r\n", 501},
		"coding behind a tab":      {"GET / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding:\tchunked\r\n\r\n0\r\n\r\n", 400},
		"coding behind a VT":       {"GET / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: \x0bchunked\r\n\r\n0\r\n\r\n", 400},
		"coding before a space":    {"GET / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding : chunked\r\n\r\n0\r\n\r\n", 400},
		"coding in HTTP/1.0":       {"GET / HTTP/1.0\r\nConnection: keep-alive\r\nTransfer-Encoding: chunked\r\n\r\n", 200},
		"header of 1 MB":           {"GET / HTTP/1.1\r\nHost: h\r\nX: " + strings.Repeat("x", 1<<20) + "\r\n\r\n", 431},
		"a million short headers":  {"GET / HTTP/1.1\r\nHost: h\r\n" + strings.Repeat("X:\r\n", 1_000_000) + "\r\n", 431},
		"target of 1 MB":           {"GET /" + strings.Repeat("x", 1<<20) + " HTTP/1.1\r\nHost: h\r\n\r\n", 431},
	} {
		status, err := sendMalformed(t, p, c.sent+smuggled)
		reset := len(c.sent) > 1<<16 && errors.Is(err, syscall.ECONNRESET) // it may overtake the answer
		if !reset && (err != nil || status != c.want) {
			t.Errorf("%s: status %d, %v; want %d and the end", name, status, err, c.want)
		}
	}
	for _, seen := range p.Origin.Seen("http") {
		t.Errorf("the origin was asked for %s", seen.Request.URL)
	}
	if lines := p.Log.Lines("client refused", "malformed"); len(lines) == 0 {
		t.Error("malformed requests are not logged")
	}
	before.Require(t)
}

// sendMalformed returns the status of the only answer, and an error if another
// follows.
func sendMalformed(t *testing.T, p *httpporttest.Peer, sent string) (status int, err error) {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(p.URL, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(proxytest.Timeout))
	go func() { _, _ = io.WriteString(conn, sent) }() // the peer need not read all
	reader := bufio.NewReader(conn)
	response, err := http.ReadResponse(reader, nil) //nolint:bodyclose // ends with the connection
	if err != nil {
		return 0, err
	}
	_, err = io.Copy(io.Discard, response.Body)
	if err != nil {
		return response.StatusCode, err
	}
	rest, err := io.ReadAll(reader)
	if len(rest) > 0 {
		return response.StatusCode, errors.New("another answer follows: " + string(rest))
	}
	return response.StatusCode, err
}

func TestOtherMethodsAreRefused(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, origintest.Script{})
	for _, line := range []string{
		"POST /live/s.flv", "PUT /live/s.flv", "DELETE /live/s.m3u8", "TRACE /", "CONNECT h:443", "get /", "PRI /", "A-B_C /",
	} {
		_, reader := p.Raw(t, line+" HTTP/1.1\r\nHost: h\r\n\r\n")
		response, err := http.ReadResponse(reader, nil) //nolint:bodyclose // ends with the connection
		if err != nil || response.StatusCode != http.StatusMethodNotAllowed || response.Header.Get("Allow") != "GET, HEAD, OPTIONS" {
			t.Errorf("%s: %+v, %v; want 405 and what is allowed", line, response, err)
		}
	}
	if seen := p.Origin.Seen("http"); len(seen) != 0 {
		t.Errorf("the origin saw %d requests", len(seen))
	}
}

func TestPathsThatNameNothingAreNotFound(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, origintest.Script{})
	for _, path := range []string{
		"/../../etc/passwd", "/%2e%2e/%2e%2e/etc/passwd", "/..%2f..%2fetc%2fpasswd", `/..\..\etc\passwd`, "/%5c..%5cetc", "//etc/passwd",
		"/a%00b", "/index.html%00.flv", "/live/%00.flv", "/live/..%2f..%2fx.flv", "/live/../x.flv", "/live/../../x.m3u8", "/live/./x.flv",
		"/live/.flv", "/s.flv", "/%2f/.m3u8", "/no/such.html", "/live/s.flv/", "/live/a%0d%0ab.flv", "/live/%7f.m3u8",
		"/live/" + strings.Repeat("n", 600) + ".flv", "/live/s.flv?" + strings.Repeat("q", 9000),
	} {
		_, reader := p.Raw(t, "GET "+path+" HTTP/1.1\r\nHost: h\r\n\r\n")
		response, err := http.ReadResponse(reader, nil) //nolint:bodyclose // ends with the connection
		if err != nil || response.StatusCode != http.StatusNotFound {
			t.Errorf("%.40s: %+v, %v; want 404", path, response, err)
		}
	}
	if seen := p.Origin.Seen("http"); len(seen) != 0 {
		t.Errorf("the origin was asked for %s", seen[0].Request.URL)
	}
}

func TestLoopOfPeersIsRefused(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, httpporttest.Media) }))
	for _, path := range []string{"/live/s.flv", "/live/s.m3u8", "/live/s-1.m4s"} {
		for mark, want := range map[string]int{"n1": 508, "a, n1 ,b": 508, strings.Repeat("a,", 9): 508, strings.Repeat("x", 2000): 508} {
			if response, _ := p.Do(t, http.MethodGet, path, hop.Header, mark); response.StatusCode != want {
				t.Errorf("%s with hop mark %.20q: status %d; want %d", path, mark, response.StatusCode, want)
			}
		}
	}
	if response, _ := p.Do(t, http.MethodGet, "/live/s.flv", hop.Header, "a,b"); response.StatusCode != http.StatusOK {
		t.Errorf("relayed by two others: status %d; want 200", response.StatusCode)
	}
	if seen := p.Origin.Seen("http"); len(seen) != 1 || seen[0].Request.Header.Get(hop.Header) != "a,b,n1" {
		t.Errorf("origin saw %d requests; want the one, with our mark", len(seen))
	}
}

func TestAbsoluteTargetIsAccepted(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "media") }))
	_, reader := p.Raw(t, "GET http://cdn.example.com/live/s.flv?a=b HTTP/1.1\r\nHost: other.example.com\r\n\r\n")
	response, err := http.ReadResponse(reader, nil) //nolint:bodyclose // ends with the connection
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%+v, %v; want 200", response, err)
	}
	seen := p.Origin.Seen("http")[0].Request
	if seen.Host != "cdn.example.com" || seen.RequestURI != "/live/s.flv?a=b" {
		t.Errorf("origin saw %s at %s; want the target's own host (RFC 9112 section 3.2.2)", seen.RequestURI, seen.Host)
	}
}

func shortClientTimeouts(c *httpstream.Config) {
	c.HeaderTimeout = waittest.Short
	c.IdleTimeout = waittest.Short
}

func TestHeaderHasToComeInTime(t *testing.T) {
	p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origintest.Start(t, origintest.Config{})}, Change: shortClientTimeouts})
	before := proxytest.Measure(t)
	for name, next := range map[string]string{"silence": "", "a byte now and then": "x"} {
		conn, reader := p.Raw(t, strings.Repeat("G", len(next)))
		ended := make(chan error, 1)
		go func() {
			_, err := reader.ReadByte()
			ended <- err
		}()
		deadline := time.Now().Add(proxytest.Timeout)
		for over := false; !over; {
			_, _ = io.WriteString(conn, next)
			select {
			case err := <-ended:
				over = true
				if timeout := net.Error(nil); errors.As(err, &timeout) && timeout.Timeout() {
					t.Errorf("%s: still connected after %s", name, proxytest.Timeout)
				}
			case <-time.After(20 * time.Millisecond):
				over = time.Now().After(deadline)
			}
		}
		_ = conn.Close()
	}
	waittest.Eventually(t, "the incomplete request is logged", func() bool {
		return len(p.Log.Lines("client refused", "incomplete request")) == 1
	})
	before.Require(t)
}

func TestIdleConnectionIsClosed(t *testing.T) {
	t.Parallel()
	p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origintest.Start(t, origintest.Config{})}, Change: shortClientTimeouts})
	_, reader := p.Raw(t, "GET / HTTP/1.1\r\nHost: h\r\n\r\n")
	response, err := http.ReadResponse(reader, nil) //nolint:bodyclose // ends with the connection
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, response.Body)
	_, err = reader.ReadByte()
	if !errors.Is(err, io.EOF) {
		t.Errorf("read of an idle connection = %v; want it closed", err)
	}
	if lines := p.Log.Lines("client refused"); len(lines) != 0 {
		t.Errorf("log = %q; want nothing of a client that was served", lines)
	}
}

func TestHealthChecksLeaveNoLine(t *testing.T) {
	var log bytes.Buffer
	t.Run("peer", func(t *testing.T) {
		p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origintest.Start(t, origintest.Config{})}, Change: func(c *httpstream.Config) {
			c.Log = slog.New(slog.NewTextHandler(&log, nil))
		}})
		for _, check := range []string{"", "\r\n", "OPTIONS / HTTP/1.0\r\n\r\n", "HEAD / HTTP/1.0\r\n\r\n", "GET /a/health HTTP/1.1\r\nHost: h\r\n\r\n"} {
			conn, in := p.Raw(t, check)
			_ = conn.(*net.TCPConn).CloseWrite() //nolint:errcheck // Raw dials TCP
			_, _ = io.Copy(io.Discard, in)
		}
	})
	if log.Len() > 0 {
		t.Errorf("log: %s", &log)
	}
}
