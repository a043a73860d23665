package fetch_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/httpstream"
	"srsx/test/kit/clips"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// segmenter is an origin that lists a number of segments. Each has four pictures, a second apart, and
// every other picture of the stream is a key frame.
type segmenter struct {
	*origintest.Origin

	start        int          // the first picture
	shift        atomic.Int64 // is added to start
	segments     atomic.Int64
	status       atomic.Int64 // of the playlist, in place of 200
	playlists    atomic.Int64 // requests so far
	servedFirst  atomic.Bool
	servedSecond atomic.Bool
	servedFourth atomic.Bool
	holds        atomic.Bool  // it answers no request for the playlist
	held         atomic.Int64 // how many such requests wait
	stuck        sync.Map     // numbers of the segments whose download never ends
}

func startSegmenter(t *testing.T, start int, segments int64) *segmenter {
	t.Helper()
	s := &segmenter{start: start}
	s.segments.Store(segments)
	s.Origin = origintest.Start(t, origintest.Config{Script: httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		var number int
		if _, err := fmt.Sscanf(r.URL.Path, "/live/s-%d.ts", &number); err == nil {
			if _, isStuck := s.stuck.Load(number); isStuck {
				<-r.Context().Done()
				return
			}

			s.writeSegment(t, w, number)
			return
		}
		if s.holds.Load() {
			s.held.Add(1)
			<-r.Context().Done()
			s.held.Add(-1)

			return
		}

		count := s.segments.Load()
		s.playlists.Add(1)
		if status := s.status.Load(); status != 0 {
			w.WriteHeader(int(status))
			return
		}
		_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:4\n")
		for n := range count {
			_, _ = fmt.Fprintf(w, "#EXTINF:4,\ns-%d.ts\n", n)
		}
	})})
	return s
}

// writeSegment announces no length, as MediaMTX does.
func (s *segmenter) writeSegment(t *testing.T, w http.ResponseWriter, number int) {
	t.Helper()
	var segment bytes.Buffer
	ts, err := clips.NewTSWriter(&segment, clips.Plain())
	for i := 0; i < 4 && err == nil; i++ {
		n := s.start + int(s.shift.Load()) + 4*number + i
		at := time.Duration(n) * time.Second
		unit := fmt.Appendf([]byte{5 - 4*byte(n%2)}, "%40s", fmt.Sprint("<", n, ">"))
		err = ts.Write(clips.Frame{Track: clips.Picture, PTS: at, DTS: at, Units: [][]byte{unit}})
	}
	if err != nil {
		t.Error(err)
	}
	_ = http.NewResponseController(w).Flush()
	_, _ = segment.WriteTo(w)
	if number == 0 {
		s.servedFirst.Store(true)
	}
	if number == 1 {
		s.servedSecond.Store(true)
	}
	if number == 3 {
		s.servedFourth.Store(true)
	}
}

var pictureNumber = regexp.MustCompile(`<\d+>`)

// pictures returns those of a playlist's last segment.
func pictures(t *testing.T, p *httpporttest.Peer, playlist string) string {
	t.Helper()
	return strings.Join(pictureNumber.FindAllString(p.Read(t, "/live/"+httpporttest.LastLine(playlist)), -1), "")
}

// hlsMove is a viewer of a stream that is published at one origin, with another to go to.
type hlsMove struct {
	*httpporttest.Peer

	viewers   *httpporttest.Peer // where they ask
	key       string             // file of the hint key
	old, next *segmenter
	publisher proxy.Session
	stream    lb.Stream
	segment   string // the path of the old origin's last one
}

// startHLSMove starts a peer with a cache of some bytes. The next origin will start within the old
// one's fourth segment, before a key frame.
func startHLSMove(t *testing.T, cache int64) hlsMove {
	t.Helper()
	m := hlsMove{
		old: startSegmenter(t, 0, 3), next: startSegmenter(t, 13, 0), key: filepath.Join(t.TempDir(), "key"),
		stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"},
	}
	m.Peer = httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{m.old.Origin}, Key: m.key, Change: func(c *httpstream.Config) {
		c.Cache = cache
		c.HoldTime = time.Hour
		c.OriginTimeout = time.Hour
	}})
	m.viewers = m.Peer
	var err error
	m.publisher, err = m.Router.Open(t.Context(), proxy.Request{Stream: m.stream, Protocol: lb.RTMP, Kind: "rtmp", Publish: true, Movable: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.publisher.End(nil) })
	m.Register(t, m.next.Origin)
	m.segment = "/live/" + httpporttest.LastLine(m.Read(t, "/live/s.m3u8"))
	return m
}

// atProxyAndEdge runs a test, which must end no session.
func atProxyAndEdge(t *testing.T, test func(*testing.T, hlsMove)) {
	t.Helper()
	for name, cache := range map[string]int64{"proxy": 0, "edge": 16 << 20} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startHLSMove(t, cache)
			test(t, m)
			if ended := m.Log.Lines("session ended"); len(ended) > 0 {
				t.Errorf("log = %q; want the same sessions throughout", ended)
			}
		})
	}
}

// move makes an origin the primary. The other one is then leaving.
func (m hlsMove) move(t *testing.T, to *segmenter) {
	t.Helper()
	next := httpporttest.Static(to.Origin)
	moved := make(chan error, 1)
	go func() { moved <- m.Balancer.Move(t.Context(), m.stream, next.ID) }()
	waittest.Eventually(t, "the next origin joins", func() bool { return m.publisher.Targets().Role(next.ID) == proxy.Joining })
	m.publisher.Joined(next, nil)
	if err := <-moved; err != nil {
		t.Fatal(err)
	}
}

// overlap lets both origins finish a segment, once the handoff reads them. It returns the playlist
// before and after the discontinuity.
func (m hlsMove) overlap(t *testing.T) (before, after string) {
	t.Helper()
	asked := m.next.playlists.Load()
	waittest.Eventually(t, "the handoff polls", func() bool { return m.next.playlists.Load() > asked })
	m.old.segments.Add(1)
	waittest.Eventually(t, "it has the old origin's segment", m.old.servedFourth.Load)
	m.next.segments.Add(1)
	return m.awaitDiscontinuity(t)
}

// requireSeam checks the segments on both sides of the discontinuity, and their durations.
func requireSeam(t *testing.T, p *httpporttest.Peer, before, after string) {
	t.Helper()
	if got := pictures(t, p, before) + "|" + pictures(t, p, after); got != "<12><13>|<14><15><16>" {
		t.Errorf("pictures = %s; want each once, and a key frame after the discontinuity", got)
	}
	if !strings.Contains(before, "#EXTINF:2.000,\ns-3.ts?") || !strings.Contains(after, "#EXTINF:3.000,\ns-0.ts?") {
		t.Errorf("playlist = %q, %q; want the durations of the cut segments", before, after)
	}
}

func (m hlsMove) awaitDiscontinuity(t *testing.T) (before, after string) {
	t.Helper()
	waittest.Eventually(t, "the next origin's segment", func() (found bool) {
		before, after, found = strings.Cut(m.viewers.Read(t, "/live/s.m3u8"), "#EXT-X-DISCONTINUITY\n")
		return found
	})
	return before, after
}

func TestHLSViewerOutlivesItsOrigin(t *testing.T) {
	t.Parallel()
	atProxyAndEdge(t, func(t *testing.T, m hlsMove) {
		t.Helper()
		listed := httpporttest.URIs(m.Read(t, "/live/s.m3u8"))
		waittest.Eventually(t, "the peer has the newer segments, and asks for the oldest", m.old.servedFirst.Load)

		m.next.segments.Add(1)
		m.old.Kill()
		m.Read(t, m.segment)
		if err := m.publisher.Recover(t.Context(), m.publisher.Origin(), io.EOF); err != nil {
			t.Fatal(err)
		}
		if head, _ := m.awaitDiscontinuity(t); !slices.Equal(httpporttest.URIs(head), listed[1:]) {
			t.Errorf("playlist starts with %q; want %q", head, listed[1:])
		}
		if !strings.Contains(m.Read(t, "/live/"+listed[1]), "<7>") {
			t.Error("a listed segment has the next origin's media")
		}
	})
}

func TestSegmentOfAHandoffOutlivesItsName(t *testing.T) {
	t.Parallel()
	m := startHLSMove(t, 0)
	m.next.shift.Store(1) // it starts with a key frame, so the handoff cuts nothing there
	m.move(t, m.next)
	_, after := m.overlap(t)
	first := pictures(t, m.Peer, after)

	m.next.segments.Store(2)
	m.Read(t, "/live/s.m3u8")
	m.next.shift.Store(101) // the next encoder
	m.next.segments.Store(1)
	m.Read(t, "/live/s.m3u8")

	if got := pictures(t, m.Peer, after); got != first {
		t.Errorf("the link now has the pictures %s; want %s", got, first)
	}
}

func TestHLSMoveGivesEachPictureOnce(t *testing.T) {
	t.Parallel()
	atProxyAndEdge(t, func(t *testing.T, m hlsMove) {
		t.Helper()
		m.move(t, m.next)
		before, after := m.overlap(t)
		m.old.Kill()
		requireSeam(t, m.Peer, before, after)

		if !strings.Contains(m.Read(t, m.segment), "<11>") {
			t.Error("the last segment before the move was not saved")
		}
	})
}

// With long segments, seconds pass between two reloads of a playlist.
func TestSecondMoveBeforeTheNextReloadLosesNothing(t *testing.T) {
	t.Parallel()
	m := startHLSMove(t, 0)
	third := startSegmenter(t, 17, 0)
	m.Register(t, third.Origin)

	m.move(t, m.next)
	waittest.Eventually(t, "the handoff polls", func() bool { return m.next.playlists.Load() > 0 })
	m.old.segments.Add(1)
	waittest.Eventually(t, "it has the old origin's segment", m.old.servedFourth.Load)

	// A viewer's request would begin the next run, so a dropped poll must show the end of the handoff.
	m.old.holds.Store(true)
	waittest.Eventually(t, "a poll waits", func() bool { return m.old.held.Load() > 0 })
	m.next.segments.Add(1)
	waittest.Eventually(t, "the handoff ends", func() bool { return m.old.held.Load() == 0 })

	m.move(t, third)
	waittest.Eventually(t, "the second handoff polls", func() bool { return third.playlists.Load() > 0 })
	m.next.segments.Add(1)
	waittest.Eventually(t, "it has the second origin's segment", m.next.servedSecond.Load)
	third.segments.Add(1)

	var got string
	waittest.Eventually(t, "the third origin's segment", func() bool {
		var all strings.Builder
		for _, uri := range httpporttest.URIs(m.Read(t, "/live/s.m3u8")) {
			all.WriteString(pictures(t, m.Peer, uri))
		}
		got = all.String()

		return strings.HasSuffix(got, "<20>")
	})
	if !strings.HasSuffix(got, "<12><13><14><15><16><17><18><19><20>") {
		t.Errorf("pictures = %s; want each once", got)
	}
}

func TestMoveRepeatsNothingIfTheOldOriginHasJustFailed(t *testing.T) {
	t.Parallel()
	atProxyAndEdge(t, func(t *testing.T, m hlsMove) {
		t.Helper()
		m.next.shift.Store(-2) // it has the last picture of the old origin too
		m.Read(t, m.segment)
		waittest.Eventually(t, "the peer has the newer segments, and asks for the oldest", m.old.servedFirst.Load)

		m.old.Kill()
		m.move(t, m.next)
		waittest.Eventually(t, "the handoff polls", func() bool { return m.next.playlists.Load() > 0 })
		time.Sleep(3 * time.Second) // the rest of its segment; with no key frame in common, only the time tells the seam
		m.next.segments.Add(1)

		before, after := m.awaitDiscontinuity(t)
		if got := pictures(t, m.Peer, before) + "|" + pictures(t, m.Peer, after); got != "<8><9><10><11>|<12><13><14>" {
			t.Errorf("pictures = %s; want each once", got)
		}
	})
}

// On a long link, each download takes seconds.
func TestMoveDoesNotWaitForSegmentsAfterTheSeam(t *testing.T) {
	t.Parallel()
	m := startHLSMove(t, 0)
	m.old.stuck.Store(4, true)
	m.move(t, m.next)
	waittest.Eventually(t, "the handoff polls", func() bool { return m.next.playlists.Load() > 0 })

	m.old.segments.Add(2)
	waittest.Eventually(t, "it has the old origin's segment", m.old.servedFourth.Load)
	m.next.segments.Add(1)

	before, after := m.awaitDiscontinuity(t)
	requireSeam(t, m.Peer, before, after)
}

func TestMoveListsFinishedSegmentsBeforeItHasSavedThem(t *testing.T) {
	t.Parallel()
	m := startHLSMove(t, 0)
	m.old.stuck.Store(3, true)
	m.old.segments.Add(1)

	m.move(t, m.next)
	waittest.Eventually(t, "the handoff polls", func() bool { return m.next.playlists.Load() > 0 })

	if playlist := m.Read(t, "/live/s.m3u8"); !strings.Contains(playlist, "s-3.ts") {
		t.Errorf("playlist = %q; want the segment that was finished before the move", playlist)
	}
}

func TestEdgeGetsTheCutSegmentsOfItsUpstream(t *testing.T) {
	t.Parallel()
	m := startHLSMove(t, 0)
	m.viewers = httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{m.old.Origin}, Upstream: m.Peer, Change: func(c *httpstream.Config) {
		c.NodeID = "edge"
		c.Cache = 16 << 20
	}})
	m.move(t, m.next)
	before, after := m.overlap(t)
	requireSeam(t, m.viewers, before, after)
}

// After a hot restart, no session has seen the move begin.
func TestNewSessionCatchesUpWithAMove(t *testing.T) {
	t.Parallel()
	m := startHLSMove(t, 0)
	m.Server.HLS.Sweep(time.Now().Add(2 * time.Hour))
	m.move(t, m.next)
	m.Read(t, "/live/s.m3u8")
	before, after := m.overlap(t)
	requireSeam(t, m.Peer, before, after)
}

func TestSuccessorHasTheLastPlaylistAndTheCutSegments(t *testing.T) {
	t.Parallel()
	m := startHLSMove(t, 0)
	m.move(t, m.next)
	m.overlap(t)
	m.old.Kill()
	m.next.Kill()
	successor := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{startSegmenter(t, 0, 0).Origin}, Key: m.key, Change: func(c *httpstream.Config) {
		c.HoldTime = time.Hour
	}})
	successor.Server.HLS.Load(m.Server.HLS.Save())
	before, after, _ := strings.Cut(successor.Read(t, "/live/s.m3u8"), "#EXT-X-DISCONTINUITY\n")
	requireSeam(t, successor, before, after)
}

func TestPlaylistGoesOnWhenAMoveIsUndone(t *testing.T) {
	t.Parallel()
	m := startHLSMove(t, 0)
	m.move(t, m.next)
	waittest.Eventually(t, "the handoff polls", func() bool { return m.next.playlists.Load() > 0 })
	m.move(t, m.old)
	m.old.segments.Add(1)
	waittest.Eventually(t, "the old origin's next segment", func() bool { return strings.Contains(m.Read(t, "/live/s.m3u8"), "s-3.ts") })
	if got := pictures(t, m.Peer, m.Read(t, "/live/s.m3u8")); got != "<12><13><14><15>" {
		t.Errorf("pictures = %s; want the whole segment", got)
	}
}

// MediaMTX has no playlist between two publishers.
func TestPlaylistIsHeldWhileTheStreamIsPublished(t *testing.T) {
	t.Parallel()
	m := startHLSMove(t, 0)
	for _, status := range []int64{http.StatusInternalServerError, http.StatusNotFound} {
		m.old.status.Store(status)
		if got := "/live/" + httpporttest.LastLine(m.Read(t, "/live/s.m3u8")); got != m.segment {
			t.Errorf("after %d, the playlist ends with %s; want %s", status, got, m.segment)
		}
	}
	m.publisher.End(nil)
	waittest.Eventually(t, "the playlist ends with the stream", func() bool {
		response, _ := m.Do(t, http.MethodGet, "/live/s.m3u8")
		return response.StatusCode == http.StatusNotFound
	})
}

// MediaMTX holds a request until its first segment is complete.
func TestViewerDoesNotWaitForTheNextOriginsFirstPlaylist(t *testing.T) {
	t.Parallel()
	atProxyAndEdge(t, func(t *testing.T, m hlsMove) {
		t.Helper()
		m.next.Behave(httpporttest.Answer(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
		m.old.Kill()
		if err := m.publisher.Recover(t.Context(), m.publisher.Origin(), io.EOF); err != nil {
			t.Fatal(err)
		}
		waittest.Eventually(t, "a viewer's request has reached the next origin", func() bool {
			m.Read(t, "/live/s.m3u8") // the origin timeout is an hour
			return len(m.next.Seen("http")) > 0
		})
	})
}

func TestHLSRequestStopsWaitingForAnOriginThatIsDown(t *testing.T) {
	t.Parallel()
	atProxyAndEdge(t, func(t *testing.T, m hlsMove) {
		t.Helper()
		m.next.segments.Add(1)
		m.old.Hang()
		m.Balancer.Suspect(httpporttest.Static(m.old.Origin).ID, proxy.ErrOriginLost)
		m.Do(t, http.MethodGet, m.segment) // the origin timeout is an hour
		m.awaitDiscontinuity(t)
	})
}

func TestLinksOfAnEdgeSurviveAHotRestart(t *testing.T) {
	t.Parallel()
	m := startHLSMove(t, 16<<20)
	successor := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{m.old.Origin}, Key: m.key, Change: httpporttest.Caching})

	successor.Server.HLS.Load(m.Server.HLS.Save())

	if got := "/live/" + httpporttest.LastLine(successor.Read(t, "/live/s.m3u8")); got != m.segment {
		t.Errorf("link = %s; want %s", got, m.segment)
	}
}

// Both origins have made the rendition for a while, when it ends at the old one.
func TestRenditionRepeatsNothing(t *testing.T) {
	t.Parallel()
	m := hlsMove{old: startSegmenter(t, 0, 3), next: startSegmenter(t, 8, 1), stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"}}
	m.viewers = httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{m.old.Origin, m.next.Origin}, Change: func(c *httpstream.Config) {
		c.HoldTime = time.Hour
	}})
	balancer := m.viewers.Balancer
	old := httpporttest.Static(m.old.Origin).ID

	err := balancer.Adopt(t.Context(), old, m.stream)
	if err != nil {
		t.Fatal(err)
	}

	m.viewers.Read(t, "/live/s.m3u8")

	err = errors.Join(balancer.Disown(t.Context(), old, m.stream), balancer.Adopt(t.Context(), httpporttest.Static(m.next.Origin).ID, m.stream))
	if err != nil {
		t.Fatal(err)
	}

	m.viewers.Read(t, "/live/s.m3u8")
	waittest.Eventually(t, "the handoff polls", func() bool { return m.next.playlists.Load() > 1 })
	waittest.Eventually(t, "the next origin has written beyond the old one's end", func() bool {
		m.next.segments.Add(1)
		return strings.Contains(m.viewers.Read(t, "/live/s.m3u8"), "srsxrun=")
	})

	if after := m.viewers.Read(t, "/live/s.m3u8"); regexp.MustCompile(`s-0\.ts.*srsxrun=`).MatchString(after) {
		t.Errorf("the playlist goes on with %q, whose first segment the viewer has had", after)
	}
}
