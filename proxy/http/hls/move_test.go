package hls_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/httpstream"
	"srsx/test/origintest"
	"srsx/test/playtest"
	"srsx/test/waittest"
)

// segmenter is an origin that lists a number of segments. Each holds the origin's name.
type segmenter struct {
	*origintest.Origin

	segments, playlists atomic.Int64
}

func startSegmenter(t *testing.T, name string, segments int64) *segmenter {
	t.Helper()
	s := new(segmenter)
	s.segments.Store(segments)
	s.Origin = origintest.Start(t, origintest.Config{Script: playtest.Answer(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, ".m3u8") {
			_, _ = io.WriteString(w, name)
			return
		}
		_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:4\n")
		for n := range s.segments.Load() {
			_, _ = fmt.Fprintf(w, "#EXTINF:60,\ns-%d.ts\n", n)
		}
		s.playlists.Add(1)
	})})
	return s
}

// hlsMove is a viewer of a stream that is published at one origin, with another to go to.
type hlsMove struct {
	*playtest.Peer

	old, next *segmenter
	publisher proxy.Session
	stream    lb.Stream
	segment   string // the path of the old origin's last one
}

// atProxyAndEdge runs a test, which must end no session.
func atProxyAndEdge(t *testing.T, test func(*testing.T, hlsMove)) {
	t.Helper()
	for name, cache := range map[string]int64{"proxy": 0, "edge": 16 << 20} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := hlsMove{old: startSegmenter(t, "old", 3), next: startSegmenter(t, "next", 1), stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"}}
			m.Peer = playtest.StartWith(t, playtest.Setup{Origins: []*origintest.Origin{m.old.Origin}, Change: func(c *httpstream.Config) {
				c.Cache = cache
				c.HoldTime = time.Hour
				c.OriginTimeout = time.Hour
			}})
			var err error
			m.publisher, err = m.Router.Open(t.Context(), proxy.Request{Stream: m.stream, Protocol: lb.RTMP, Kind: "rtmp", Publish: true, Movable: true})
			if err != nil {
				t.Fatal(err)
			}
			defer m.publisher.End(nil)
			m.Register(t, m.next.Origin)
			_, playlist := m.Do(t, http.MethodGet, "/live/s.m3u8")
			m.segment = "/live/" + playtest.LastLine(playlist)
			test(t, m)
			if ended := m.Log.Lines("session ended"); len(ended) > 0 {
				t.Errorf("log = %q; want the same sessions throughout", ended)
			}
		})
	}
}

func (m hlsMove) awaitDiscontinuity(t *testing.T) (before, after string) {
	t.Helper()
	waittest.Eventually(t, "the next origin's segment", func() (found bool) {
		response, playlist := m.Do(t, http.MethodGet, "/live/s.m3u8")
		if response.StatusCode != http.StatusOK {
			t.Fatalf("playlist: status %d", response.StatusCode)
		}
		before, after, found = strings.Cut(playlist, "#EXT-X-DISCONTINUITY\n")
		return found
	})
	return before, after
}

func TestHLSViewerOutlivesItsOrigin(t *testing.T) {
	t.Parallel()
	atProxyAndEdge(t, func(t *testing.T, m hlsMove) {
		t.Helper()
		m.old.Kill()
		m.Do(t, http.MethodGet, m.segment)
		if err := m.publisher.Recover(t.Context(), m.publisher.Origin(), io.EOF); err != nil {
			t.Fatal(err)
		}
		if head, _ := m.awaitDiscontinuity(t); !strings.Contains(head, "MEDIA-SEQUENCE:3\n") {
			t.Errorf("playlist starts with %q", head)
		}
		if response, body := m.Do(t, http.MethodGet, m.segment); response.StatusCode != http.StatusNotFound {
			t.Errorf("lost segment: %d, %q; want 404, and not the next origin's file of that name", response.StatusCode, body)
		}
	})
}

func TestHLSMoveKeepsTheOldOriginsLastSegment(t *testing.T) {
	t.Parallel()
	atProxyAndEdge(t, func(t *testing.T, m hlsMove) {
		t.Helper()
		next := playtest.Static(m.next.Origin)
		asked := m.old.playlists.Load()
		moved := make(chan error, 1)
		go func() { moved <- m.Balancer.Move(t.Context(), m.stream, next.ID) }()
		waittest.Eventually(t, "the next origin joins", func() bool { return m.publisher.Targets().Role(next.ID) == proxy.Joining })
		m.publisher.Joined(next, nil)
		if err := <-moved; err != nil {
			t.Fatal(err)
		}
		waittest.Eventually(t, "the handoff starts", func() bool { return m.old.playlists.Load() > asked })
		m.old.segments.Add(1)
		before, after := m.awaitDiscontinuity(t)
		m.old.Kill()
		if !strings.HasPrefix(playtest.LastLine(before), "s-3.ts?") {
			t.Errorf("the old origin's part is %q; want its last segment", before)
		}
		for uri, want := range map[string]string{playtest.LastLine(before): "old", playtest.LastLine(after): "next"} {
			if _, body := m.Do(t, http.MethodGet, "/live/"+uri); body != want {
				t.Errorf("%s = %q; want %q", uri, body, want)
			}
		}
	})
}

func TestHLSRequestStopsWaitingForAnOriginThatIsDown(t *testing.T) {
	t.Parallel()
	atProxyAndEdge(t, func(t *testing.T, m hlsMove) {
		t.Helper()
		m.old.Hang()
		m.Balancer.Suspect(playtest.Static(m.old.Origin).ID, proxy.ErrOriginLost)
		m.Do(t, http.MethodGet, m.segment) // the origin timeout is an hour
		m.awaitDiscontinuity(t)
	})
}
