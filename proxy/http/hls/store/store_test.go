package store_test

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/http/httpstream"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

// watched is a published stream whose playlist a viewer has loaded. Its last segment has arrived.
type watched struct {
	*httpporttest.Peer

	links []string
	asked atomic.Int64 // for the last segment
}

// watch starts a peer with a cache of some bytes. segment answers the requests for segments.
func watch(t *testing.T, cacheSize int64, segment http.HandlerFunc, header ...string) *watched {
	t.Helper()

	s := &watched{}
	origin := origintest.Start(t, origintest.Config{Script: httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/live/s.m3u8":
			httpporttest.Playlist(httpporttest.Listing("s-1.ts", "#EXTINF:2,", "s-0.ts"))(w, r)
		case "/live/s-1.ts":
			s.asked.Add(1)
			segment(w, r)
		default:
			segment(w, r)
		}
	})})
	s.Peer = httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origin}, Place: time.Second, Change: func(c *httpstream.Config) {
		c.Cache = cacheSize
		c.HoldTime = time.Hour
	}})

	publish(t, s.Peer)

	_, text := s.Do(t, http.MethodGet, "/live/s.m3u8", header...)
	s.links = httpporttest.URIs(text)
	waittest.Eventually(t, "the peer asks for the segment", func() bool { return s.asked.Load() > 0 })

	if got := s.get(t, header...); got != "media" {
		t.Fatalf("the first viewer got %q", got)
	}

	return s
}

func publish(t *testing.T, p *httpporttest.Peer) {
	t.Helper()

	stream := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"}
	publisher, err := p.Router.Open(t.Context(), proxy.Request{Stream: stream, Protocol: lb.RTMP, Kind: "rtmp", Publish: true, Movable: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { publisher.End(nil) })
}

// get returns the body of the response for the last segment.
func (s *watched) get(t *testing.T, header ...string) string {
	t.Helper()
	_, body := s.Do(t, http.MethodGet, "/live/"+s.links[1], header...)

	return body
}

func TestOriginSeesEachRequestOnce(t *testing.T) {
	t.Parallel()
	s := watch(t, 0, httpporttest.Playlist("media"))

	s.get(t)
	s.get(t, "User-Agent", "another")

	if got := s.asked.Load(); got != 3 {
		t.Errorf("the origin got %d requests; want the 3 of the viewers", got)
	}
}

func TestSegmentOutlivesTheOnlyOrigin(t *testing.T) {
	t.Parallel()
	s := watch(t, 0, httpporttest.Playlist("media"))

	s.Origin.Kill()

	for range 2 {
		if got := s.get(t, "Range", "bytes=1-2"); got != "ed" {
			t.Errorf("a range of the segment = %q", got)
		}
	}
}

// The segment is longer than the buffers of a socket, so it is sent in several steps.
func TestLongSegmentIsKeptWhole(t *testing.T) {
	t.Parallel()

	var text strings.Builder
	for n := range 1 << 20 {
		fmt.Fprintln(&text, n)
	}

	want := text.String()
	s := watch(t, 0, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/live/s-1.ts" {
			httpporttest.Playlist("media")(w, r)
			return
		}

		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(want))
	})

	for _, when := range []string{"with", "without"} {
		_, got := s.Do(t, http.MethodGet, "/live/"+s.links[0])
		if got != want {
			t.Errorf("%s its origin, the segment has %d bytes; want the origin's %d", when, len(got), len(want))
		}

		s.Origin.Kill()
	}

	_, got := s.Do(t, http.MethodGet, "/live/"+s.links[0], "Range", "bytes=100000-199999")
	if got != want[100000:200000] {
		t.Errorf("a range has %d bytes; want the origin's 100000", len(got))
	}
}

func TestOriginStillRefusesViewers(t *testing.T) {
	t.Parallel()

	for _, status := range []int{http.StatusForbidden, http.StatusNotFound} {
		var isDeleted atomic.Bool
		s := watch(t, 0, func(w http.ResponseWriter, r *http.Request) {
			if r.Referer() != "" || isDeleted.Load() {
				w.WriteHeader(status)
				return
			}

			_, _ = io.WriteString(w, "media")
		})

		s.Read(t, "/live/s.m3u8")
		for _, uri := range s.links {
			if reply, _ := s.Do(t, http.MethodGet, "/live/"+uri, "Referer", "http://other.test/"); reply.StatusCode != status {
				t.Errorf("a refused viewer got %d; want %d", reply.StatusCode, status)
			}
		}

		isDeleted.Store(true)
		if got := s.get(t); (got == "media") != (status == http.StatusNotFound) {
			t.Errorf("after %d for all viewers, the segment is %q", status, got)
		}
	}
}

func TestPrivateMediaIsNotKept(t *testing.T) {
	t.Parallel()

	needs := func(field string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get(field) != "" {
				_, _ = io.WriteString(w, "media")
				return
			}

			w.WriteHeader(http.StatusForbidden)
		}
	}

	for name, segment := range map[string]http.HandlerFunc{
		"cookie": needs("Cookie"), "login": needs("Authorization"), "token": needs("X-Token"),
		"private": httpporttest.Playlist("media", "Cache-Control", "private"), "varies": httpporttest.Playlist("media", "Vary", "User-Agent"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := watch(t, 0, segment, "Cookie", "a=b", "Authorization", "Bearer c", "X-Token", "d")

			s.Origin.Kill()

			if s.get(t) == "media" {
				t.Error("another viewer got the segment")
			}
		})
	}
}

func TestEdgeFetchesAListedSegmentOnce(t *testing.T) {
	t.Parallel()
	s := watch(t, 1<<20, httpporttest.Playlist("media"))

	s.get(t, "User-Agent", "another")

	if got := s.asked.Load(); got != 1 {
		t.Errorf("the origin got %d requests", got)
	}
}

func TestSegmentsExpire(t *testing.T) {
	t.Parallel()
	s := watch(t, 1<<20, httpporttest.Playlist("media"))

	s.Server.HLS.Sweep(time.Now().Add(2 * store.TTL))
	s.get(t)

	if got := s.asked.Load(); got != 2 {
		t.Errorf("the origin got %d requests; want another one after the segment was freed", got)
	}
}

// It counts goroutines, so it is no parallel test.
func TestWaitingDownloadsStayWithinTheLimit(t *testing.T) {
	const viewers, segments = 100, 30

	origin := origintest.Start(t, origintest.Config{Script: httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		if path.Ext(r.URL.Path) == ".ts" {
			<-r.Context().Done()
			return
		}

		_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:2\n")
		for i := range segments {
			_, _ = fmt.Fprintf(w, "#EXTINF:2,\ns-%d.ts?%s\n", i, r.URL.RawQuery)
		}
	})})
	p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origin}})
	publish(t, p)

	before := runtime.NumGoroutine()
	for i := range viewers {
		p.Read(t, fmt.Sprint("/live/s.m3u8?token=", i))
	}

	if more := runtime.NumGoroutine() - before; more > viewers*segments/2 {
		t.Errorf("%d more goroutines", more)
	}
}
