package webrtc_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"srsx/proxy/transport/hop"
	"srsx/proxy/webrtc"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

func TestBadRequestsGetOneClearError(t *testing.T) {
	o := startOrigin(t, "o")
	s := serve(t, nil, o)
	for what, c := range map[string]struct {
		method, target, body string
		want                 int
	}{
		"no SDP":                {http.MethodPost, whip, "hello", http.StatusBadRequest},
		"nothing":               {http.MethodPost, whip, "", http.StatusBadRequest},
		"no JSON":               {http.MethodPost, "/rtc/v1/publish/", "[1", http.StatusBadRequest},
		"JSON of another kind":  {http.MethodPost, "/rtc/v1/publish/", `{"sdp":1,"streamurl":{}}`, http.StatusBadRequest},
		"no stream":             {http.MethodPost, "/rtc/v1/whip/?stream=..", offer, http.StatusNotFound},
		"GET":                   {http.MethodGet, whip, "", http.StatusMethodNotAllowed},
		"another path":          {http.MethodPost, "/rtc/v1/nack/", offer, http.StatusNotFound},
		"DELETE without a hint": {http.MethodDelete, "/live/cam/whip", "", http.StatusMethodNotAllowed},
	} {
		got := s.call(t, c.method, c.target, c.body)
		var decoded struct {
			Code  int
			Error string
		}
		if err := json.Unmarshal([]byte(got.body), &decoded); err != nil || got.status != c.want || decoded.Code != c.want || decoded.Error == "" {
			t.Errorf("%s = %d %s; want %d and a reason", what, got.status, got.body, c.want)
		}
	}
	if o.requests() != 0 || s.Sessions() != 0 {
		t.Errorf("%d requests reached the origin, %d sessions are open", o.requests(), s.Sessions())
	}
}

// An edge sends its next offers on the connection of its last DELETE, which may have waited for a hung origin.
func TestSlowDeleteLeavesItsConnectionUsable(t *testing.T) {
	t.Parallel()

	const bodyTimeout = time.Second

	o := startOrigin(t, "o")
	s := serve(t, func(c *webrtc.Config) { c.BodyTimeout = bodyTimeout }, o)
	location := s.call(t, http.MethodPost, whip, offer).header.Get("Location")

	o.setScript(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			time.Sleep(2 * bodyTimeout)
		}

		answerLikeSRS(w, r)
	})

	conn, err := net.Dial("tcp", strings.TrimPrefix(s.url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	in := bufio.NewReader(conn)
	send := func(method, target, body string) (status int) {
		_, _ = fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n%s", method, target, len(body), body)

		response, err := http.ReadResponse(in, nil)
		if err != nil {
			t.Fatalf("%s: %v", method, err)
		}
		defer response.Body.Close()

		return response.StatusCode
	}

	send(http.MethodDelete, location, "")
	if status := send(http.MethodPost, whip, offer); status != http.StatusCreated {
		t.Errorf("the next offer gets %d", status)
	}
}

// An oversized body is refused by its Content-Length, or once the limit has been read.
func TestLongBodiesAreRefused(t *testing.T) {
	t.Parallel()
	o := startOrigin(t, "o")
	s := serve(t, func(c *webrtc.Config) { c.BodyTimeout = waittest.Short }, o)
	for _, target := range []string{whip, "/rtc/v1/play/"} {
		for how, sent := range map[string]string{
			"announced": "Content-Length: 10485760\r\n\r\nv=0\r\n",
			"in chunks": "Transfer-Encoding: chunked\r\n\r\n41000\r\n" + strings.Repeat("v=0\r\n ", 0x41000/6+1),
			"stalled":   "Content-Length: 9\r\n\r\nv=0",
		} {
			conn, err := net.Dial("tcp", strings.TrimPrefix(s.url, "http://"))
			if err != nil {
				t.Fatal(err)
			}
			_, err = io.WriteString(conn, "POST "+target+" HTTP/1.1\r\nHost: h\r\n"+sent)
			if err != nil {
				t.Fatal(err)
			}
			response, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Fatalf("%s %s: %v", target, how, err)
			}
			want := http.StatusRequestEntityTooLarge
			if how == "stalled" {
				want = http.StatusBadRequest
			}
			if response.StatusCode != want {
				t.Errorf("%s %s = %d; want %d", target, how, response.StatusCode, want)
			}
			_ = response.Body.Close()
			_ = conn.Close()
		}
	}
	if o.requests() != 0 || s.Sessions() != 0 {
		t.Errorf("%d requests reached the origin, %d sessions are open", o.requests(), s.Sessions())
	}
}

func TestBadOriginsGetOneClearError(t *testing.T) {
	t.Parallel()
	hangs := make(chan struct{})
	for what, c := range map[string]struct {
		script http.HandlerFunc
		want   int
		retry  bool
	}{
		"refuses": {func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no", http.StatusForbidden) }, http.StatusForbidden, false},
		"redirects": {func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "http://10.9.8.7/", http.StatusFound)
		}, http.StatusBadGateway, false},
		"answers no SDP":    {func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "hello") }, http.StatusBadGateway, false},
		"answers endlessly": {func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, strings.Repeat(answer, 2000)) }, http.StatusBadGateway, false},
		"hangs":             {func(http.ResponseWriter, *http.Request) { <-hangs }, http.StatusGatewayTimeout, true},
		"reveals its address": {func(w http.ResponseWriter, r *http.Request) {
			http.Error(w, fmt.Sprint("at ", r.Context().Value(http.LocalAddrContextKey)), http.StatusNotFound)
		}, http.StatusNotFound, false},
	} {
		o := startOrigin(t, "o")
		o.setScript(c.script)
		s := serve(t, func(c *webrtc.Config) {
			c.AnswerTimeout = proxytest.Timeout
			if what == "hangs" {
				c.AnswerTimeout = 300 * time.Millisecond
			}
		}, o)
		got := s.call(t, http.MethodPost, whip, offer)
		if got.status != c.want || (got.header.Get("Retry-After") != "") != c.retry || strings.Contains(got.body, o.Endpoints.API[0]) {
			t.Errorf("an origin that %s: %d %s %v; want %d, retry %t", what, got.status, got.body, got.header, c.want, c.retry)
		}
		if s.Sessions() != 0 {
			t.Errorf("an origin that %s: %d sessions are held", what, s.Sessions())
		}
		if what == "hangs" {
			close(hangs)
		}
	}
	empty := serve(t, nil)
	if got := empty.call(t, http.MethodPost, whip, offer); got.status != http.StatusServiceUnavailable || got.header.Get("Retry-After") == "" {
		t.Errorf("without an origin: %d %v; want 503 with Retry-After", got.status, got.header)
	}
}

func TestOnlyARefusalOfCodecsGetsThatCause(t *testing.T) {
	t.Parallel()

	for text, isOfCodec := range map[string]bool{"codecs not supported by client": true, "path 'live/codec' is not configured": false} {
		o := startOrigin(t, "o")
		o.setScript(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, `{"error":"`+text+`"}`, http.StatusBadRequest)
		})

		got := serve(t, nil, o).call(t, http.MethodPost, whep, offer)
		hasCause := strings.Contains(got.body, `"cause":"codec"`)
		if got.status != http.StatusBadRequest || !strings.Contains(got.body, text) || hasCause != isOfCodec {
			t.Errorf("%q becomes %d %s", text, got.status, got.body)
		}
	}
}

func TestRelayLoopIsRefused(t *testing.T) {
	o := startOrigin(t, "o")
	s := serve(t, nil, o)
	got := s.call(t, http.MethodPost, whip, offer, hop.Header, "this-peer")
	if got.status < 400 || o.requests() != 0 {
		t.Errorf("a looping request = %d, and %d reached the origin", got.status, o.requests())
	}
}
