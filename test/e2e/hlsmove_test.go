//go:build full

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"srsx/proxy/media/m3u8"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// ffmpeg and hls.js watch at a proxy and at an edge while the stream is moved, and while the
// origin that it was moved to dies.
func TestHLSPlayersOutliveAMoveAndADeath(t *testing.T) {
	t.Parallel()
	heavy(t)
	eachMuxer(t, startNginx, srsHLS, func(t *testing.T, s *show) {
		t.Helper()
		d := decoders{}
		for _, p := range s.outlets {
			d.addFFmpeg(t, "http://"+p.HTTP+"/nginx/cam.m3u8")
			d.addBrowser(t, p, "nginx/cam", "hls")
		}
		d.outlive(t, s.peer, 12, s.origins["origin-2"].kill) // a playlist has ten seconds
	})
}

// A load balancer may send the next request to a peer that has never seen the stream.
func TestEachPeerContinuesTheSequenceOfAMovedStream(t *testing.T) {
	t.Parallel()
	requireSequenceContinues(t, startFleet(t, 3))
}

// Another peer has seen one more segment when the origin dies.
func TestPeerListsNoSegmentThatItCannotServe(t *testing.T) {
	t.Parallel()

	f := startFleet(t, 3)
	origins := register(t, f, "a", "b")

	var count atomic.Int64
	for _, o := range origins {
		o.Behave(origintest.Script{HTTP: func(w http.ResponseWriter, r *http.Request) bool {
			if !strings.HasPrefix(r.URL.Path, "/live/cam") {
				return false
			}

			// The segments have that text too.
			_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:10\n")
			for n := range count.Load() {
				_, _ = fmt.Fprintf(w, "#EXTINF:10,\ncam-%d.ts\n", n)
			}

			return true
		}})
	}

	// play loads all that a peer offers, and returns the playlist.
	play := func(p *peertest.Peer) m3u8.Media {
		media := m3u8.Parse(string(get(t, "http://"+p.HTTP+"/live/cam.m3u8")))
		for _, segment := range media.Segments {
			if !strings.Contains(segment.Tags, "#EXT-X-GAP") {
				get(t, "http://"+p.HTTP+"/live/"+segment.URI)
			}
		}

		return media
	}

	publishPattern(t, f.peers[2].RTMP, "cam")
	for i, p := range f.peers[:2] {
		waittest.Eventually(t, "the peer knows the stream", func() bool { return p.Placements(t)["live/cam"].Publishing })
		count.Store(int64(3 + i))
		play(p)
	}

	origins[strings.Index("ab", f.peers[0].Placements(t)["live/cam"].Origin)].Kill()
	count.Store(1)

	var last m3u8.Media
	waittest.Within(t, 30*time.Second, "the next origin's segment is listed", func() bool {
		last = play(f.peers[0])
		return last.Next.Segment == 5
	})

	if len(last.Segments) < 3 {
		t.Errorf("the playlist has lost the kept segments: %+v", last.Segments)
	}
}

func requireSequenceContinues(t *testing.T, f *fleet) {
	t.Helper()
	for _, o := range register(t, f, "a", "b") {
		o.Behave(origintest.Script{HTTP: func(w http.ResponseWriter, _ *http.Request) bool {
			_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:10\n#EXT-X-MEDIA-SEQUENCE:40\n#EXTINF:10,\ncam-40.ts\n")
			return true
		}})
	}
	get(t, "http://"+f.peers[0].HTTP+"/live/cam.m3u8")
	next := map[string]string{"a": "b", "b": "a"}[f.peers[0].Placements(t)["live/cam"].Origin]
	if _, stderr, code := f.peers[0].CLI(t, "placement", "move", "live/cam", "-to", next); code != 0 {
		t.Fatal(stderr)
	}
	for _, p := range slices.Backward(f.peers) {
		waittest.Within(t, 30*time.Second, "the move is known", func() bool { return p.Placements(t)["live/cam"].Origin == next })

		text := string(get(t, "http://"+p.HTTP+"/live/cam.m3u8"))
		if m3u8.Parse(text).Next.Segment != 42 { // the new segment is number 41
			t.Errorf("%s answers\n%s", p.Node, text)
		}
	}
}
