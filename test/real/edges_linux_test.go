//go:build full

package real

import (
	"net"
	"net/http"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"srsx/lb"
	apiclient "srsx/proxy/admin/client"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

const (
	concert footage = cameraInput + "-f lavfi -i sine=1000:r=48000 -c:a aac " + x264 + "-b:v 2M -maxrate 2M -bufsize 2M -nal-hrd cbr"

	concertWidth, concertHertz = 160, 1000
)

// TestEdgesOnTheInternet plays a guarded stream in Chromium while one edge fills and then vanishes, and a key is revoked.
func TestEdgesOnTheInternet(t *testing.T) {
	n := newInternet(t, studioOrigin(t))
	front := "https://" + n.proxies[1].HTTP

	var studio, ticket, crowd, leaked apiclient.CreatedKey
	n.command(0, &studio, "key", "create", "live/cam")
	for _, key := range []*apiclient.CreatedKey{&ticket, &crowd, &leaked} {
		n.command(0, key, "key", "create", "live/cam", "-play")
	}

	startFFmpeg(t, n.network.Host(t), "-re", "-stream_loop", "-1", "-i", concert.record(t), "-c", "copy", "-f", "flv",
		"rtmps://"+n.proxies[0].RTMP+"/live/"+studio.Secret)
	for _, p := range n.proxies {
		waittest.Within(t, time.Minute, p.Node+" names all edges", func() bool { return len(n.locate(p, "live/cam")) == len(n.edges) })
	}

	playlist := front + "/live/cam.m3u8?key="
	waittest.Within(t, time.Minute, "the stream has a playlist", func() bool { return n.watch(t.Context(), playlist+crowd.Secret) == http.StatusOK })
	n.requireRefusal("")

	players := n.openBrowser(playlist+leaked.Secret, front+"/live/cam.flv?key="+leaked.Secret)
	page := openPlayerPage(players, front+"/?"+url.Values{"stream": {"live/cam"}, "key": {ticket.Secret}}.Encode())
	first := n.awaitEdgeOf(ticket, 1, nil)
	page.awaitPlaying()

	n.fill(first, crowd)
	players.load()
	players.require(concertWidth, concertHertz)
	n.awaitEdgeOf(leaked, 2, first)

	page.requireNoStill(5*time.Second, func() { allDown(first.lines...) })
	n.awaitEdgeOf(ticket, 1, first)
	players.require(concertWidth, concertHertz)

	// The lost edge cannot confirm it.
	page.requireNoStill(2*time.Second, func() { n.command(0, nil, "key", "revoke", "-strict=false", leaked.ID) })
	if left := n.peersOf(leaked); len(left) > 0 {
		t.Errorf("the revoked key still has sessions at %q", left)
	}
	n.requireRefusal(leaked.Secret)

	n.requireNoViewersAfterLoss(n.locate(n.proxies[0], "live/cam")[0])
}

// openBrowser starts Chromium at the viewers' host.
func (n *internet) openBrowser(urls ...string) *browser {
	edge := n.locate(n.proxies[0], "live/cam")[0]
	scripts := server{Ports: &peertest.Ports{HTTP: forward(n.t, &net.ListenConfig{}, "127.0.0.1", n.viewers, edge.HTTP)}}

	return newBrowserWith(n.t, []chromedp.ExecAllocatorOption{chromedp.ProxyServer(n.tunnel()), chromedp.IgnoreCertErrors}, scripts, urls...)
}

// awaitEdgeOf waits until the cluster lists some sessions of a key, all at edges and none at the avoided one. It
// returns one of those edges.
func (n *internet) awaitEdgeOf(key apiclient.CreatedKey, sessions int, avoided *rentedEdge) *rentedEdge {
	n.t.Helper()

	wanted := make(map[string]*rentedEdge)
	for _, e := range n.edges {
		if e != avoided {
			wanted[e.Node+"/"+e.Node] = e
		}
	}

	var peers []string
	defer func() { n.t.Logf("key %s has sessions at %q", key.ID, peers) }()

	waittest.Within(n.t, 30*time.Second, "the viewers of a key are at the right edges", func() bool {
		peers = n.peersOf(key)
		return len(peers) >= sessions && !slices.ContainsFunc(peers, func(peer string) bool { return wanted[peer] == nil })
	})

	return wanted[peers[0]]
}

// fill adds viewers to an edge until it refuses one, and waits until no proxy names it.
func (n *internet) fill(e *rentedEdge, key apiclient.CreatedKey) {
	status := http.StatusOK
	for i := 0; status == http.StatusOK && i <= edgeSessions; i++ {
		status = n.watch(n.t.Context(), "https://"+e.HTTP+"/live/cam.flv?key="+key.Secret)
	}
	if status != http.StatusTooManyRequests {
		n.t.Fatalf("the last viewer of %s gets %d; want 429", e.Node, status)
	}

	for at, p := range n.proxies {
		waittest.Eventually(n.t, p.Node+" leaves the full edge out", func() bool { return !n.ranks(at, e) })
	}
}

// ranks reports whether a proxy would name an edge. It asks as an operator does: each answer of locate.json books
// a place, and these small edges would then have none for the next viewer.
func (n *internet) ranks(at int, e *rentedEdge) bool {
	var choice lb.EdgeChoice
	n.command(at, &choice, "stream", "locate", "live/cam")

	found := slices.IndexFunc(choice.Edges, func(ranked lb.RankedEdge) bool { return n.edges[ranked.Host] == e })
	if found < 0 {
		n.t.Fatalf("%s is not among %+v", e.Node, choice.Edges)
	}

	return choice.Edges[found].Rank > 0
}

func (n *internet) requireRefusal(key string) {
	for _, e := range n.locate(n.proxies[0], "live/cam") {
		for _, file := range []string{"cam.flv", "cam.m3u8"} {
			if status := n.watch(n.t.Context(), "https://"+e.HTTP+"/live/"+file+"?key="+key); status != http.StatusForbidden {
				n.t.Errorf("%s answers %d for %s without a valid key; want 403", e.Node, status, file)
			}
		}
	}
}

// requireNoViewersAfterLoss lets an edge with room vanish.
func (n *internet) requireNoViewersAfterLoss(e *rentedEdge) {
	allDown(e.lines...)
	time.Sleep(3 * time.Second)

	for _, p := range n.proxies {
		if named := n.locate(p, "live/cam"); len(named) != 1 || named[0] == e {
			n.t.Errorf("3 s after the loss of %s, %s names %d edges; want only the last one", e.Node, p.Node, len(named))
		}
	}
}

// playerPage is a peer's own page in Chromium.
type playerPage struct{ browser }

func openPlayerPage(b *browser, address string) *playerPage {
	b.t.Helper()

	if err := chromedp.Do(b.ctx); err != nil {
		b.t.Fatalf("start Chromium: %v", err)
	}

	ctx, stop := chromedp.NewContext(b.ctx, chromedp.WithNewBrowserContext()) // a window, since a hidden tab does not play
	b.t.Cleanup(stop)

	p := &playerPage{browser{t: b.t, ctx: ctx, page: address}}
	p.load()

	return p
}

func (p *playerPage) look() sight {
	now, err := chromedp.Run(p.ctx, chromedp.Evaluate[sight](`({time: document.querySelector('video')?.currentTime ?? 0})`))
	if err != nil {
		p.t.Fatalf("look at the page: %v", err)
	}

	return now
}

func (p *playerPage) awaitPlaying() {
	waittest.Within(p.t, time.Minute, "the page plays", func() bool {
		before := p.look().Time
		time.Sleep(time.Second)

		return before > 0 && p.look().Time > before+0.5
	})
}

// requireNoStill watches the picture for a while after an event.
func (p *playerPage) requireNoStill(limit time.Duration, event func()) {
	p.t.Helper()
	event()

	s := screen{last: p.look(), movedAt: time.Now()}
	for began := time.Now(); time.Since(began) < 3*limit; time.Sleep(100 * time.Millisecond) {
		s.see(p.look())
	}

	p.t.Logf("the page stood still for %s", s.still)
	if s.still > limit {
		p.t.Errorf("want at most %s", limit)
	}
}
