//go:build full

package real

import (
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	apiclient "srsx/proxy/admin/client"
	"srsx/test/kit/playertest"
	"srsx/test/kit/waittest"
)

// TestEdgesAreReplacedInTurn replaces all three edges under keyed viewers in hls.js, Shaka and VLC.
func TestEdgesAreReplacedInTurn(t *testing.T) {
	n := newInternet(t, studioOrigin(t))

	var ticket apiclient.CreatedKey
	n.command(0, &ticket, "key", "create", "live/cam", "-play")
	startFFmpeg(t, n.network.Host(t), "-re", "-stream_loop", "-1", "-i", concert.record(t), "-c", "copy", "-f", "flv",
		"rtmps://"+n.proxies[0].RTMP+"/live/cam")

	address := "https://" + n.proxies[1].HTTP + "/live/cam.m3u8?key=" + ticket.Secret
	waittest.Within(t, time.Minute, "all edges are named, and the stream has a playlist", func() bool {
		return len(n.locate(n.proxies[1], "live/cam")) == len(n.edges) && n.watch(t.Context(), address) == http.StatusOK
	})

	hlsJS := n.openBrowser(address)
	hlsJS.load()
	hlsJS.require(concertWidth, concertHertz)

	players := []*playertest.Player{
		playertest.Shaka(t, address, chromedp.ProxyServer(n.tunnel()), chromedp.IgnoreCertErrors),
		playertest.VLC(t, n.viewers, address, "--gnutls-dir-trust="+filepath.Dir(n.ca.File)),
	}
	for _, p := range players {
		waittest.Within(t, time.Minute, p.Name+" plays", p.HasPlayed)
	}

	began := time.Now()
	for _, old := range slices.Collect(maps.Values(n.edges)) {
		n.replace(old)
		hlsJS.require(concertWidth, concertHertz)
	}

	time.Sleep(20 * time.Second) // longer than the players' buffers
	hlsJS.require(concertWidth, concertHertz)

	for _, p := range players {
		still := p.Still(began, time.Now())
		t.Logf("%s stood still for %s", p.Name, still)
		if p.Err() != nil || still > 5*time.Second {
			t.Errorf("%s must go on within 5 s; its error: %v", p.Name, p.Err())
		}
	}

	peers := n.peersOf(ticket)
	if len(peers) == 0 || slices.ContainsFunc(peers, func(peer string) bool { return !strings.HasPrefix(peer, "new-") }) {
		t.Errorf("the viewers are at %q; want only new edges", peers)
	}
}

// replace takes an edge out as the guide does, and adds another.
func (n *internet) replace(old *rentedEdge) {
	drain := n.proxies[0].StartCLI(n.t, "edge", "drain", old.Node, "-wait", "-timeout", "90s")
	if drain.Code(n.t, 2*time.Minute) != 0 {
		n.t.Fatalf("drain of %s: %s", old.Node, drain.Output())
	}

	n.command(2, nil, "edge", "remove", old.Node)
	old.Signal(n.t, syscall.SIGTERM)
	n.startEdge("new-"+old.Node, 80*time.Millisecond)
}
