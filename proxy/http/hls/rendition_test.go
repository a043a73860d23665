package hls_test

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"srsx/lb"
	"srsx/proxy/gate/access"
	"srsx/proxy/http/httpstream"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// store is an origin with files that a test can change.
type store struct {
	*origintest.Origin

	files sync.Map // text by path
}

func startStore(t *testing.T, files ...string) *store {
	t.Helper()
	s := &store{}
	s.put(files...)
	s.Origin = origintest.Start(t, origintest.Config{Script: httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		text, found := s.files.Load(r.URL.Path)
		if !found {
			http.NotFound(w, r)
			return
		}
		http.ServeContent(w, r, "", never, strings.NewReader(fmt.Sprint(text)))
	})})
	return s
}

// put takes paths and texts in turn.
func (s *store) put(files ...string) {
	for pair := range slices.Chunk(files, 2) {
		s.files.Store(pair[0], pair[1])
	}
}

func (s *store) id() lb.OriginID { return lb.OriginID(s.Server()) }

// inEachRole is [httpporttest.InEachRole] for several origins. inner is the peer that knows them.
func inEachRole(t *testing.T, start func(*testing.T) []*store, change func(*httpstream.Config),
	test func(t *testing.T, outer, inner *httpporttest.Peer, stores []*store),
) {
	t.Helper()
	for _, roles := range []string{"proxy", "edge", "proxy+edge"} {
		t.Run(roles, func(t *testing.T) {
			t.Parallel()
			stores := start(t)
			with := httpporttest.Setup{}
			for _, s := range stores {
				with.Origins = append(with.Origins, s.Origin)
			}
			var peers []*httpporttest.Peer
			for role := range strings.SplitSeq(roles, "+") {
				with.Key = filepath.Join(t.TempDir(), "key")
				with.Change = func(c *httpstream.Config) {
					c.NodeID = role
					if role == "edge" {
						httpporttest.Caching(c)
					}
					if change != nil {
						change(c)
					}
				}
				with.Upstream = httpporttest.StartWith(t, with)
				peers = append(peers, with.Upstream)
			}
			test(t, with.Upstream, peers[0], stores)
		})
	}
}

func live(name string) lb.Stream { return lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name} }

// publishAt records a publisher of a stream at an origin.
func publishAt(t *testing.T, p *httpporttest.Peer, name string, at *store) {
	t.Helper()
	err := p.Balancer.Adopt(t.Context(), at.id(), live(name))
	if err != nil {
		t.Fatal(err)
	}
}

func hasSession(p *httpporttest.Peer, kind, name string) bool {
	for _, s := range p.Router.Sessions() {
		if string(s.Kind) == kind && s.Stream.Name == name {
			return true
		}
	}
	return false
}

// lastSegment follows a playlist in /live to the body of its newest segment.
func lastSegment(t *testing.T, p *httpporttest.Peer, playlist string) string {
	t.Helper()
	_, text := p.Do(t, http.MethodGet, "/live/"+playlist)
	if !strings.HasPrefix(text, "#EXTM3U") {
		return text
	}
	_, body := p.Do(t, http.MethodGet, "/live/"+httpporttest.LastLine(text))
	return body
}

const ladder = "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\ncam_low.m3u8\n#EXT-X-STREAM-INF:BANDWIDTH=2\ncam_high.m3u8\n"

// startLadder starts an origin for each rendition. Both have an old playlist of the other's.
func startLadder(t *testing.T) []*store {
	t.Helper()
	common := []string{
		"/live/cam.m3u8", ladder, "/live/cam_low.m3u8", httpporttest.Listing("cam_low-1.ts"), "/live/cam_high.m3u8", httpporttest.Listing("cam_high-1.ts"),
	}
	return []*store{
		startStore(t, append(common, "/live/cam_low-1.ts", "low", "/live/cam_high-1.ts", "old")...),
		startStore(t, append(common, "/live/cam_low-1.ts", "old", "/live/cam_high-1.ts", "high")...),
	}
}

func TestRenditionsComeFromTheirOwnOrigins(t *testing.T) {
	t.Parallel()
	inEachRole(t, startLadder, nil, func(t *testing.T, p, inner *httpporttest.Peer, stores []*store) {
		t.Helper()
		publishAt(t, inner, "cam_low", stores[0])
		publishAt(t, inner, "cam_high", stores[1])
		links := httpporttest.URIs(p.Read(t, "/live/cam.m3u8"))
		for i, want := range []string{"low", "high"} {
			if got := lastSegment(t, p, links[i]); got != want {
				t.Errorf("%s leads to %q; want %q", links[i], got, want)
			}
		}
		if hasSession(p, "hls", "cam_low") {
			t.Error("a viewer of the master has a second session")
		}

		stores[1].put("/live/cam_low-1.ts", "moved")
		err := inner.Balancer.Disown(t.Context(), stores[0].id(), live("cam_low"))
		if err != nil {
			t.Fatal(err)
		}
		publishAt(t, inner, "cam_low", stores[1])
		waittest.Eventually(t, "the link follows its rendition", func() bool { return lastSegment(t, p, links[0]) == "moved" })
		if text := p.Read(t, "/live/"+links[0]); !strings.Contains(text, "#EXT-X-DISCONTINUITY") {
			t.Errorf("after the move: %q; want the numbers to continue behind a discontinuity", text)
		}
	})
}

func TestRenditionKeepsARuleOfItsOwn(t *testing.T) {
	t.Parallel()
	rules := access.New(access.Config{Play: []access.Rule{
		{Match: []access.Pattern{access.NewPattern("live/cam_high")}, Keys: []string{"premium"}},
		{Match: []access.Pattern{access.NewPattern("live/cam")}, Keys: []string{"basic", "premium"}},
	}}, access.Peers{})
	guard := func(c *httpstream.Config) {
		c.Rules = rules
		c.Guarded = func() bool { return true }
	}
	stores := startLadder(t)
	p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{stores[0].Origin, stores[1].Origin}, Change: guard})
	publishAt(t, p, "cam_low", stores[0])
	publishAt(t, p, "cam_high", stores[1])
	for key, want := range map[string][]int{"basic": {200, 403}, "premium": {200, 200}} {
		for i, link := range httpporttest.URIs(p.Read(t, "/live/cam.m3u8?key="+key)) {
			if response, _ := p.Do(t, http.MethodGet, "/live/"+link); response.StatusCode != want[i] {
				t.Errorf("%s: status %d; want %d", link, response.StatusCode, want[i])
			}
		}
	}
}

func TestPlaylistInAFolderOfAnotherNameFollowsItsStream(t *testing.T) {
	t.Parallel()
	inEachRole(t, func(t *testing.T) []*store {
		t.Helper()
		return []*store{
			startStore(t, "/hls/cam.m3u8", httpporttest.Listing("cam-1.ts"), "/hls/cam-1.ts", "first"),
			startStore(t, "/hls/cam.m3u8", httpporttest.Listing("cam-1.ts"), "/hls/cam-1.ts", "second"),
		}
	}, nil, func(t *testing.T, p, inner *httpporttest.Peer, stores []*store) {
		t.Helper()
		for i, want := range []string{"first", "second"} {
			publishAt(t, inner, "cam", stores[i])
			waittest.Eventually(t, "the playlist is that of the "+want+" origin", func() bool {
				_, text := p.Do(t, http.MethodGet, "/hls/cam.m3u8")
				_, body := p.Do(t, http.MethodGet, "/hls/"+httpporttest.LastLine(text))
				return body == want
			})

			err := inner.Balancer.Disown(t.Context(), stores[i].id(), live("cam"))
			if err != nil {
				t.Fatal(err)
			}
		}
	})
}

// nginx-rtmp writes a master only where it has a rendition, and its transcoder publishes past srsx.
func TestPlaylistsWithoutAPublisherAreFound(t *testing.T) {
	t.Parallel()
	inEachRole(t, func(t *testing.T) []*store {
		t.Helper()
		return []*store{
			startStore(t, "/live/cam_low.m3u8", httpporttest.Listing("cam_low-1.ts"), "/live/cam_low-1.ts", "low"),
			startStore(t, "/live/cam_high.m3u8", httpporttest.Listing("cam_high-1.ts"), "/live/cam_high-1.ts", "high"),
			startStore(t, "/live/cam.m3u8", ladder),
			startStore(t),
		}
	}, nil, func(t *testing.T, p, inner *httpporttest.Peer, stores []*store) {
		t.Helper()
		inner.Place(t, "cam")
		err := inner.Balancer.Move(t.Context(), live("cam"), stores[0].id()) // one rendition is there, and one is not
		if err != nil {
			t.Fatal(err)
		}
		links := httpporttest.URIs(p.Read(t, "/live/cam.m3u8"))
		for i, name := range []string{"low", "high"} {
			if got := lastSegment(t, p, links[i]); got != name {
				t.Errorf("%s leads to %q; want %q", links[i], got, name)
			}
			stores[3].put("/live/cam_"+name+".m3u8", httpporttest.Listing("cam_"+name+"-1.ts"), "/live/cam_"+name+"-1.ts", "moved")
			err = inner.Balancer.Drain(t.Context(), stores[i].id(), never)
			if err != nil {
				t.Fatal(err)
			}
		}
		for _, link := range links {
			waittest.Eventually(t, "the link leaves the drained origin", func() bool { return lastSegment(t, p, link) == "moved" })
		}
	})
}

func TestSegmentHasOneURIForAllViewers(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, ".m3u8") {
			_, _ = io.WriteString(w, r.URL.RawQuery)
			return
		}
		query := r.URL.RawQuery
		_, _ = io.WriteString(w, httpporttest.Listing("s-1.m4s?"+query+"&v=1", `#EXT-X-MAP:URI="s/init.mp4?`+query+`"`))
	}))
	first := p.Read(t, "/live/s.m3u8?hls_ctx=aaaa")
	if second := p.Read(t, "/live/s.m3u8?hls_ctx=bbbb"); second != first {
		t.Errorf("two viewers get\n%s\nand\n%s", first, second)
	}
	p.RequireBody(t, "/live/"+httpporttest.LastLine(first), "hls_ctx=bbbb&v=1") // SRS counts the viewer's bytes by it
}
