package hls_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"srsx/test/kit/httpporttest"
)

// The origins here repeat each viewer's query, as SRS does with its hls_ctx and MediaMTX with its session.
func TestViewersOfOnePlaylistGetOnlyTheirOwnQuery(t *testing.T) {
	t.Parallel()

	const segments = "#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:%d\n#EXTINF:2,\ns-%[1]d.ts?%[2]s\n"
	const parts = `#EXT-X-PART:DURATION=0.2,URI="part%[1]d.mp4?%[2]s"` + "\n" + `#EXT-X-PRELOAD-HINT:TYPE=PART,URI="next.mp4?%[2]s"` + "\n"
	names := regexp.MustCompile(`viewer\d`)

	for parameter, c := range map[string]struct {
		playlist string
		repeats  int
	}{"hls_ctx": {segments, 0}, "token": {segments, 1}, "session": {segments + parts, 3}} {
		var sequence atomic.Int64
		p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case strings.Contains(r.URL.RawQuery, "refused"):
				w.WriteHeader(http.StatusForbidden)
			case strings.HasSuffix(r.URL.Path, ".m3u8"):
				_, _ = fmt.Fprintf(w, c.playlist, sequence.Load(), r.URL.RawQuery)
			default:
				_, _ = fmt.Fprint(w, r.URL.RawQuery)
			}
		}))

		for i := range 9 {
			sequence.Store(int64(i / 3))
			viewer := fmt.Sprint("viewer", i%3)

			got := p.Read(t, "/live/s.m3u8?"+parameter+"="+viewer)
			if strings.Join(names.FindAllString(got, -1), "") != strings.Repeat(viewer, c.repeats) {
				t.Fatalf("%s=%s got\n%s", parameter, viewer, got)
			}

			segment := regexp.MustCompile(fmt.Sprintf(`s-%d\.ts.*`, i/3)).FindString(got)
			p.RequireBody(t, "/live/"+segment, parameter+"="+viewer)
		}

		if _, got := p.Do(t, http.MethodGet, "/live/s.m3u8?"+parameter+"=refused"); strings.Contains(got, "#EXTM3U") {
			t.Errorf("%s: a viewer that the origin refuses got\n%s", parameter, got)
		}
	}
}
