package hls_test

import (
	"cmp"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"srsx/test/origintest"
	"srsx/test/playtest"
	"srsx/test/waittest"
)

func TestViewersGetTheVariantOfTheirHeader(t *testing.T) {
	t.Parallel()
	p := startEdge(t, playtest.Answer(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Vary", "Accept-Encoding, origin, cookie")
		w.Header().Set("Set-Cookie", "seen=1")
		switch cookie := r.Header.Get("Cookie"); r.URL.Path {
		case "/live/s.m3u8":
			_, _ = io.WriteString(w, playtest.Listing("s-1.ts", "#FOR:"+cookie+";"))
		case "/live/s-1.ts":
			_, _ = io.WriteString(w, cookie)
		default:
			w.Header().Set("Vary", "*")
		}
	}))
	for _, cookie := range []string{"u=a", "u=b", "", "u=a"} {
		response, playlist := p.Do(t, http.MethodGet, "/live/s.m3u8", "Cookie", cookie)
		_, segment := p.Do(t, http.MethodGet, "/live/"+playtest.LastLine(playlist), "Cookie", cookie)
		if !strings.Contains(playlist, "#FOR:"+cookie+";") || segment != cookie {
			t.Errorf("cookie %q gets %q and %q", cookie, playlist, segment)
		}
		if response.Header.Get("Set-Cookie") != "" || !strings.Contains(response.Header.Get("Vary"), "cookie") {
			t.Errorf("header = %v; want Vary, and no cookie", response.Header)
		}
	}
	if response, _ := p.Do(t, http.MethodGet, "/live/s-2.ts"); response.Header.Get("X-Cache") != "BYPASS" {
		t.Errorf("with Vary: * the header is %v; want a bypass", response.Header)
	}
}

func TestFilesThatChangeUnderTheirName(t *testing.T) {
	t.Parallel()
	const head = "#EXTM3U\n#EXT-X-TARGETDURATION:1\n"
	for name, c := range map[string]struct {
		before, after string // playlists
		header        []string
		want          string
	}{
		"a map":  {head + `#EXT-X-MAP:URI="f.mp4"` + "\n#EXTINF:1,\ns-1.m4s\n", "", nil, "oldnew"},
		"a key":  {head + `#EXT-X-KEY:METHOD=AES-128,URI="f.mp4"` + "\n#EXTINF:1,\ns-1.ts\n", "", nil, "oldnew"},
		"a ring": {head + "#EXTINF:1,\nf.mp4\n", head + "#EXT-X-MEDIA-SEQUENCE:2\n#EXTINF:1,\nf.mp4\n", nil, "oldnew"},
		"ranges": {head + "#EXTINF:1,\n#EXT-X-BYTERANGE:3@0\nf.mp4\n", "", []string{"Range", "bytes=3-5"}, "new"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			origin := startStore(t, "/live/s.m3u8", c.before, "/live/f.mp4", "old")
			p := playtest.StartWith(t, playtest.Setup{Origins: []*origintest.Origin{origin.Origin}, Change: playtest.Caching})
			link := func() string {
				return "/live/" + regexp.MustCompile(`f\.mp4[^"\n]*`).FindString(p.Read(t, "/live/s.m3u8"))
			}
			p.RequireBody(t, link(), "old")
			origin.put("/live/s.m3u8", cmp.Or(c.after, c.before), "/live/f.mp4", "oldnew")
			waittest.Eventually(t, "the new content", func() bool {
				_, body := p.Do(t, http.MethodGet, link(), c.header...)
				return body == c.want
			})
		})
	}
}
