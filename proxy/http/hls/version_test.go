package hls_test

import (
	"cmp"
	"net/http"
	"regexp"
	"testing"

	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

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
			p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origin.Origin}, Change: httpporttest.Caching})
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
