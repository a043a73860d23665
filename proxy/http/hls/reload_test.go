package hls_test

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"srsx/lb"
	"srsx/proxy/http/httpstream"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// poller is a player with one connection.
type poller struct {
	conn   net.Conn
	reader *bufio.Reader
}

func poll(t *testing.T, p *httpporttest.Peer) *poller {
	t.Helper()
	conn, reader := p.Raw(t, "")
	return &poller{conn, reader}
}

func (p *poller) reload(t *testing.T) (response httpporttest.Reply, body string) {
	t.Helper()
	return p.get(t, "/live/s.m3u8?token=a")
}

// get returns a response without its Date.
func (p *poller) get(t *testing.T, target string, header ...string) (response httpporttest.Reply, body string) {
	t.Helper()
	request := "GET " + target + " HTTP/1.1\r\nHost: cdn.example\r\nUser-Agent: player\r\nCookie: c=d\r\nAccept-Encoding: gzip\r\n" + strings.Join(header, "\r\n") + "X-Other: e\r\n\r\n"
	if _, err := io.WriteString(p.conn, request); err != nil {
		t.Fatal(err)
	}
	answer, err := http.ReadResponse(p.reader, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	answer.Header.Del("Date")
	return httpporttest.Reply{StatusCode: answer.StatusCode, Header: answer.Header}, string(text)
}

func TestReloadsGetTheSameResponse(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		answer http.HandlerFunc
	}{
		"SRS": {answer: httpporttest.Playlist(httpporttest.Media, "Server", "SRS/7.0.18", "Connection", "Keep-Alive")},
		"a file server": {answer: httpporttest.Playlist(httpporttest.Media, "Etag", `"abc"`, "Last-Modified", "Mon, 23 Nov 2026 20:00:00 GMT", "Accept-Ranges", "bytes",
			"Access-Control-Allow-Origin", "http://elsewhere", "Cache-Control", "max-age=1", "Cache-Control", "public", "Set-Cookie", "a=b", "Set-Cookie", "c=d")},
		"a long one":                      {answer: httpporttest.Playlist(httpporttest.Media + strings.Repeat("#EXTINF:1,\ns-1.ts\n", 200))},
		"no playlist":                     {answer: httpporttest.Playlist("soon")},
		"one that is long with its hints": {answer: httpporttest.Playlist(httpporttest.Media + strings.Repeat("s-1.ts\n", 1000))},
		"chunks": {answer: func(w http.ResponseWriter, _ *http.Request) {
			_ = http.NewResponseController(w).Flush()
			_, _ = io.WriteString(w, httpporttest.Media)
		}},
		"its own address": {answer: func(w http.ResponseWriter, r *http.Request) {
			httpporttest.Playlist(httpporttest.Media, "X-Served-By", httpporttest.LocalAddr(r))(w, r)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := httpporttest.Start(t, httpporttest.Answer(c.answer))
			first, firstBody := poll(t, p).reload(t)
			player := poll(t, p)
			const asked = 4
			for n := 1; n < asked; n++ {
				if again, body := player.reload(t); !reflect.DeepEqual(again, first) || body != firstBody {
					t.Fatalf("response %d = %+v %q; want %+v %q", n, again, body, first, firstBody)
				}
			}
			seen := p.Origin.Seen("http")
			for _, s := range seen {
				if s.Request.RequestURI != seen[0].Request.RequestURI || !reflect.DeepEqual(s.Request.Header, seen[0].Request.Header) {
					t.Errorf("the origin saw %s %v; want %s %v", s.Request.RequestURI, s.Request.Header, seen[0].Request.RequestURI, seen[0].Request.Header)
				}
			}
			if len(seen) != asked {
				t.Errorf("the origin was asked %d times for %d answers", len(seen), asked)
			}
		})
	}
}

func TestEachReloadReachesTheOriginOnce(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, origintest.Script{})
	player := poll(t, p)
	slow := func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(600 * time.Millisecond) // spans several checks of the read timeout
		httpporttest.Playlist(httpporttest.Media)(w, r)
	}
	for i, step := range []struct {
		origin http.HandlerFunc
		status int
	}{{httpporttest.Playlist(httpporttest.Media), 200}, {http.NotFound, 404}, {httpporttest.Playlist(httpporttest.Media), 200}, {slow, 200}, {httpporttest.Playlist(httpporttest.Media), 200}} {
		p.Origin.Behave(httpporttest.Answer(step.origin))
		for range 2 {
			if response, _ := player.reload(t); response.StatusCode != step.status {
				t.Errorf("step %d: status %d; want %d", i, response.StatusCode, step.status)
			}
		}
		if seen := len(p.Origin.Seen("http")); seen != 2*(i+1) {
			t.Errorf("step %d: the origin saw %d requests; want %d", i, seen, 2*(i+1))
		}
	}
}

func TestReloadsFollowAMove(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(httpporttest.Playlist(httpporttest.Media)))
	player := poll(t, p)
	player.reload(t)
	player.reload(t)
	before := len(p.Origin.Seen("http"))
	second := origintest.Start(t, origintest.Config{Script: httpporttest.Answer(httpporttest.Playlist(httpporttest.Media))})
	p.Register(t, second)
	if err := p.Balancer.Move(t.Context(), lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"}, lb.OriginID(second.Server())); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		player.reload(t)
	}
	if first, then := len(p.Origin.Seen("http"))-before, len(second.Seen("http")); first != 0 || then != 2 {
		t.Errorf("the origins were asked %d and %d times; want 0 and 2", first, then)
	}
	old := p.Router.Sessions()[0].ID
	if !p.Router.End(old, errors.New("test")) {
		t.Fatal("no session to end")
	}
	waittest.Eventually(t, "the session ends", func() bool { return p.Sessions() == 0 })
	player.reload(t)
	if open := p.Router.Sessions(); len(open) != 1 || open[0].ID == old {
		t.Errorf("sessions = %+v; want a new one", open)
	}
}

// Consecutive segments share a hint, so only the name changes.
func TestConsecutiveSegmentsOnOneConnection(t *testing.T) {
	t.Parallel()
	contentOf := func(path string) string {
		return strings.Repeat(path+"\n", map[bool]int{true: 100_000, false: 500}[strings.Contains(path, "long")])
	}
	p := httpporttest.StartWith(t, httpporttest.Setup{
		Origins: []*origintest.Origin{origintest.Start(t, origintest.Config{Script: httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case strings.HasSuffix(r.URL.Path, ".m3u8"):
				httpporttest.Playlist(httpporttest.Media)(w, r)
			case strings.Contains(r.URL.Path, "none"):
				http.Error(w, "none", http.StatusNotFound)
			default:
				w.Header().Set("Etag", `"tag"`)
				w.Header().Set("Content-Type", "video/iso.segment")
				http.ServeContent(w, r, "", time.Unix(1e9, 0), strings.NewReader(contentOf(r.URL.RequestURI())))
			}
		})})},
		Change: func(c *httpstream.Config) { c.Static = fstest.MapFS{"live/file.m4s": {Data: []byte("file")}} },
	})
	player := poll(t, p)
	_, list := player.reload(t)
	_, hint, _ := strings.Cut(httpporttest.LastLine(list), "?")
	first, body := player.get(t, "/live/s-1.m4s?"+hint)
	if body != contentOf("/live/s-1.m4s") {
		t.Fatalf("segment = %.50q", body)
	}
	for _, c := range []struct {
		name   string
		status int
	}{
		{"s-2.m4s", 200},
		{"long-3.m4s", 200},
		{"s-4.m4s", 200},
		{"none.m4s", 404},
		{"s-5.m4s", 200},
		{"file.m4s", 200},
		{"s-6.m4v", 200},
		{"s-7.m4v", 200},
		{"%73-8.m4v", 200},
		{"file.m4s", 200},
	} {
		before := len(p.Origin.Seen("http"))
		response, body := player.get(t, "/live/"+c.name+"?"+hint)
		if response.StatusCode != c.status {
			t.Errorf("%s: status %d; want %d", c.name, response.StatusCode, c.status)
		}
		if c.name == "file.m4s" {
			if body != "file" {
				t.Errorf("%s = %.50q; want the file", c.name, body)
			}
			continue
		}
		if c.status == http.StatusOK && body != contentOf("/live/"+c.name) {
			t.Errorf("%s = %d bytes, %.50q", c.name, len(body), body)
		}
		first.Header.Set("Content-Length", strconv.Itoa(len(body)))
		if c.status == http.StatusOK && !reflect.DeepEqual(response, first) {
			t.Errorf("%s: %+v; want %+v", c.name, response, first)
		}
		if asked := len(p.Origin.Seen("http")) - before; asked != 1 {
			t.Errorf("%s: the origin was asked %d times; want once", c.name, asked)
		}
	}
	if response, body := player.get(t, "/live/s-9.m4s?"+hint, "Range: bytes=1-4\r\n"); response.StatusCode != http.StatusPartialContent || body != "live" {
		t.Errorf("range = %d %q", response.StatusCode, body)
	}
}
