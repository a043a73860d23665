package hls_test

import (
	"compress/gzip"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/lb"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

func TestHLSPlaysThroughItsHints(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, origintest.Script{})
	p.Publish(t, "s")
	_, master := p.Do(t, http.MethodGet, "/live/s.m3u8?token=secret")
	child := httpporttest.LastLine(master)
	if !strings.HasPrefix(child, "/live/s.m3u8?hls_ctx=") || !strings.Contains(child, "&token=secret&srsx=") {
		t.Fatalf("master = %q; want the child with its context, the token and a hint", master)
	}
	_, media := p.Do(t, http.MethodGet, child)
	segment := httpporttest.LastLine(media)
	if !strings.HasPrefix(segment, "s-") || !strings.Contains(segment, ".ts?srsx=") {
		t.Fatalf("media = %q; want segments with a hint", media)
	}
	response, body := p.Do(t, http.MethodGet, "/live/"+segment)
	if response.StatusCode != http.StatusOK || len(body)%188 != 0 || !strings.Contains(body, "live/s") {
		t.Errorf("segment: status %d, %d bytes", response.StatusCode, len(body))
	}
	if response, part := p.Do(t, http.MethodGet, "/live/"+segment, "Range", "bytes=188-375"); response.StatusCode != http.StatusPartialContent || part != body[188:376] {
		t.Errorf("range: status %d, %d bytes; want 206 and 188", response.StatusCode, len(part))
	}
	if open := p.Sessions(); open != 1 {
		t.Errorf("%d sessions; want the one viewer", open)
	}
	for _, seen := range p.Origin.Seen("http") {
		if strings.Contains(seen.Request.URL.RawQuery, "srsx=") {
			t.Errorf("the origin saw our hint in %q", seen.Request.URL.RawQuery)
		}
	}
	waittest.Eventually(t, "the viewer's session ends after its last request", func() bool { return p.Sessions() == 0 })
	// The hint outlives the session: no table is needed to serve a segment.
	if response, _ := p.Do(t, http.MethodGet, "/live/"+segment); response.StatusCode != http.StatusOK {
		t.Errorf("segment after its session: status %d", response.StatusCode)
	}
}

func TestMovedStreamIsFollowedByPlaylists(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, origintest.Script{})
	p.Publish(t, "s")
	response, master := p.Do(t, http.MethodGet, "/live/s.m3u8")
	if response.StatusCode != http.StatusOK {
		t.Fatalf("master: %d", response.StatusCode)
	}
	child := httpporttest.LastLine(master)
	second := origintest.Start(t, origintest.Config{})
	p.Register(t, second)
	if err := p.Balancer.Move(t.Context(), lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"}, lb.OriginID(second.Server())); err != nil {
		t.Fatal(err)
	}
	_, _ = p.Do(t, http.MethodGet, child)
	if len(second.Seen("http")) == 0 {
		t.Error("after a move the child playlist is still asked from the old origin")
	}
}

func TestUnchangedPlaylistKeepsTheSession(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("If-Modified-Since") != "" {
			w.WriteHeader(http.StatusNotModified)
			return
		}
		_, _ = io.WriteString(w, httpporttest.Media)
	}))
	_, _ = p.Do(t, http.MethodGet, "/live/s.m3u8")
	before := p.Router.Sessions()
	response, _ := p.Do(t, http.MethodGet, "/live/s.m3u8", "If-Modified-Since", "Mon, 23 Nov 2026 20:00:00 GMT")
	if response.StatusCode != http.StatusNotModified {
		t.Fatalf("status %d", response.StatusCode)
	}
	after := p.Router.Sessions()
	if len(before) != 1 || len(after) != 1 {
		t.Errorf("sessions %d, after a 304 %d; want 1 and 1", len(before), len(after))
	}
}

func TestHeadOfAPlaylistPromisesNoEmptyBody(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, httpporttest.Media) }))
	response, _ := p.Do(t, http.MethodHead, "/live/s.m3u8")
	if response.Header.Get("Content-Length") == "0" {
		t.Error("HEAD says Content-Length: 0")
	}
}

func TestGzippedPlaylistIsReadable(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		z := gzip.NewWriter(w)
		_, _ = io.WriteString(z, httpporttest.Media)
		_ = z.Close()
	}))
	response, body := p.Do(t, http.MethodGet, "/live/s.m3u8", "Accept-Encoding", "gzip")
	if response.Header.Get("Content-Encoding") == "gzip" {
		z, err := gzip.NewReader(strings.NewReader(body))
		if err != nil {
			t.Fatalf("not gzip: %v", err)
		}
		plain, err := io.ReadAll(z)
		if err != nil {
			t.Fatalf("gzip damaged: %v", err)
		}
		body = string(plain)
	}
	if !strings.Contains(body, "s-1.m4s?srsx=") {
		t.Errorf("no hints in %q", body)
	}
}

func TestPageThatIsNoPlaylistPassesUnchanged(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "<html>\nhello\n") }))
	if _, body := p.Do(t, http.MethodGet, "/live/s.m3u8"); body != "<html>\nhello\n" {
		t.Errorf("body became %q", body)
	}
}

// A listed file belongs to the origin, whatever its extension. Keys often have none.
func TestHintedFileNeedsNoExtension(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/live/s.m3u8" {
			_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-KEY:METHOD=AES-128,URI=\"/keys/get?id=7\"\n#EXTINF:1,\ns-1.new\n")
			return
		}
		_, _ = io.WriteString(w, r.URL.RequestURI())
	}))
	_, playlist := p.Do(t, http.MethodGet, "/live/s.m3u8")
	_, key, _ := strings.Cut(playlist, `URI="`)
	key, _, _ = strings.Cut(key, `"`)
	for path, want := range map[string]string{key: "/keys/get?id=7", "/live/" + httpporttest.LastLine(playlist): "/live/s-1.new"} {
		if response, body := p.Do(t, http.MethodGet, path); response.StatusCode != http.StatusOK || body != want {
			t.Errorf("%s: status %d, %q; want %s from the origin", path, response.StatusCode, body, want)
		}
	}
	if response, _ := p.Do(t, http.MethodGet, "/keys/get?id=7"); response.StatusCode != http.StatusNotFound {
		t.Errorf("the same without a hint: status %d; want 404", response.StatusCode)
	}
	if open := p.Sessions(); open != 1 {
		t.Errorf("%d sessions; want the one viewer", open)
	}
}

// MediaMTX and others give all playlists the same name, in a folder for each stream.
func TestFolderOfAPlaylistNamesTheStream(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, httpporttest.Media) }))
	stream := func(app, name string) lb.Stream { return lb.Stream{VHost: lb.DefaultVHost, App: app, Name: name} }
	for _, c := range []struct {
		path string
		want lb.Stream
	}{
		{"/live/s/index.m3u8", stream("live", "s")},
		{"/a/b/s/master.m3u8", stream("a/b", "s")},
		{"/live/playlist.m3u8", stream("live", "playlist")},
		{"/live/s/other.m3u8", stream("live/s", "other")},
	} {
		before := len(p.Router.Sessions())
		_, _ = p.Do(t, http.MethodGet, c.path)
		if open := p.Router.Sessions(); len(open) != before+1 || open[before].Stream != c.want {
			t.Errorf("%s: sessions %+v; want one more, of %v", c.path, open, c.want)
		}
	}
	lease, err := p.Balancer.Acquire(t.Context(), lb.Want{Stream: stream("live/t", "index"), Protocol: lb.HTTP})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Balancer.Release(lease)
	_, _ = p.Do(t, http.MethodGet, "/live/t/index.m3u8")
	if open := p.Router.Sessions(); open[len(open)-1].Stream != stream("live/t", "index") {
		t.Errorf("sessions %+v; want one of the stream that is placed under the whole name", open)
	}
}

func TestManifestPassesUnchanged(t *testing.T) {
	t.Parallel()
	const manifest = `<?xml version="1.0"?><MPD><BaseURL>s/</BaseURL></MPD>`
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/dash+xml")
		_, _ = io.WriteString(w, manifest)
	}))
	response, body := p.Do(t, http.MethodGet, "/live/s.mpd")
	if response.StatusCode != http.StatusOK || body != manifest || response.Header.Get("Content-Type") != "application/dash+xml" {
		t.Errorf("status %d, %v, %q; want the origin's manifest", response.StatusCode, response.Header, body)
	}
	response, _ = p.Do(t, http.MethodGet, "/live/s-1.m4s")
	if response.StatusCode != http.StatusOK {
		t.Errorf("its segment: status %d", response.StatusCode)
	}
}

// A player asks for several playlists at once when it starts.
func TestViewerIsOneSession(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, httpporttest.Media) }))
	var asking sync.WaitGroup
	for range 20 {
		asking.Go(func() {
			if _, _, err := p.Try(t, http.MethodGet, "/live/s.m3u8"); err != nil {
				t.Error(err)
			}
		})
	}
	asking.Wait()
	if open := p.Router.Sessions(); len(open) != 1 || open[0].Kind != "hls" || open[0].BytesOut == 0 {
		t.Errorf("sessions = %+v; want the one viewer", open)
	}
	if ended := p.Log.Lines("session ended"); len(ended) != 0 {
		t.Errorf("log = %q; want none ended", ended)
	}
}

// A spliced body arrives intact, and both connections stay open.
func TestLongSegmentsPassWhole(t *testing.T) {
	t.Parallel()
	content := make([]byte, 3<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	var conns sync.Map
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		conns.Store(r.RemoteAddr, true)
		w.Header().Set("Content-Length", strconv.Itoa(len(content)))
		_, _ = w.Write(content)
	}))
	p.Place(t, "s")
	conn, in := p.Raw(t, "")
	for range 5 {
		if status, body := httpporttest.Ask(t, conn, in, "/live/s-1.m4s"); status != http.StatusOK || body != string(content) {
			t.Fatalf("status %d, %d bytes; want all %d as they were", status, len(body), len(content))
		}
	}
	count := 0
	conns.Range(func(any, any) bool { count++; return true })
	if count != 1 {
		t.Errorf("the origin is asked on %d connections; want 1", count)
	}
}

func TestRangesAndConditionsPass(t *testing.T) {
	t.Parallel()
	content := strings.Repeat("0123456789", 1000)
	p := httpporttest.Start(t, httpporttest.File(content))
	p.Place(t, "s")
	past := time.Unix(1e9-1000, 0).UTC().Format(http.TimeFormat)
	future := time.Unix(1e9+1000, 0).UTC().Format(http.TimeFormat)
	for name, c := range map[string]struct {
		method string
		header []string
		status int
		body   string
		want   []string // headers of the answer
	}{
		"whole":             {"GET", nil, 200, content, []string{"Content-Length", "10000", "Etag", `"tag"`, "Accept-Ranges", "bytes", "Content-Type", "video/iso.segment"}},
		"head":              {"HEAD", nil, 200, "", []string{"Content-Length", "10000", "Etag", `"tag"`}},
		"range":             {"GET", []string{"Range", "bytes=15-24"}, 206, "5678901234", []string{"Content-Range", "bytes 15-24/10000", "Content-Length", "10"}},
		"end":               {"GET", []string{"Range", "bytes=-3"}, 206, "789", []string{"Content-Range", "bytes 9997-9999/10000"}},
		"head of a range":   {"HEAD", []string{"Range", "bytes=0-4"}, 206, "", []string{"Content-Length", "5"}},
		"beyond the end":    {"GET", []string{"Range", "bytes=10000-"}, 416, "invalid range: failed to overlap\n", []string{"Content-Range", "bytes */10000"}},
		"same tag":          {"GET", []string{"If-None-Match", `"tag"`}, 304, "", []string{"Etag", `"tag"`}},
		"another tag":       {"GET", []string{"If-None-Match", `"old"`}, 200, content, nil},
		"not changed":       {"GET", []string{"If-Modified-Since", future}, 304, "", nil},
		"changed":           {"GET", []string{"If-Modified-Since", past}, 200, content, nil},
		"must not change":   {"GET", []string{"If-Match", `"old"`}, 412, "", nil},
		"range of same tag": {"GET", []string{"Range", "bytes=0-4", "If-Range", `"tag"`}, 206, "01234", nil},
		"range of another":  {"GET", []string{"Range", "bytes=0-4", "If-Range", `"old"`}, 200, content, nil},
	} {
		response, body := p.Do(t, c.method, "/live/s-1.m4s", c.header...)
		if response.StatusCode != c.status || body != c.body {
			t.Errorf("%s: status %d, %d bytes; want %d and %d", name, response.StatusCode, len(body), c.status, len(c.body))
		}
		for i := 0; i < len(c.want); i += 2 {
			if got := response.Header.Get(c.want[i]); got != c.want[i+1] {
				t.Errorf("%s: %s: %q; want %q", name, c.want[i], got, c.want[i+1])
			}
		}
	}
	if response, body := p.Do(t, http.MethodGet, "/live/s-1.m4s", "Range", "bytes=0-1,4-5"); response.StatusCode != http.StatusPartialContent ||
		!strings.HasPrefix(response.Header.Get("Content-Type"), "multipart/byteranges") || !strings.Contains(body, "Content-Range: bytes 4-5/10000") {
		t.Errorf("two ranges: status %d, %v", response.StatusCode, response.Header)
	}
}

// Hints change a playlist's bytes, so ranges and strong ETags do not apply. Revalidation does.
func TestPlaylistsSupportRevalidationButNoRanges(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.File(httpporttest.Media))
	response, whole := p.Do(t, http.MethodGet, "/live/s.m3u8", "Range", "bytes=0-4", "If-Range", `"tag"`)
	if response.StatusCode != http.StatusOK || !strings.Contains(whole, "srsx=") || response.Header.Get("Accept-Ranges") != "" {
		t.Errorf("range of a playlist: status %d, %v, %q; want all of it", response.StatusCode, response.Header, whole)
	}
	tag := response.Header.Get("Etag")
	if tag != `W/"tag"` || response.Header.Get("Content-Length") != strconv.Itoa(len(whole)) {
		t.Errorf("header %v; want a weak tag and the length of what is sent", response.Header)
	}
	if response, body := p.Do(t, http.MethodGet, "/live/s.m3u8", "If-None-Match", tag); response.StatusCode != http.StatusNotModified || body != "" {
		t.Errorf("same tag: status %d; want 304", response.StatusCode)
	}
}
