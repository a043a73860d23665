package fetch_test

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/httpstream"
	"srsx/proxy/origin/kind"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// product serves the HLS of live/cam as one kind of origin does. Each segment holds the product's name.
type product struct {
	*origintest.Origin

	name      string
	sessions  atomic.Int32
	downloads atomic.Int32
	failures  chan int // the statuses of the next responses
}

func startProduct(t *testing.T, name string) *product {
	t.Helper()
	p := &product{name: name, failures: make(chan int, 2)}
	p.Origin = origintest.Start(t, origintest.Config{Script: httpporttest.Answer(p.ServeHTTP)})
	return p
}

func (p *product) isMediaMTX() bool { return p.name == "mpegts" || p.name == "fmp4" }

func (p *product) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const master = "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\n"
	const secret = "session=00000000-1125-4db4-b9c0-0123456789ab"
	media := map[string]string{
		"srs": "/live/cam.m3u8", "nginx": "/live/cam.m3u8", "nested": "/live/cam/index.m3u8",
		"mpegts": "/live/cam/main_stream.m3u8", "fmp4": "/live/cam/video1_stream.m3u8",
	}[p.name]
	query := r.URL.RawQuery
	isEntry := p.isMediaMTX() && r.URL.Path == "/live/cam/index.m3u8"
	if p.isMediaMTX() {
		w.Header().Set("Cache-Control", "private")
	}

	select {
	case status := <-p.failures:
		w.WriteHeader(status)
		return
	default:
	}

	switch {
	case !strings.Contains(query, "token=good"):
		w.WriteHeader(http.StatusForbidden)
	case isEntry && !strings.Contains(query, "cookieCheck"):
		http.Redirect(w, r, r.URL.Path+"?cookieCheck=1&"+query, http.StatusFound)
	case isEntry:
		p.sessions.Add(1)
		_, _ = io.WriteString(w, master+path.Base(media)+"?"+secret+"&token=good\n")
	case p.isMediaMTX() && !strings.Contains(query, secret):
		w.WriteHeader(http.StatusUnauthorized)
	case r.URL.Path == path.Dir(media)+"/"+p.name+"_seg0.ts":
		p.downloads.Add(1)
		_, _ = io.WriteString(w, p.name)
	case r.URL.Path != media:
		http.NotFound(w, r)
	case p.name == "srs" && !strings.Contains(query, "hls_ctx"):
		_, _ = fmt.Fprintf(w, "%s%s?hls_ctx=%d&%s\n", master, media, p.sessions.Add(1), query)
	default:
		tags := map[string]string{"fmp4": "#EXT-X-MAP:URI=\"init.mp4\"\n"}[p.name]
		_, _ = fmt.Fprintf(w, "#EXTM3U\n#EXT-X-TARGETDURATION:1\n%s#EXTINF:1,\n%s_seg0.ts?%s\n", tags, p.name, query)
	}
}

// products describes the origins of a peer.
type products []*product

func (products) Fleet() kind.Fleet { return kind.Fleet{} }

func (all products) Of(o lb.Origin) kind.Profile {
	profile := kind.Profile{Known: true}
	for _, p := range all {
		if httpporttest.Static(p.Origin).ID == o.ID && p.isMediaMTX() {
			profile.Dialect = kind.Dialect{Playlists: kind.InFolder, FragmentedHLS: p.name == "fmp4", DropsPlaylists: true}
		}
	}
	return profile
}

// mixedMove is a player whose stream has gone from one product to another.
type mixedMove struct {
	*httpporttest.Peer

	first, next *product
	polled      string
}

func startMixedMove(t *testing.T, from, to string, cache int64) mixedMove {
	t.Helper()
	m := startBeforeMove(t, from, to, cache)
	m.move(t)
	return m
}

func startBeforeMove(t *testing.T, from, to string, cache int64) mixedMove {
	t.Helper()
	m := mixedMove{first: startProduct(t, from), next: startProduct(t, to)}
	m.Peer = httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{m.first.Origin}, Change: func(c *httpstream.Config) {
		c.VHosts = c.VHosts.WithDialects(products{m.first, m.next})
		c.Cache = cache
		c.HoldTime = time.Hour
	}})
	m.Client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	m.polled = m.start(t, "/live/cam.m3u8?token=good")
	return m
}

func (m mixedMove) move(t *testing.T) {
	t.Helper()
	stream := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}
	m.Register(t, m.next.Origin)
	if err := m.Balancer.Move(t.Context(), stream, httpporttest.Static(m.next.Origin).ID); err != nil {
		t.Fatal(err)
	}
	openPublisher(t, m.Peer, stream)
}

func openPublisher(t *testing.T, p *httpporttest.Peer, stream lb.Stream) {
	t.Helper()
	publisher, err := p.Router.Open(t.Context(), proxy.Request{Stream: stream, Protocol: lb.RTMP, Kind: "rtmp", Publish: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { publisher.End(nil) })
	waittest.Eventually(t, "the stream is published", func() bool {
		placement, _, _ := p.Balancer.Lookup(stream)
		return placement.Publishing
	})
}

// start returns the media playlist to which an address leads a new viewer.
func (m mixedMove) start(t *testing.T, address string) string {
	t.Helper()
	for range 4 {
		response, text := m.Do(t, http.MethodGet, address)
		if location := response.Header.Get("Location"); location != "" {
			address = resolveLink(t, address, location)
		} else if strings.Contains(text, "STREAM-INF") {
			address = resolveLink(t, address, httpporttest.LastLine(text))
		} else {
			break
		}
	}
	return address
}

func resolveLink(t *testing.T, base, link string) string {
	t.Helper()
	file, _, _ := strings.Cut(base, "?")
	u, err := (&url.URL{Path: file}).Parse(link)
	if err != nil {
		t.Fatal(err)
	}
	return u.String()
}

func inEachMixedMove(t *testing.T, pairs []string, test func(*testing.T, mixedMove)) {
	t.Helper()
	for _, pair := range pairs {
		for role, cache := range map[string]int64{"proxy": 0, "edge": 16 << 20} {
			t.Run(pair+" "+role, func(t *testing.T) {
				t.Parallel()
				from, to, _ := strings.Cut(pair, " to ")
				test(t, startMixedMove(t, from, to, cache))
			})
		}
	}
}

func TestPlayerFollowsToAnotherKindWithMPEGTS(t *testing.T) {
	t.Parallel()
	pairs := []string{"srs to mpegts", "mpegts to srs", "nginx to srs", "nginx to nested", "nested to srs", "nested to mpegts", "mpegts to nested"}
	inEachMixedMove(t, pairs, func(t *testing.T, m mixedMove) {
		t.Helper()
		var text string
		waittest.Eventually(t, "the old address lists the next origin's segment", func() bool {
			text = m.Read(t, m.polled)
			return strings.Contains(text, m.next.name+"_seg0")
		})
		if !strings.Contains(text, "#EXT-X-DISCONTINUITY\n") {
			t.Errorf("playlist = %q; want a discontinuity", text)
		}

		for range 3 {
			m.RequireBody(t, resolveLink(t, m.polled, httpporttest.LastLine(text)), m.next.name)
			m.Read(t, m.polled)
		}
		if got := m.next.sessions.Load(); got > 2 {
			t.Errorf("%d sessions at the next origin; want none for each poll", got)
		}

		if cuts, pending := m.Router.Cuts(httpporttest.Static(m.first.Origin).ID, time.Hour); len(cuts)+pending > 0 {
			t.Errorf("cuts = %+v, and %d pending; want none", cuts, pending)
		}

		if strings.HasSuffix(t.Name(), "edge") {
			if got := m.next.downloads.Load(); got != 1 {
				t.Errorf("%d downloads of the segment; want one for all viewers", got)
			}
		} else if response, _ := m.Do(t, http.MethodGet, strings.Replace(m.polled, "good", "bad", 1)); response.StatusCode == http.StatusOK {
			t.Error("another token gets the substitute")
		}
	})
}

func TestPlayerThatCannotFollowIsCutAndCanStartAgain(t *testing.T) {
	t.Parallel()
	inEachMixedMove(t, []string{"srs to fmp4", "fmp4 to srs", "nginx to fmp4", "mpegts to fmp4"}, func(t *testing.T, m mixedMove) {
		t.Helper()
		waittest.Eventually(t, "the player is sent away", func() bool {
			response, _ := m.Do(t, http.MethodGet, m.polled)
			return response.StatusCode == http.StatusGone || response.StatusCode == http.StatusFound
		})
		waittest.Eventually(t, "its first address plays again", func() bool {
			_, text := m.Do(t, http.MethodGet, m.start(t, "/live/cam.m3u8?token=good"))
			return strings.Contains(text, m.next.name+"_seg0")
		})

		cuts, pending := m.Router.Cuts(httpporttest.Static(m.first.Origin).ID, time.Hour)
		if len(cuts) != 1 || pending > 0 || !strings.Contains(cuts[0].Reason, "load its address again") {
			t.Errorf("cuts = %+v, and %d pending; want this player", cuts, pending)
		}
	})
}

func TestEdgeRedirectsANewViewerWhenItsOwnContextIsGone(t *testing.T) {
	t.Parallel()
	const address = "/live/cam.m3u8?token=good"
	m := startBeforeMove(t, "srs", "fmp4", 0)
	edge := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{m.first.Origin}, Upstream: m.Peer, Change: httpporttest.AsEdge})
	edge.Read(t, address)

	m.move(t)
	waittest.Eventually(t, "the edge has the next origin's master", func() bool { return strings.Contains(edge.Read(t, address), "video1_stream") })
}

func TestLostSegmentOfOneTrackWaitsForTheNextPlaylist(t *testing.T) {
	t.Parallel()
	m := startBeforeMove(t, "fmp4", "fmp4", 0)
	_, link, _ := strings.Cut(m.Read(t, m.polled), `URI="`)
	link, _, _ = strings.Cut(link, `"`)
	m.move(t)
	m.first.Kill()

	asked := time.Now()
	response, _ := m.Do(t, http.MethodGet, resolveLink(t, m.polled, link))
	if waited := time.Since(asked); response.StatusCode != http.StatusNotFound || waited < time.Second {
		t.Errorf("status %d after %s; want 404, but not at once", response.StatusCode, waited)
	}
}

func TestDrainKnowsOfAPlayerThatGetsOnlyTheLastPlaylist(t *testing.T) {
	t.Parallel()
	inEachMixedMove(t, []string{"srs to none"}, func(t *testing.T, m mixedMove) {
		t.Helper()
		waittest.Eventually(t, "the player is pending", func() bool {
			m.Read(t, m.polled)
			_, pending := m.Router.Cuts(httpporttest.Static(m.first.Origin).ID, time.Hour)
			return pending == 1
		})
	})
}
