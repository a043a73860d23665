package agent_test

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// hlsOrigin serves live/cam as SRS does: 404 without a segment, and a master playlist for a
// context that it does not know. The body of a segment is the origin's id and the path.
type hlsOrigin struct {
	*origintest.Origin

	next     atomic.Int64 // number of the next segment
	contexts sync.Map
	query    atomic.Value // of the last request for the playlist
}

func hlsOriginAt(t *testing.T, p *agenttest.Peer, id string, length int64) *hlsOrigin {
	t.Helper()
	o := &hlsOrigin{}
	o.Origin = p.StartOrigin(t, origintest.Config{Server: id, Script: origintest.Script{HTTP: func(w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasPrefix(r.URL.Path, "/live/") {
			return false
		}
		next := o.next.Load()
		context := cmp.Or(r.URL.Query().Get("hls_ctx"), rand.Text())
		if next == 0 || strings.Contains(r.URL.RawQuery, "srsx") {
			http.NotFound(w, r)
		} else if r.URL.Path != "/live/cam.m3u8" {
			_, _ = io.WriteString(w, id+r.URL.Path)
		} else if _, known := o.contexts.LoadOrStore(context, true); !known {
			_, _ = fmt.Fprintf(w, "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\n/live/cam.m3u8?hls_ctx=%s\n", context)
		} else {
			o.query.Store(r.URL.RawQuery)
			_, _ = fmt.Fprintf(w, "#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXT-X-MEDIA-SEQUENCE:%d\n", max(0, next-length))
			for n := max(0, next-length); n < next; n++ {
				_, _ = fmt.Fprintf(w, "#EXTINF:1,\ncam-%d.ts?hls_ctx=%s\n", n, context)
			}
		}
		return true
	}}})
	return o
}

// hlsPlayer reloads a media playlist, and fails its test on an error or a falling sequence.
type hlsPlayer struct {
	addr, path string
	sequence   int
	text       string
	segments   []string
}

func playHLS(t *testing.T, addr string) *hlsPlayer {
	t.Helper()
	p := &hlsPlayer{addr: addr, path: "/live/cam.m3u8"}
	if text := requireHTTP(t, http.StatusOK, http.MethodGet, addr+p.path, ""); strings.Contains(text, "STREAM-INF") {
		p.path = strings.Fields(text)[2]
	}
	p.reload(t)
	return p
}

// reload returns the number after the last segment.
func (p *hlsPlayer) reload(t *testing.T) int {
	t.Helper()
	p.text = requireHTTP(t, http.StatusOK, http.MethodGet, p.addr+p.path, "")
	_, number, _ := strings.Cut(p.text, "MEDIA-SEQUENCE:")
	before := p.sequence
	if _, err := fmt.Sscan(number, &p.sequence); err != nil || p.sequence < before {
		t.Fatalf("after sequence %d:\n%.500s", before, p.text)
	}
	p.segments = slices.DeleteFunc(strings.Fields(p.text), func(line string) bool { return line[0] == '#' })
	return p.sequence + len(p.segments)
}

// requireSegment checks the body of a segment, counted from the end of the playlist.
func (p *hlsPlayer) requireSegment(t *testing.T, fromEnd int, want string) {
	t.Helper()
	if got := requireHTTP(t, http.StatusOK, http.MethodGet, p.addr+"/live/"+p.segments[len(p.segments)-fromEnd], ""); got != want {
		t.Errorf("segment %d from the end is %q; want %q", fromEnd, got, want)
	}
}

func TestHLSContinuesOnAnotherOrigin(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"proxy", "both", "edge"} {
		for _, how := range []string{"move", "drain", "death"} {
			t.Run(role+"/"+how, func(t *testing.T) {
				t.Parallel()
				p := agenttest.Start(t, agenttest.Options{Flags: []string{"-role", strings.Replace(role, "edge", "proxy", 1)}})
				front := p
				if role == "edge" {
					front = agenttest.Start(t, agenttest.Options{Flags: []string{"-role", role}, Config: fmt.Sprintf("origins: [{id: up, rtmp: [%q], http: [%q]}]", p.RTMP, p.HTTP)})
				}
				a := hlsOriginAt(t, p, "a", 3)
				a.next.Store(3)
				player := playHLS(t, front.HTTP)
				player.requireSegment(t, 3, "a/live/cam-0.ts")
				b := hlsOriginAt(t, p, "b", 3)
				switch how {
				case "move":
					p.MustRun(t, "placement", "move", "live/cam", "-to", "b")
				case "drain":
					p.MustRun(t, "origin", "drain", "a", "-deadline", "100ms")
				default:
					a.Kill()
				}
				waittest.Eventually(t, "the next origin is asked", func() bool {
					return player.reload(t) == 3 && slices.ContainsFunc(b.Seen("http"), func(s origintest.Seen) bool { return s.Request.URL.Path == "/live/cam.m3u8" })
				})
				if how == "death" {
					requireHTTP(t, http.StatusNotFound, http.MethodGet, front.HTTP+"/live/"+player.segments[2], "")
				}
				newcomer := playHLS(t, front.HTTP)
				b.next.Store(1)
				for _, one := range []*hlsPlayer{player, newcomer} {
					waittest.Eventually(t, "its first segment is listed", func() bool { return one.reload(t) == 4 })
					if !strings.Contains(one.text, "#EXT-X-DISCONTINUITY\n#EXTINF:1,\ncam-0.ts") {
						t.Errorf("no discontinuity where the origins meet:\n%s", one.text)
					}
					one.requireSegment(t, 1, "b/live/cam-0.ts") // not a's cached segment of the same name
				}
				if how != "death" {
					player.requireSegment(t, 2, "a/live/cam-2.ts")
				}
			})
		}
	}
}

func TestLongPlaylistAndBlockingReloadContinue(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	hlsOriginAt(t, p, "a", 4000).next.Store(5000)
	player := playHLS(t, p.HTTP)
	b := hlsOriginAt(t, p, "b", 4000)
	p.MustRun(t, "placement", "move", "live/cam", "-to", "b")
	b.next.Store(3000)
	path := player.path
	next := 5000
	for _, want := range []string{"", "_HLS_msn=3000"} { // at first the number means nothing to b
		player.path = fmt.Sprintf("%s&_HLS_msn=%d&_HLS_skip=YES", path, next)
		next = player.reload(t) // of b's 3000 segments, only those since the move are new
		if _, got, _ := strings.Cut(fmt.Sprint(b.query.Load()), "&"); next <= 5000 || next > 5060 || got != want {
			t.Errorf("the playlist ends at %d and the origin got %q; want just above 5000 and %q", next, got, want)
		}
	}
}
