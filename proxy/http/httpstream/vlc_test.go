package httpstream_test

import (
	"net/http"
	"strings"
	"testing"

	"srsx/test/kit/httpporttest"
)

func TestOnlyVLCGetsFragmentedMP4WithoutDiscontinuities(t *testing.T) {
	t.Parallel()
	const vlc, initialization = "VLC/3.0.21 LibVLC/3.0.21", "#EXT-X-MAP:URI=\"s-init.mp4\"\n"

	for _, c := range []struct {
		player, head string
		keepsTag     bool
	}{{vlc, initialization, false}, {vlc, "", true}, {"Lavf/61", initialization, true}} {
		text := "#EXTM3U\n#EXT-X-TARGETDURATION:2\n" + c.head + "#EXTINF:2,\ns-1.m4s\n#EXT-X-DISCONTINUITY\n#EXTINF:2,\ns-2.m4s\n"
		p := httpporttest.Start(t, httpporttest.Answer(httpporttest.Playlist(text)))
		p.Place(t, "s")

		response, body := p.Do(t, http.MethodGet, "/live/s.m3u8", "User-Agent", c.player)

		isShared := !strings.Contains(response.Header.Get("Cache-Control"), "private")
		if strings.Contains(body, "DISCONTINUITY") != c.keepsTag || strings.Count(body, "#EXTINF") != 2 || (isShared && !c.keepsTag) {
			t.Errorf("%s gets %v\n%s", c.player, response.Header, body)
		}
	}
}
