package wayback_test

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"regexp"
	"strings"
	"testing"

	"srsx/proxy/http/httpstream/wayback"
	"srsx/proxy/transport/http1"
)

func TestMasterOfTheOriginGetsSpareVariantsAndRenditions(t *testing.T) {
	const master = `#EXTM3U
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a",URI="../sound.m3u8?k=1"
#EXT-X-STREAM-INF:CODECS="x,y",AUDIO="a",CLOSED-CAPTIONS=NONE
v.m3u8
`
	const spares = `#EXTM3U
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a",URI="/live/sound.m3u8?k=1&srsx_way=staying"
#EXT-X-STREAM-INF:CODECS="x,y",AUDIO="a",CLOSED-CAPTIONS=NONE
/live/cam/v.m3u8?srsx_way=staying
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a-spare1",URI="http://one/live/sound.m3u8?k=1&srsx_way=spare"
#EXT-X-STREAM-INF:CODECS="x,y",AUDIO="a-spare1",CLOSED-CAPTIONS=NONE
http://one/live/cam/v.m3u8?srsx_way=spare
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a-spare2",URI="http://one/live/sound.m3u8?k=1&srsx_way=spare"
#EXT-X-STREAM-INF:CODECS="x,y",AUDIO="a-spare2",CLOSED-CAPTIONS=NONE
http://one/live/cam/v.m3u8?srsx_way=spare
`

	// A guessed address must not be a player's only one.
	for agent, want := range map[string]string{"Mozilla/5.0": spares, "Lavf/61": master} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/live/cam/index.m3u8", http.NoBody)
		r.Header.Set("User-Agent", agent)
		w := &http1.Writer{}
		w.Status = http.StatusOK

		got := wayback.Editor{Request: r, Mark: wayback.Mark{Step: wayback.Guessed, Base: "http://one"}}.Edit(w, []byte(master))
		if text := regexp.MustCompile(`~[\w~]*`).ReplaceAllString(string(got), ""); text != want {
			t.Errorf("%s gets\n%s", agent, text)
		}
	}
}

func TestMarkCannotAddToAPlaylist(t *testing.T) {
	for base, want := range map[string]string{"https://[::1]:443": "https://[::1]:443", "http://a\n#EXT": "", `http://a"`: "", "file:///etc": ""} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, wayback.Mark{Base: base}.AddTo("/a.m3u8?k=1"), http.NoBody)
		if got := wayback.Take(r); got.Base != want || r.URL.RawQuery != "k=1" {
			t.Errorf("%q: %+v, and the query %q", base, got, r.URL.RawQuery)
		}
	}
}

func TestMarkHoldsOnlyAtItsEdge(t *testing.T) {
	cluster := wayback.Key{1}
	viewer := netip.MustParseAddr("192.0.2.1")
	signed := cluster.ForEdge("paris/one").Sign(wayback.Mark{Step: wayback.Led, Base: "http://one", ID: "a"}, netip.Addr{})

	for key, want := range map[wayback.Key]string{cluster.ForEdge("paris"): "http://one", cluster.ForEdge("rome"): "", {}: ""} {
		mark := wayback.Take(httptest.NewRequestWithContext(t.Context(), http.MethodGet, signed.AddTo("/a.m3u8"), http.NoBody))
		if got := key.Check(mark, viewer); got.Base != want || got.ID != "a" {
			t.Errorf("the mark is %+v; want the base %q", got, want)
		}
	}
}

func TestSegmentsNameTheirEdgeForVLC(t *testing.T) {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/live/cam.m3u8", http.NoBody)
	editor := wayback.Editor{Request: r, Mark: wayback.Mark{Step: wayback.Back}.Onward("http://one"), Edge: "http://edge"}

	got := editor.Edit(&http1.Writer{}, []byte("#EXTM3U\n#EXT-X-MAP:URI=\"i.mp4\"\n1.m4s?a\nhttp://ads/2.m4s\n"))
	if string(got) != "#EXTM3U\n#EXT-X-MAP:URI=\"http://edge/live/i.mp4\"\nhttp://edge/live/1.m4s?a\nhttp://ads/2.m4s\n" {
		t.Errorf("VLC gets\n%s", got)
	}
}

func TestFullEdgeSendsItsViewerBackToStay(t *testing.T) {
	for _, step := range []wayback.Step{wayback.Sent, wayback.Led, wayback.Moved} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/live/cam.m3u8?k=1", http.NoBody)
		w := &http1.Writer{}
		w.Status = http.StatusTooManyRequests

		wayback.Editor{Request: r, Mark: wayback.Mark{Step: step, Base: "http://one"}}.Edit(w, []byte("full"))

		to := w.Header.Get("Location")
		if w.Status != http.StatusFound || !strings.HasPrefix(to, "http://one/live/cam.m3u8?k=1&") || !strings.HasSuffix(to, "&srsx_located=1") {
			t.Errorf("%s: %d to %q", step, w.Status, to)
		}
	}
}

func silentMedia([]byte) string { return "avc1" }

func TestScriptsLearnThatAStreamHasNoSound(t *testing.T) {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/live/cam.m3u8", http.NoBody)
	r.Header.Set("Origin", "null")
	w := &http1.Writer{}
	w.Status = http.StatusOK

	editor := wayback.Editor{Request: r, Mark: wayback.Mark{Step: wayback.Sent, Base: "http://one"}, Media: silentMedia}
	got := editor.Edit(w, []byte("#EXTM3U\n#EXTINF:2,\n1.ts\n"))
	if strings.Count(string(got), `BANDWIDTH=1,CODECS="avc1"`) != 3 {
		t.Errorf("a script gets\n%s", got)
	}
}
