package httpstream_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"srsx/proxy"
	"srsx/proxy/httpstream"
	"srsx/proxy/identify"
	"srsx/test/origintest"
)

// inEachRole runs a test at a proxy, at an edge, and at an edge before a proxy. change may be nil.
func inEachRole(t *testing.T, serve http.HandlerFunc, change func(*httpstream.Config), test func(*testing.T, *peer)) {
	t.Helper()
	for _, roles := range []string{"proxy", "edge", "proxy+edge"} {
		t.Run(roles, func(t *testing.T) {
			with := setup{origins: []*origintest.Origin{origintest.Start(t, origintest.Config{Script: answer(serve)})}}
			for role := range strings.SplitSeq(roles, "+") {
				with.change = func(c *httpstream.Config) {
					if c.NodeID = role; role == "edge" {
						caching(c)
					}
					if change != nil {
						change(c)
					}
				}
				with.upstream = startWith(t, with)
			}
			test(t, with.upstream)
		})
	}
}

func listing(uri string, tags ...string) string {
	return "#EXTM3U\n#EXT-X-TARGETDURATION:2\n" + strings.Join(tags, "\n") + "\n#EXTINF:2,\n" + uri + "\n"
}

// files serves playlists by path. Any other file holds its own request target.
func files(playlists map[string]string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		text := strings.ReplaceAll(cmp.Or(playlists[r.URL.Path], r.RequestURI), "ORIGIN", localAddr(r))
		if to, ok := strings.CutPrefix(text, "-> "); ok {
			http.Redirect(w, r, to, http.StatusFound)
			return
		}
		_, _ = io.WriteString(w, text)
	}
}

// onlyCam refuses requests beyond the stream cam.
func onlyCam(c *httpstream.Config) {
	c.Authorize = func(_ context.Context, r proxy.Request) error {
		if r.Stream.Name != "cam" {
			return proxy.ErrForbidden
		}
		return nil
	}
}

// read returns the body of a 200.
func (p *peer) read(t *testing.T, target string) string {
	t.Helper()
	response, body := p.do(t, http.MethodGet, target)
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s: status %d, %s", target, response.StatusCode, body)
	}
	return body
}

func (p *peer) requireBody(t *testing.T, target, want string) {
	t.Helper()
	if got := p.read(t, target); got != want {
		t.Errorf("%s = %q; want %q", target, got, want)
	}
}

func TestRedirectsKeepTheirStream(t *testing.T) {
	inEachRole(t, files(map[string]string{
		"/live/cam.m3u8": "-> http://ORIGIN/store/list.m3u8?token=1", "/store/list.m3u8": listing("a.ts"), "/store/a.ts": "-> /disk/b.ts?k=v",
	}), onlyCam, func(t *testing.T, p *peer) {
		t.Helper()
		p.requireBody(t, "/store/"+lastLine(p.read(t, "/live/cam.m3u8")), "/disk/b.ts?k=v")
	})
}

func TestRecordingOfADay(t *testing.T) {
	const segments = 43_200
	day := []byte("#EXTM3U\n#EXT-X-TARGETDURATION:2\n")
	for i := range segments {
		day = fmt.Appendf(day, "#EXTINF:2.0,\ncam-%d.ts\n", i)
	}
	inEachRole(t, files(map[string]string{"/live/cam.m3u8": string(day)}), onlyCam, func(t *testing.T, p *peer) {
		t.Helper()
		text := p.read(t, "/live/cam.m3u8")
		if got := strings.Count(text, ".ts?srsx="); got != segments {
			t.Errorf("%d segments have a hint; want %d", got, segments)
		}
		if _, sent := p.do(t, http.MethodGet, "/live/cam.m3u8", "Accept-Encoding", "gzip"); len(sent) > len(day)+28*segments {
			t.Errorf("%d bytes became %d", len(day), len(sent))
		}
		p.requireBody(t, "/live/"+lastLine(text), "/live/cam-43199.ts")
		_, hint, _ := strings.Cut(lastLine(text), "?")
		if response, _ := p.do(t, http.MethodGet, "/live/dam-1.m4s?"+hint); response.StatusCode != http.StatusNotFound {
			t.Errorf("another stream's file with that hint: status %d", response.StatusCode)
		}
	})
}

func TestVariablesInURIs(t *testing.T) {
	const token, dir = `#EXT-X-DEFINE:QUERYPARAM="token"`, `#EXT-X-DEFINE:QUERYPARAM="dir"`
	master := func(tag, uri string) string {
		return "#EXTM3U\n" + tag + "\n#EXT-X-STREAM-INF:BANDWIDTH=1\n" + uri + "\n"
	}
	inEachRole(t, files(map[string]string{
		"/name/cam.m3u8":   listing("{$base}/a.ts", `#EXT-X-DEFINE:NAME="base",VALUE="http://ORIGIN/disk"`),
		"/query/cam.m3u8":  listing("/query/a.ts?t={$token}", token),
		"/import/cam.m3u8": master(token+"\n"+`#EXT-X-DEFINE:NAME="dir",VALUE="cam"`, "/import/v.m3u8"),
		"/import/v.m3u8":   listing("/import/{$dir}/a.ts?t={$token}", `#EXT-X-DEFINE:IMPORT="dir"`, `#EXT-X-DEFINE:IMPORT="token"`),
		"/minted/cam.m3u8": master("", "/minted/v.m3u8?dir=cam"),
		"/minted/v.m3u8":   listing("/minted/a.ts?d={$dir}", dir),
		"/chosen/cam.m3u8": listing("/chosen/{$dir}-1.ts", dir),
	}), onlyCam, func(t *testing.T, p *peer) {
		t.Helper()
		player := strings.NewReplacer("{$token}", "first", "{$dir}", "cam")
		for app, want := range map[string]string{
			"name": "/disk/a.ts", "query": "/query/a.ts?t=first", "import": "/import/cam/a.ts?t=first", "minted": "/minted/a.ts?d=cam",
		} {
			uri := "/" + app + "/cam.m3u8?token=first"
			for strings.Contains(uri, ".m3u8") {
				text := p.read(t, uri)
				if strings.Contains(text, dir) && !strings.Contains(uri, "dir=") {
					t.Errorf("%s lacks the parameter for %s", uri, dir)
				}
				uri = player.Replace(lastLine(text))
			}
			p.requireBody(t, uri, want)
			if text := p.read(t, "/"+app+"/cam.m3u8?token=second"); strings.Contains(text, "first") {
				t.Errorf("a viewer sees another's token: %s", text)
			}
		}
		uri := strings.ReplaceAll(lastLine(p.read(t, "/chosen/cam.m3u8?dir=secret")), "{$dir}", "secret")
		if response, _ := p.do(t, http.MethodGet, uri); response.StatusCode != http.StatusForbidden {
			t.Errorf("a file that the viewer chose: status %d", response.StatusCode)
		}
	})
}

func TestRenditionReportStartsTheURIOfTheMaster(t *testing.T) {
	inEachRole(t, files(map[string]string{
		"/live/cam.m3u8": "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nlow.m3u8?s=1\n",
		"/live/low.m3u8": listing("a.ts", `#EXT-X-RENDITION-REPORT:URI="low.m3u8?s=1",LAST-MSN=1`),
	}), nil, func(t *testing.T, p *peer) {
		t.Helper()
		variant := lastLine(p.read(t, "/live/cam.m3u8?token=x"))
		if report := strings.Split(p.read(t, "/live/"+variant), `"`)[1]; !strings.HasPrefix(variant, report) {
			t.Errorf("report %q does not start %q", report, variant)
		}
	})
}

func TestUnlistedVHostsStayApart(t *testing.T) {
	inEachRole(t, func(w http.ResponseWriter, r *http.Request) {
		vhost := cmp.Or(identify.SRSQuery(r.URL.RawQuery)["vhost"], r.Host)
		_, _ = io.WriteString(w, listing("cam-1.ts", "#of "+vhost))
	}, nil, func(t *testing.T, p *peer) {
		t.Helper()
		p.read(t, "/live/cam.m3u8?vhost=a.example&vhost=b.example")
		for _, host := range []string{"a.example", "b.example"} {
			_, text := p.do(t, http.MethodGet, "/live/cam.m3u8", "Host", host)
			_, segment := p.do(t, http.MethodGet, "/live/"+lastLine(text), "Host", host)
			if all := text + segment + p.read(t, "/live/cam.m3u8?vhost="+host); strings.Count(all, "#of "+host) != 3 {
				t.Errorf("%s got %s", host, all)
			}
		}
	})
}

func TestEscapesReachTheOriginAsWritten(t *testing.T) {
	inEachRole(t, files(nil), nil, func(t *testing.T, p *peer) {
		t.Helper()
		conn, in := p.raw(t, "")
		for _, path := range []string{"/live/aA.m3u8", "/live/a%41.m3u8", "/live/%D6%D0.m3u8", "/live/\xd6\xd0.m3u8", "/live/a|b.m3u8"} {
			if status, got := ask(t, conn, in, path); got != path {
				t.Errorf("%q: status %d, %q", path, status, got)
			}
		}
	})
}

func TestHealthChecksLeaveNoLine(t *testing.T) {
	var log bytes.Buffer
	t.Run("peer", func(t *testing.T) {
		p := startWith(t, setup{origins: []*origintest.Origin{origintest.Start(t, origintest.Config{})}, change: func(c *httpstream.Config) {
			c.Log = slog.New(slog.NewTextHandler(&log, nil))
		}})
		for _, check := range []string{"", "\r\n", "OPTIONS / HTTP/1.0\r\n\r\n", "HEAD / HTTP/1.0\r\n\r\n", "GET /a/health HTTP/1.1\r\nHost: h\r\n\r\n"} {
			conn, in := p.raw(t, check)
			_ = conn.(*net.TCPConn).CloseWrite() //nolint:errcheck // raw dials TCP
			_, _ = io.Copy(io.Discard, in)
		}
	})
	if log.Len() > 0 {
		t.Errorf("log: %s", &log)
	}
}
