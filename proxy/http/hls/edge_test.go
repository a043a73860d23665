package hls_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// startEdge runs a peer that caches, before one origin that behaves as script says.
func startEdge(t *testing.T, script origintest.Script) *httpporttest.Peer {
	t.Helper()
	return httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origintest.Start(t, origintest.Config{Script: script})}, Change: httpporttest.Caching})
}

// requestCounts counts an origin's requests by path.
func requestCounts(origin *origintest.Origin) map[string]int {
	counts := make(map[string]int)
	for _, seen := range origin.Seen("http") {
		counts[seen.Request.URL.Path]++
	}
	return counts
}

func TestViewersShareOneFetch(t *testing.T) {
	t.Parallel()
	p := startEdge(t, origintest.Script{})
	p.Publish(t, "s")
	const viewers = 200
	began := time.Now()
	var watching sync.WaitGroup
	var segments sync.Map
	for i := range viewers {
		watching.Go(func() {
			token := "token=secret" + strconv.Itoa(i)
			response, body, err := p.Try(t, http.MethodGet, "/live/s.m3u8?"+token)
			if err != nil || response.StatusCode != http.StatusOK || !strings.Contains(body, "#EXT-X-MEDIA-SEQUENCE") {
				t.Errorf("playlist: %v, %d, %q", err, response.StatusCode, body)
				return
			}
			if strings.Contains(body, "secret") || strings.Contains(body, "hls_ctx") {
				t.Errorf("playlist reveals a token or context: %q", body)
			}
			segment := httpporttest.LastLine(body)
			segments.Store(segment, true)
			response, body, err = p.Try(t, http.MethodGet, "/live/"+segment)
			if err != nil || response.StatusCode != http.StatusOK || len(body) != 100*188 {
				t.Errorf("segment: %v, %d, %d bytes", err, response.StatusCode, len(body))
			}
		})
	}
	watching.Wait()
	most := 10 + int(time.Since(began)/time.Second) // a playlist is kept for a second
	for path, count := range requestCounts(p.Origin) {
		if strings.HasSuffix(path, ".ts") && count != 1 {
			t.Errorf("%s was fetched %d times; want once", path, count)
		}
		if _, known := segments.Load(path); (strings.HasSuffix(path, ".m3u8") && count > most) || known {
			t.Errorf("%s was fetched %d times for %d viewers in %s", path, count, viewers, time.Since(began))
		}
	}
	tokens := make(map[string]bool)
	for _, seen := range p.Origin.Seen("http") {
		if token := seen.Request.URL.Query().Get("token"); token != "" {
			tokens[token] = true
		}
		if strings.Contains(seen.Request.URL.RawQuery, "srsx=") {
			t.Errorf("the origin saw %q; want nothing of ours", seen.Request.URL.RawQuery)
		}
	}
	if len(tokens) > 0 {
		t.Errorf("the origin saw the tokens of %d viewers; want none", len(tokens))
	}
}

func TestEdgeListsItsPulls(t *testing.T) {
	t.Parallel()
	p := startEdge(t, origintest.Script{})
	p.Publish(t, "s")
	if pulls := p.Server.HLS.Pulls(); len(pulls) > 0 {
		t.Errorf("%v is fetched without a request", pulls)
	}
	for _, viewer := range []string{"127.0.0.1", "127.0.0.2", "127.0.0.2"} {
		from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(viewer)}}
		p.Client = &http.Client{Transport: &http.Transport{DialContext: from.DialContext, DisableKeepAlives: true}}
		_, playlist := p.Do(t, http.MethodGet, "/live/s.m3u8")
		p.Do(t, http.MethodGet, "/live/"+httpporttest.LastLine(playlist))
	}
	pulls := p.Server.HLS.Pulls()
	if len(pulls) != 1 || pulls[0].Stream.Name != "s" || pulls[0].Viewers != 2 || pulls[0].HitRatio() != 0.5 || pulls[0].Buffer < 100*188 {
		t.Errorf("pulls = %+v; want s for two viewers, one hit, and its segment", pulls)
	}
}

// Upstream may have refused a viewer's token, not the stream: others are not refused for it.
func TestRefusalIsForTheTokenThatWasRefused(t *testing.T) {
	t.Parallel()
	p := startEdge(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("token") != "good" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		_, _ = io.WriteString(w, httpporttest.Media)
	}))
	if response, _ := p.Do(t, http.MethodGet, "/live/s.m3u8?token=bad"); response.StatusCode != http.StatusForbidden {
		t.Errorf("bad token: status %d", response.StatusCode)
	}
	if response, _ := p.Do(t, http.MethodGet, "/live/s.m3u8?token=good"); response.StatusCode != http.StatusOK {
		t.Errorf("good token, a moment after a bad one: status %d", response.StatusCode)
	}
	if response, _ := p.Do(t, http.MethodGet, "/live/s.m3u8"); response.StatusCode != http.StatusForbidden {
		t.Errorf("no token, of a stream that is fetched: status %d", response.StatusCode)
	}
}

func TestDownstreamCachesGetMaxAgeAndAge(t *testing.T) {
	t.Parallel()
	p := startEdge(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Age", "1000")
		w.Header().Set("Cache-Control", "max-age=5")
		_, _ = io.WriteString(w, httpporttest.Media)
	}))
	response, playlist := p.Do(t, http.MethodGet, "/live/s.m3u8")
	if got := response.Header.Get("Cache-Control"); got != "max-age=1" {
		t.Errorf("Cache-Control of a playlist with segments of 2 s = %q; want max-age=1", got)
	}
	for _, from := range []string{"MISS", "HIT"} {
		response, _ = p.Do(t, http.MethodGet, "/live/"+httpporttest.LastLine(playlist))
		age, err := strconv.Atoi(response.Header.Get("Age"))
		if got := response.Header; err != nil || age < 1000 || got.Get("Cache-Control") != "max-age=3600, immutable" || got.Get("X-Cache") != from {
			t.Errorf("header of a segment = %v; want an hour, an age of 1000 s or more, and a %s", got, from)
		}
	}
}

// Each viewer's master playlist carries its own query. Upstream and other viewers do not see it.
func TestEachViewerHasItsOwnMaster(t *testing.T) {
	t.Parallel()
	p := startEdge(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/live/s.m3u8" {
			_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID=\"a\",NAME=\"en\",URI=\"en.m3u8?v=1\"\n"+
				"#EXT-X-STREAM-INF:BANDWIDTH=1\nlow.m3u8?v=1\n#EXT-X-STREAM-INF:BANDWIDTH=2\nlow.m3u8?v=2\n")
			return
		}
		_, _ = io.WriteString(w, httpporttest.Media+"#EXT-X-SAID:"+r.URL.RawQuery+"\n")
	}))
	began := time.Now()
	for _, token := range []string{"a", "b"} {
		response, master := p.Do(t, http.MethodGet, "/live/s.m3u8?token="+token)
		if strings.Count(master, "&token="+token) != 3 || strings.Count(master, "token=") != 3 {
			t.Errorf("master of %s = %q; want its token, and no other, in each URI", token, master)
		}
		if got := response.Header.Get("Cache-Control"); !strings.Contains(got, "private") {
			t.Errorf("Cache-Control of a master with a token = %q", got)
		}
		if _, body := p.Do(t, http.MethodGet, "/live/"+httpporttest.LastLine(master)); !strings.HasSuffix(body, "#EXT-X-SAID:v=2\n") {
			t.Errorf("variant = %q; want that of v=2", body)
		}
	}
	most := 1 + int(time.Since(began)/time.Second) // a playlist is kept for a second
	if counts := requestCounts(p.Origin); counts["/live/s.m3u8"] > most || counts["/live/low.m3u8"] > most {
		t.Errorf("upstream was asked %v; want each once a second at most", counts)
	}
}

func TestSegmentIsServedWhileItArrives(t *testing.T) {
	t.Parallel()
	more := make(chan string)
	p := startEdge(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".m3u8") {
			_, _ = io.WriteString(w, httpporttest.Media)
			return
		}
		for text := range more {
			_, _ = io.WriteString(w, text)
			_ = http.NewResponseController(w).Flush()
		}
	}))
	_, playlist := p.Do(t, http.MethodGet, "/live/s.m3u8")
	segment := "/live/" + httpporttest.LastLine(playlist)
	const viewers = 5
	var first, watching sync.WaitGroup
	first.Add(viewers)
	for range viewers {
		watching.Go(func() {
			response, err := p.Client.Get(p.URL + segment)
			if err != nil {
				t.Errorf("segment: %v", err)
				first.Done()
				return
			}
			defer response.Body.Close()
			b := make([]byte, 3)
			_, err = io.ReadFull(response.Body, b)
			first.Done()
			rest, restErr := io.ReadAll(response.Body)
			if string(b)+string(rest) != "onetwo" || err != nil || restErr != nil {
				t.Errorf("segment = %q, %v, %v", string(b)+string(rest), err, restErr)
			}
		})
	}
	more <- "one"
	first.Wait() // there is no more yet
	more <- "two"
	close(more)
	watching.Wait()
	if n := requestCounts(p.Origin)["/live/s-1.m4s"]; n != 1 {
		t.Errorf("fetched %d times; want once", n)
	}
	if response, part := p.Do(t, http.MethodGet, segment, "Range", "bytes=3-4"); response.StatusCode != http.StatusPartialContent || part != "tw" ||
		response.Header.Get("X-Cache") != "HIT" {
		t.Errorf("range: %d, %q, %v; want 206 from the cache", response.StatusCode, part, response.Header)
	}
}

func TestNamesThatDoNotExistCostLittle(t *testing.T) {
	t.Parallel()
	p := startEdge(t, origintest.Script{})
	p.Publish(t, "s")
	_, _ = p.Do(t, http.MethodGet, "/live/s.m3u8")
	before := len(p.Origin.Seen("http"))
	began := time.Now()
	seconds := func() int { return int(time.Since(began) / time.Second) } // the limits are per second
	for range 200 {
		if response, _ := p.Do(t, http.MethodGet, "/live/s-x.m4s"); response.StatusCode != http.StatusNotFound {
			t.Fatalf("status %d; want 404", response.StatusCode)
		}
	}
	if n := len(p.Origin.Seen("http")) - before; n > 3+seconds() {
		t.Errorf("the same name reached upstream %d times in %s", n, time.Since(began))
	}
	for i := range 1000 {
		if response, _ := p.Do(t, http.MethodGet, fmt.Sprintf("/live/s-x%d.m4s", i)); response.StatusCode != http.StatusNotFound {
			t.Fatalf("status %d; want 404", response.StatusCode)
		}
	}
	if n := len(p.Origin.Seen("http")) - before; n > 100+20*seconds() {
		t.Errorf("1000 names reached upstream %d times in %s", n, time.Since(began))
	}
	_, playlist := p.Do(t, http.MethodGet, "/live/s.m3u8")
	if response, _ := p.Do(t, http.MethodGet, "/live/"+httpporttest.LastLine(playlist)); response.StatusCode != http.StatusOK {
		t.Errorf("what a playlist names: %d; want it served nevertheless", response.StatusCode)
	}
}

func TestBrokenTransferIsResumed(t *testing.T) {
	t.Parallel()
	content := strings.Repeat("0123456789", 50_000)
	var tries atomic.Int32
	p := startEdge(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".m3u8") {
			_, _ = io.WriteString(w, httpporttest.Media)
			return
		}
		from := 0
		if tries.Add(1) > 1 {
			_, _ = fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &from)
			w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, len(content)-1, len(content)))
			w.Header().Set("Content-Length", strconv.Itoa(len(content)-from))
			w.WriteHeader(http.StatusPartialContent)
			_, _ = io.WriteString(w, content[from:])
			return
		}
		w.Header().Set("Content-Length", strconv.Itoa(len(content)))
		_, _ = io.WriteString(w, content[:100_000])
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}))
	_, playlist := p.Do(t, http.MethodGet, "/live/s.m3u8")
	if _, body := p.Do(t, http.MethodGet, "/live/"+httpporttest.LastLine(playlist)); body != content {
		t.Errorf("%d bytes; want all %d as they were", len(body), len(content))
	}
	if tries.Load() != 2 {
		t.Errorf("%d requests; want one for the rest", tries.Load())
	}
}

// A restarted stream reuses its names for other media.
func TestRestartedStreamGetsNoStaleSegments(t *testing.T) {
	t.Parallel()
	var run atomic.Int32
	p := startEdge(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".m3u8") {
			first := 10 - 5*run.Load()
			_, _ = fmt.Fprintf(w, "#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXT-X-MEDIA-SEQUENCE:%d\n#EXTINF:1,\ns.ts\n", first)
			return
		}
		_, _ = fmt.Fprintf(w, "run %d", run.Load())
	}))
	for want := range int32(2) {
		run.Store(want)
		waittest.Eventually(t, fmt.Sprintf("the media of run %d", want), func() bool {
			_, playlist := p.Do(t, http.MethodGet, "/live/s.m3u8")
			_, body := p.Do(t, http.MethodGet, "/live/"+httpporttest.LastLine(playlist))
			return body == fmt.Sprintf("run %d", want)
		})
	}
}

// While no viewer asks, a stream can restart and reach its old numbers. So the links change after such a pause.
func TestUnseenRestartGetsNoStaleSegments(t *testing.T) {
	t.Parallel()

	var run atomic.Int32
	p := startEdge(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".m3u8") {
			_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXTINF:1,\ns.ts\n")
			return
		}

		_, _ = fmt.Fprintf(w, "run %d", run.Load())
	}))

	_, before := p.Do(t, http.MethodGet, "/live/s.m3u8")
	p.Do(t, http.MethodGet, "/live/"+httpporttest.LastLine(before))

	run.Store(1)
	time.Sleep(3 * time.Second) // three target durations

	_, after := p.Do(t, http.MethodGet, "/live/s.m3u8")
	if after == before {
		t.Errorf("the links are the same, so a CDN would serve the old media:\n%s", after)
	}

	_, body := p.Do(t, http.MethodGet, "/live/"+httpporttest.LastLine(after))
	if body != "run 1" {
		t.Errorf("the segment is %q; want that of run 1", body)
	}
}

// The requests of one connection do not affect each other.
// Not parallel: the playlist must stay in the cache between the requests.
func TestRepeatedRequestsHaveTheSameAnswer(t *testing.T) {
	long := strings.Repeat("0123456789", 30_000)
	p := startEdge(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasSuffix(r.URL.Path, ".m3u8"):
			_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:60\n#EXTINF:1,\nshort.ts\n#EXTINF:1,\nlong.ts\n")
		case strings.HasSuffix(r.URL.Path, "long.ts"):
			w.Header().Set("Content-Type", "video/MP2T")
			w.Header().Set("Etag", `"x"`)
			_, _ = io.WriteString(w, long)
		default:
			w.Header().Set("Content-Type", "video/MP2T")
			_, _ = io.WriteString(w, "short")
		}
	}))
	_, playlist := p.Do(t, http.MethodGet, "/live/s.m3u8")
	lines := strings.Split(strings.TrimSpace(playlist), "\n")
	for _, path := range []string{"/live/s.m3u8", "/live/" + lines[3], "/live/" + lines[5]} {
		_, _ = p.Do(t, http.MethodGet, path)
		get := "GET " + path + " HTTP/1.1\r\nHost: " + strings.TrimPrefix(p.URL, "http://") + "\r\n"
		// The headers differ, and two requests are pipelined.
		requests := []string{get + "X-Y: z\r\n\r\n", get + "\r\n", get + "Accept: */*\r\n\r\n", get + "\r\n" + get + "Range: bytes=1-2\r\n\r\n", "", get + "\r\n"}
		conn, in := p.Raw(t, "")
		var want *http.Response
		var wantBody string
		for i, request := range requests {
			if _, err := io.WriteString(conn, request); err != nil {
				t.Fatal(err)
			}
			response, err := http.ReadResponse(in, nil) //nolint:bodyclose // the connection is closed
			if err != nil {
				t.Fatalf("%s: answer %d: %v", path, i, err)
			}
			body, err := io.ReadAll(response.Body)
			if err != nil {
				t.Fatalf("%s: answer %d: %v", path, i, err)
			}
			response.Header.Del("Date")
			response.Header.Del("Age")
			switch {
			case i == 0:
				want = response
				wantBody = string(body)
			case response.StatusCode == http.StatusPartialContent:
				if string(body) != wantBody[1:3] {
					t.Errorf("%s: range = %q", path, body)
				}
			case string(body) != wantBody || !reflect.DeepEqual(response.Header, want.Header):
				t.Errorf("%s: answer %d has %d bytes and\n%v; want %d and\n%v", path, i, len(body), response.Header, len(wantBody), want.Header)
			}
		}
	}
}

func TestOtherPagesAndManifestsAreCachedAsTheyAre(t *testing.T) {
	t.Parallel()
	const manifest = "<?xml version=\"1.0\"?>\n<MPD>\n<BaseURL>s/</BaseURL>\n</MPD>\n"
	p := startEdge(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		w.Header()["Content-Type"] = nil
		if strings.HasSuffix(r.URL.Path, ".m4s") {
			_, _ = io.WriteString(w, "media")
			return
		}
		_, _ = io.WriteString(w, manifest)
	}))
	for _, path := range []string{"/live/s.mpd", "/live/s.m3u8"} {
		if response, body := p.Do(t, http.MethodGet, path); response.StatusCode != http.StatusOK || body != manifest {
			t.Errorf("%s: %d, %q; want the origin's", path, response.StatusCode, body)
		}
	}
	for _, want := range []string{"MISS", "HIT"} {
		if response, body := p.Do(t, http.MethodGet, "/live/s-1.m4s"); body != "media" || response.Header.Get("X-Cache") != want {
			t.Errorf("its segment: %d, %q, %v; want a %s", response.StatusCode, body, response.Header, want)
		}
	}
}
