package hls_test

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"srsx/proxy/http/httpstream"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// smallCache limits a segment to 1 MB.
func smallCache(c *httpstream.Config) { c.Cache = 4 << 20 }

func startSmall(t *testing.T, script origintest.Script) *httpporttest.Peer {
	t.Helper()
	return httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origintest.Start(t, origintest.Config{Script: script})}, Change: smallCache})
}

func TestSegmentLargerThanTheCachePassesThrough(t *testing.T) {
	t.Parallel()
	content := strings.Repeat("0123456789", 500_000)
	p := startSmall(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".m3u8") {
			_, _ = io.WriteString(w, httpporttest.Media)
			return
		}
		http.ServeContent(w, r, "s.m4s", time.Time{}, strings.NewReader(content))
	}))
	_, playlist := p.Do(t, http.MethodGet, "/live/s.m3u8")
	segment := "/live/" + httpporttest.LastLine(playlist)
	if response, body := p.Do(t, http.MethodGet, segment); body != content || response.Header.Get("X-Cache") != "BYPASS" {
		t.Errorf("%d bytes, %v; want all %d past the cache", len(body), response.Header, len(content))
	}
	if response, body := p.Do(t, http.MethodGet, segment, "Range", "bytes=4000000-4000009"); response.StatusCode != http.StatusPartialContent || body != "0123456789" {
		t.Errorf("range: %d, %q", response.StatusCode, body)
	}
}

// A body without an end is passed on while it fits the cache, and then cut.
func TestSegmentThatNeverEndsIsCut(t *testing.T) {
	t.Parallel()
	ended := make(chan struct{})
	p := startSmall(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".m3u8") {
			_, _ = io.WriteString(w, httpporttest.Media)
			return
		}
		defer close(ended)
		for {
			if _, err := w.Write(make([]byte, 10_000)); err != nil {
				return
			}
		}
	}))
	_, playlist := p.Do(t, http.MethodGet, "/live/s.m3u8")
	_, body, err := p.Try(t, http.MethodGet, "/live/"+httpporttest.LastLine(playlist))
	if err == nil || len(body) < 500_000 || len(body) > 2<<20 {
		t.Errorf("%d bytes, %v; want about a megabyte and a body that is seen to be broken", len(body), err)
	}
	<-ended
}

// A reader gets one complete version, even if a newer one arrives.
func TestPlaylistThatChangesWhileItIsRead(t *testing.T) {
	t.Parallel()
	var versions atomic.Int64
	p := startEdge(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		n := versions.Add(1)
		_, _ = fmt.Fprintf(w, "#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXT-X-MEDIA-SEQUENCE:%d\n", n)
		for range 20_000 {
			_, _ = fmt.Fprintf(w, "#EXTINF:1,\ns-%d.ts\n", n)
		}
	}))
	conn, in := p.Raw(t, "GET /live/s.m3u8 HTTP/1.1\r\nHost: h\r\n\r\n")
	defer conn.Close()
	response, err := http.ReadResponse(in, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	waittest.Eventually(t, "a later version", func() bool {
		_, body := p.Do(t, http.MethodGet, "/live/s.m3u8")
		return !strings.Contains(body, "s-1.ts?")
	})
	_ = conn.SetDeadline(time.Now().Add(waittest.Timeout))
	body, err := io.ReadAll(response.Body)
	if err != nil || strings.Count(string(body), "\ns-1.ts?") != 20_000 {
		t.Errorf("%d bytes, %v; want the whole first version", len(body), err)
	}
}

// During an outage viewers get the last playlist, for a limited time.
func TestLastPlaylistIsServedDuringAnOutage(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	p := startEdge(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			panic(http.ErrAbortHandler)
		}
		_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXTINF:1,\ns-1.ts\n")
	}))
	lost := time.Now() // at the earliest
	_, first := p.Do(t, http.MethodGet, "/live/s.m3u8")
	down.Store(true)
	for time.Since(lost) < 2*time.Second {
		response, body := p.Do(t, http.MethodGet, "/live/s.m3u8")
		if late := time.Since(lost); late < 2*time.Second && (response.StatusCode != http.StatusOK || body != first) {
			t.Fatalf("after %s: %d, %q; want the last version", late, response.StatusCode, body)
		}
		time.Sleep(50 * time.Millisecond) // as players do
	}
	waittest.Eventually(t, "viewers get the error", func() bool {
		response, _ := p.Do(t, http.MethodGet, "/live/s.m3u8")
		return response.StatusCode == http.StatusBadGateway
	})
	down.Store(false)
	waittest.Eventually(t, "it is back", func() bool {
		response, _ := p.Do(t, http.MethodGet, "/live/s.m3u8")
		return response.StatusCode == http.StatusOK
	})
}

func TestPrivateAnswersAreNotShared(t *testing.T) {
	t.Parallel()
	var asked atomic.Int64
	p := startEdge(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".m3u8") {
			_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXT-X-KEY:METHOD=AES-128,URI=\"k.key\"\n#EXTINF:1,\ns-1.ts\n")
			return
		}
		w.Header().Set("Cache-Control", "private, max-age=60")
		_, _ = io.WriteString(w, strconv.FormatInt(asked.Add(1), 10))
	}))
	_, playlist := p.Do(t, http.MethodGet, "/live/s.m3u8")
	_, key, _ := strings.Cut(playlist, `URI="`)
	key, _, _ = strings.Cut(key, `"`)
	seen := make(map[string]bool)
	for range 3 {
		_, body := p.Do(t, http.MethodGet, "/live/"+key)
		seen[body] = true
	}
	if len(seen) != 3 {
		t.Errorf("three viewers share %d answers; want one each", len(seen))
	}
}
