package hls_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"srsx/proxy"
	"srsx/proxy/gate/permits"
	"srsx/proxy/http/httpstream"
	"srsx/proxy/inet/urltext"
	"srsx/test/kit/httpporttest"
)

// files serves playlists by path. Any other file holds its own request target.
func files(playlists map[string]string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		text := strings.ReplaceAll(cmp.Or(playlists[r.URL.Path], r.RequestURI), "ORIGIN", httpporttest.LocalAddr(r))
		if to, ok := strings.CutPrefix(text, "-> "); ok {
			http.Redirect(w, r, to, http.StatusFound)
			return
		}
		_, _ = io.WriteString(w, text)
	}
}

// onlyCam refuses requests beyond the stream cam.
func onlyCam(c *httpstream.Config) {
	c.Authorize = func(_ context.Context, r proxy.Request) (*proxy.Permit, error) {
		if r.Stream.Name != "cam" {
			return nil, proxy.ErrForbidden
		}
		return permits.Unguarded(), nil
	}
}

func TestRedirectsKeepTheirStream(t *testing.T) {
	httpporttest.InEachRole(t, files(map[string]string{
		"/live/cam.m3u8": "-> http://ORIGIN/store/list.m3u8?token=1", "/store/list.m3u8": httpporttest.Listing("a.ts"), "/store/a.ts": "-> /disk/b.ts?k=v",
	}), onlyCam, func(t *testing.T, p *httpporttest.Peer) {
		t.Helper()
		p.RequireBody(t, "/store/"+httpporttest.LastLine(p.Read(t, "/live/cam.m3u8")), "/disk/b.ts?k=v")
	})
}

func TestRecordingOfADay(t *testing.T) {
	const segments = 43_200
	day := []byte("#EXTM3U\n#EXT-X-TARGETDURATION:2\n")
	for i := range segments {
		day = fmt.Appendf(day, "#EXTINF:2.0,\ncam-%d.ts\n", i)
	}
	httpporttest.InEachRole(t, files(map[string]string{"/live/cam.m3u8": string(day)}), onlyCam, func(t *testing.T, p *httpporttest.Peer) {
		t.Helper()
		text := p.Read(t, "/live/cam.m3u8")
		if got := strings.Count(text, ".ts?srsx="); got != segments {
			t.Errorf("%d segments have a hint; want %d", got, segments)
		}
		if _, sent := p.Do(t, http.MethodGet, "/live/cam.m3u8", "Accept-Encoding", "gzip"); len(sent) > len(day)+28*segments {
			t.Errorf("%d bytes became %d", len(day), len(sent))
		}
		p.RequireBody(t, "/live/"+httpporttest.LastLine(text), "/live/cam-43199.ts")
		_, hint, _ := strings.Cut(httpporttest.LastLine(text), "?")
		response, _ := p.Do(t, http.MethodGet, "/live/dam-1.m4s?"+hint)
		if response.StatusCode != http.StatusNotFound && !hasSession(p, "hls", "dam") { // an edge admits a viewer of that stream
			t.Errorf("another stream's file with that hint: status %d", response.StatusCode)
		}
	})
}

func TestVariablesInURIs(t *testing.T) {
	const token, dir = `#EXT-X-DEFINE:QUERYPARAM="token"`, `#EXT-X-DEFINE:QUERYPARAM="dir"`
	master := func(tag, uri string) string {
		return "#EXTM3U\n" + tag + "\n#EXT-X-STREAM-INF:BANDWIDTH=1\n" + uri + "\n"
	}
	httpporttest.InEachRole(t, files(map[string]string{
		"/name/cam.m3u8":   httpporttest.Listing("{$base}/a.ts", `#EXT-X-DEFINE:NAME="base",VALUE="http://ORIGIN/disk"`),
		"/query/cam.m3u8":  httpporttest.Listing("/query/a.ts?t={$token}", token),
		"/import/cam.m3u8": master(token+"\n"+`#EXT-X-DEFINE:NAME="dir",VALUE="cam"`, "/import/v.m3u8"),
		"/import/v.m3u8":   httpporttest.Listing("/import/{$dir}/a.ts?t={$token}", `#EXT-X-DEFINE:IMPORT="dir"`, `#EXT-X-DEFINE:IMPORT="token"`),
		"/minted/cam.m3u8": master("", "/minted/v.m3u8?dir=cam"),
		"/minted/v.m3u8":   httpporttest.Listing("/minted/a.ts?d={$dir}", dir),
		"/chosen/cam.m3u8": httpporttest.Listing("/chosen/{$dir}-1.ts", dir),
	}), onlyCam, func(t *testing.T, p *httpporttest.Peer) {
		t.Helper()
		player := strings.NewReplacer("{$token}", "first", "{$dir}", "cam")
		for app, want := range map[string]string{
			"name": "/disk/a.ts", "query": "/query/a.ts?t=first", "import": "/import/cam/a.ts?t=first", "minted": "/minted/a.ts?d=cam",
		} {
			uri := "/" + app + "/cam.m3u8?token=first"
			for strings.Contains(uri, ".m3u8") {
				text := p.Read(t, uri)
				if strings.Contains(text, dir) && !strings.Contains(uri, "dir=") {
					t.Errorf("%s lacks the parameter for %s", uri, dir)
				}
				uri = player.Replace(httpporttest.LastLine(text))
			}
			p.RequireBody(t, uri, want)
			if text := p.Read(t, "/"+app+"/cam.m3u8?token=second"); strings.Contains(text, "first") {
				t.Errorf("a viewer sees another's token: %s", text)
			}
		}
		uri := strings.ReplaceAll(httpporttest.LastLine(p.Read(t, "/chosen/cam.m3u8?dir=secret")), "{$dir}", "secret")
		if response, _ := p.Do(t, http.MethodGet, uri); response.StatusCode != http.StatusForbidden {
			t.Errorf("a file that the viewer chose: status %d", response.StatusCode)
		}
	})
}

func TestRenditionReportStartsTheURIOfTheMaster(t *testing.T) {
	httpporttest.InEachRole(t, files(map[string]string{
		"/live/cam.m3u8": "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nlow.m3u8?s=1\n",
		"/live/low.m3u8": httpporttest.Listing("a.ts", `#EXT-X-RENDITION-REPORT:URI="low.m3u8?s=1",LAST-MSN=1`),
	}), nil, func(t *testing.T, p *httpporttest.Peer) {
		t.Helper()
		variant := httpporttest.LastLine(p.Read(t, "/live/cam.m3u8?token=x"))
		if report := strings.Split(p.Read(t, "/live/"+variant), `"`)[1]; !strings.HasPrefix(variant, report) {
			t.Errorf("report %q does not start %q", report, variant)
		}
	})
}

func TestUnlistedVHostsStayApart(t *testing.T) {
	httpporttest.InEachRole(t, func(w http.ResponseWriter, r *http.Request) {
		vhost := cmp.Or(urltext.SRSQuery(r.URL.RawQuery)["vhost"], r.Host)
		_, _ = io.WriteString(w, httpporttest.Listing("cam-1.ts", "#of "+vhost))
	}, nil, func(t *testing.T, p *httpporttest.Peer) {
		t.Helper()
		p.Read(t, "/live/cam.m3u8?vhost=a.example&vhost=b.example")
		for _, host := range []string{"a.example", "b.example"} {
			_, text := p.Do(t, http.MethodGet, "/live/cam.m3u8", "Host", host)
			_, segment := p.Do(t, http.MethodGet, "/live/"+httpporttest.LastLine(text), "Host", host)
			if all := text + segment + p.Read(t, "/live/cam.m3u8?vhost="+host); strings.Count(all, "#of "+host) != 3 {
				t.Errorf("%s got %s", host, all)
			}
		}
	})
}

func TestEscapesReachTheOriginAsWritten(t *testing.T) {
	httpporttest.InEachRole(t, files(nil), nil, func(t *testing.T, p *httpporttest.Peer) {
		t.Helper()
		conn, in := p.Raw(t, "")
		for _, path := range []string{"/live/aA.m3u8", "/live/a%41.m3u8", "/live/%D6%D0.m3u8", "/live/\xd6\xd0.m3u8", "/live/a|b.m3u8"} {
			if status, got := httpporttest.Ask(t, conn, in, path); got != path {
				t.Errorf("%q: status %d, %q", path, status, got)
			}
		}
	})
}
