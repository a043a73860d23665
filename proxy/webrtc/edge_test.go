package webrtc_test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/session/routing"
	"srsx/proxy/session/sessions"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/webrtc"
	"srsx/test/kit/freezetest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/routertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/waittest"
)

// edgePeer is a peer whose players share one session at the origin.
type edgePeer struct {
	*routertest.Fixture

	upstream *routertest.Faulty // opens the pulls
	board    *edge.Monitor
	url      string
	rtc      string // host:port of the media
}

// serveEdge runs an edge in front of origins until the test ends.
func serveEdge(t *testing.T, origins ...*rtctest.Origin) *edgePeer {
	t.Helper()
	list := make([]lb.Origin, len(origins))
	for i, o := range origins {
		list[i] = routertest.StaticOrigin(lb.OriginID(o.Server()), o.API(), "")
		list[i].Endpoints.API, list[i].Endpoints.RTC = []string{o.API()}, []string{o.RTC()}
	}
	f := routertest.New(t, routing.Config{}, list...)
	udp, err := datagram.Listen(t.Context(), "127.0.0.1:0", "rtc")
	if err != nil {
		t.Fatal(err)
	}
	upstream := &routertest.Faulty{Opener: f.Router}
	shared, err := webrtc.NewEdge(upstream)
	if err != nil {
		t.Fatal(err)
	}
	board := new(edge.Monitor)
	s := webrtc.NewServer(webrtc.Config{
		Monitor: board, Opener: f.Router, Finder: f.Balancer, Secret: func() webrtc.Secret { return webrtc.Secret{7} },
		NodeID: "edge", Candidates: []string{"127.0.0.1"}, Port: udp.Addr().Port(), Log: f.Logger, Edge: shared,
		Site: lb.EdgeSite{Host: "edge.example", Ports: map[string]lb.EdgePort{"api": {Number: 8443, TLS: true}}},
	})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = s.Run(ctx) })
	running.Go(func() { _ = s.ServeUDP(udp) })
	front := httptest.NewServer(s)
	t.Cleanup(func() {
		front.Close()
		f.Router.CloseAll(proxy.ErrShutdown)
		cancel()
		_ = udp.Close()
		running.Wait()
	})
	return &edgePeer{Fixture: f, upstream: upstream, board: board, url: front.URL, rtc: "127.0.0.1:" + strconv.Itoa(int(udp.Addr().Port()))}
}

const whep = "/rtc/v1/whep/?app=live&stream=cam"

func TestViewersShareOneSession(t *testing.T) {
	for name, config := range map[string]rtctest.Config{"as SRS": {}, "full ICE": {Full: true}} {
		t.Run(name, func(t *testing.T) {
			origin := rtctest.Start(t, config)
			peer := serveEdge(t, origin)
			rtctest.Publish(t, rtctest.Dial{URL: peer.url + whip})
			var viewers []*rtctest.Client
			for range 10 {
				viewers = append(viewers, rtctest.Play(t, rtctest.Dial{URL: peer.url + whep}))
			}
			for _, v := range viewers {
				requireUnbroken(t, v, 100)
			}
			if n := len(origin.Seen(http.MethodPost)); n != 2 {
				t.Errorf("%d sessions at the origin; want a publisher and one player", n)
			}
		})
	}
}

// What comes after a freeze may be of a show that this peer has not heard of.
func TestPullHoldsMediaBackAfterAFreeze(t *testing.T) {
	origin := rtctest.Start(t, rtctest.Config{})
	peer := serveEdge(t, origin)
	rtctest.Publish(t, rtctest.Dial{URL: "http://" + origin.API() + whip})
	atOrigin := rtctest.Play(t, rtctest.Dial{URL: "http://" + origin.API() + whep})
	guest := rtctest.Play(t, rtctest.Dial{URL: peer.url + whep})
	requireUnbroken(t, guest, 10)

	countSince := func(player *rtctest.Client, since time.Time) int {
		return len(slices.DeleteFunc(player.Received(), func(p rtctest.Received) bool { return p.Sent.Before(since) }))
	}

	freezetest.Review(t, func() {
		thaw := time.Now()
		for countSince(atOrigin, thaw) < 50 && time.Since(thaw) < waittest.Short {
			time.Sleep(10 * time.Millisecond)
		}

		if n := countSince(guest, thaw); n > 0 {
			t.Errorf("the guest got %d packets during the review", n)
		}
	})

	reviewed := time.Now()
	waittest.Eventually(t, "the guest gets media again", func() bool { return countSince(guest, reviewed) > 0 })
}

// requireUnbroken waits for n packets and requires them in order, without gaps.
func requireUnbroken(t *testing.T, player *rtctest.Client, n int) {
	t.Helper()
	waittest.Eventually(t, "packets at the player", func() bool { return len(player.Received()) >= n })
	all := player.Received()
	for i, got := range all[1:] {
		if last := all[i]; got.Sequence != last.Sequence+1 || got.Number != last.Number+1 {
			t.Fatalf("packet %d has sequence %d, number %d; the one before %d, %d", i, got.Sequence, got.Number, last.Sequence, last.Number)
		}
	}
}

// lossy starts a UDP forwarder that drops every nth media packet to the client while isBad, and returns its
// address.
func lossy(t *testing.T, to string, nth int, isBad func() bool) string {
	t.Helper()
	front, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	back, err := net.Dial("udp", to)
	if err != nil {
		t.Fatal(err)
	}
	var passing sync.WaitGroup
	var client atomic.Pointer[netip.AddrPort]
	passing.Go(func() {
		b := make([]byte, 2048)
		for {
			n, from, err := front.ReadFromUDPAddrPort(b)
			if err != nil {
				return
			}
			client.Store(&from)
			_, _ = back.Write(b[:n])
		}
	})
	passing.Go(func() {
		b := make([]byte, 2048)
		for media := 1; ; {
			n, err := back.Read(b)
			if err != nil {
				return
			}
			if b[0]>>6 == 2 && n > 1000 {
				media++
				if media%nth == 0 && isBad() {
					continue
				}
			}
			_, _ = front.WriteToUDPAddrPort(b[:n], *client.Load())
		}
	})
	t.Cleanup(func() {
		_ = front.Close()
		_ = back.Close()
		passing.Wait()
	})
	return front.LocalAddr().String()
}

func TestEdgeRetransmitsLostPackets(t *testing.T) {
	t.Parallel()
	origin := rtctest.Start(t, rtctest.Config{})
	peer := serveEdge(t, origin)
	rtctest.Publish(t, rtctest.Dial{URL: peer.url + whip})
	path := lossy(t, peer.rtc, 10, func() bool { return true })
	viewer := rtctest.Play(t, rtctest.Dial{URL: peer.url + whep, Answer: rtctest.MediaAt(peer.rtc, path)})
	const enough = 300
	seen := make(map[uint64]bool)
	waittest.Eventually(t, "every packet", func() bool {
		all := viewer.Received()
		if len(all) == 0 {
			return false
		}
		for _, p := range all {
			seen[p.Number] = true
		}
		for n := range uint64(enough) {
			if !seen[all[0].Number+n] {
				return false
			}
		}
		return true
	})
	if n := len(origin.Seen(http.MethodPost)); n != 2 {
		t.Errorf("%d sessions at the origin; want a publisher and one player", n)
	}
}

func TestViewerRestartsICEAndLeaves(t *testing.T) {
	t.Parallel()
	origin := rtctest.Start(t, rtctest.Config{})
	peer := serveEdge(t, origin)
	rtctest.Publish(t, rtctest.Dial{URL: peer.url + whip})
	viewer := rtctest.Play(t, rtctest.Dial{URL: peer.url + whep})
	requireUnbroken(t, viewer, 50)
	viewer.Restart(t, viewer.Resource)
	before := len(viewer.Received()) // packets are lost during the restart
	waittest.Eventually(t, "media after the restart", func() bool { return len(viewer.Received()) > before+100 })
	if status := viewer.Delete(t, viewer.Resource); status != http.StatusOK {
		t.Errorf("DELETE = %d", status)
	}
	waittest.Eventually(t, "only the publisher and the pull are left", func() bool { return peer.Sessions() == 2 })
}

func TestJSONAPIAtAnEdge(t *testing.T) {
	t.Parallel()
	origin := rtctest.Start(t, rtctest.Config{})
	peer := serveEdge(t, origin)
	rtctest.Publish(t, rtctest.Dial{URL: peer.url + whip})
	for range 2 {
		viewer := rtctest.Play(t, rtctest.Dial{URL: peer.url + "/rtc/v1/play/", Stream: "webrtc://127.0.0.1/live/cam?token=x"})
		requireUnbroken(t, viewer, 50)
	}
	asked := origin.Seen(http.MethodPost)
	if len(asked) != 2 || strings.Contains(asked[1].URI, "token=x") || asked[1].Header.Get("X-Forwarded-For") != "" {
		t.Errorf("the origin was asked for %+v; want one player, which names no viewer", asked)
	}
}

// The browser gets an error instead of a black picture.
func TestViewerWithoutTheCodecIsRefused(t *testing.T) {
	origin := rtctest.Start(t, rtctest.Config{})
	peer := serveEdge(t, origin)
	rtctest.Publish(t, rtctest.Dial{URL: peer.url + whip})
	offer := "v=0\r\no=- 1 2 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\na=fingerprint:sha-256 AB\r\na=ice-ufrag:cccc\r\na=ice-pwd:0123456789abcdef01234567\r\n" +
		"m=video 9 UDP/TLS/RTP/SAVPF 35\r\na=mid:0\r\na=recvonly\r\na=rtpmap:35 H266/90000\r\n"
	reply, err := rtctest.Call(http.MethodPost, peer.url+whep, offer, http.Header{"Content-Type": {"application/sdp"}})
	if err != nil || reply.Status != http.StatusNotAcceptable {
		t.Errorf("%d %s, %v; want 406", reply.Status, reply.Body, err)
	}
	// The pull may linger, so look only for the viewer's session.
	waittest.Eventually(t, "the refused viewer's session ends", func() bool {
		return !slices.ContainsFunc(peer.Router.Sessions(), func(s sessions.Info) bool { return s.Kind == "whep" })
	})
}

func TestViewersLeaveNothingBehind(t *testing.T) {
	origin := rtctest.Start(t, rtctest.Config{})
	peer := serveEdge(t, origin)
	peer.board.Drain() // so that the pull does not linger
	watched := func(rounds int) {
		publisher := rtctest.Publish(t, rtctest.Dial{URL: peer.url + whip})
		defer publisher.Close()
		stays := rtctest.Play(t, rtctest.Dial{URL: peer.url + whep})
		for range rounds {
			var viewers []*rtctest.Client
			for range 10 {
				viewers = append(viewers, rtctest.Play(t, rtctest.Dial{URL: peer.url + whep}))
			}
			for _, v := range viewers {
				requireUnbroken(t, v, 5)
				v.Close()
			}
		}
		requireUnbroken(t, stays, len(stays.Received())+10)
		stays.Close()
		// Two DELETEs at once would leave a second idle connection to the origin.
		waittest.Eventually(t, "only the publisher is left", func() bool { return peer.Sessions() == 1 })
		publisher.Delete(t, publisher.Resource) // a DTLS alert alone takes seconds to end the session
	}
	watched(1) // warm up connections and pools
	waittest.Eventually(t, "all sessions end", func() bool { return peer.Sessions() == 0 })
	before := proxytest.Measure(t)
	watched(2)
	before.Require(t)
}

// With simulcast, a viewer gets the layer that it names, or else the largest.
// Not parallel: a starved reader loses packets, and the edge would rightly step down.
func TestViewersGetOneLayerEach(t *testing.T) {
	origin := rtctest.Start(t, rtctest.Config{Full: true, Layers: []string{"q", "h", "f"}})
	peer := serveEdge(t, origin)
	rtctest.Publish(t, rtctest.Dial{URL: peer.url + whip})
	for query, want := range map[string]uint16{"": 3, "&layer=q": 1, "&layer=h": 2} {
		viewer := rtctest.Play(t, rtctest.Dial{URL: peer.url + whep + query})
		waittest.Eventually(t, "layer "+query, func() bool {
			all := viewer.Received()
			return len(all) > 100 && all[len(all)-1].Layer == want && all[len(all)-100].Layer == want
		})
	}
	if n := len(origin.Seen(http.MethodPost)); n != 2 {
		t.Errorf("%d sessions at the origin; want a publisher and one player", n)
	}
}

func TestSimulcastHasSound(t *testing.T) {
	t.Parallel()
	peer := serveEdge(t, rtctest.Start(t, rtctest.Config{Full: true, Layers: []string{"q", "f"}}))
	rtctest.Publish(t, rtctest.Dial{URL: peer.url + whip})

	viewer := rtctest.Play(t, rtctest.Dial{URL: peer.url + whep, Sound: true})
	waittest.Eventually(t, "sound and pictures", func() bool { return viewer.HasSound.Load() && len(viewer.Received()) > 0 })
}

// An RTX packet from an origin built on pion would replace its layer.
func TestPullOffersNACKWithoutRTX(t *testing.T) {
	origin := rtctest.Start(t, rtctest.Config{Full: true, Layers: []string{"q", "f"}})
	rtctest.Play(t, rtctest.Dial{URL: serveEdge(t, origin).url + whep})
	if sent := origin.Seen(http.MethodPost)[0].Body; strings.Contains(sent, " rtx/") || !strings.Contains(sent, "a=rtcp-fb:96 nack") {
		t.Errorf("the pull offered %s", sent)
	}
}

func TestViewerBehindABadPathGetsASmallerLayer(t *testing.T) {
	t.Parallel()
	origin := rtctest.Start(t, rtctest.Config{Full: true, Layers: []string{"q", "f"}})
	peer := serveEdge(t, origin)
	rtctest.Publish(t, rtctest.Dial{URL: peer.url + whip})

	var isBad atomic.Bool // not at first: a viewer that loses packets of the smaller layer rightly stays there
	viewer := rtctest.Play(t, rtctest.Dial{URL: peer.url + whep, Answer: rtctest.MediaAt(peer.rtc, lossy(t, peer.rtc, 3, isBad.Load))})
	waittest.Eventually(t, "the larger layer", func() bool {
		return slices.ContainsFunc(viewer.Received(), func(p rtctest.Received) bool { return p.Layer == 2 })
	})

	isBad.Store(true)
	waittest.Eventually(t, "the smaller one after it", func() bool {
		all := viewer.Received()
		return all[len(all)-1].Layer == 1
	})
}

func TestRedirectedViewerGetsAnAbsoluteLocation(t *testing.T) {
	peer := serveEdge(t, rtctest.Start(t, rtctest.Config{}))
	rtctest.Publish(t, rtctest.Dial{URL: peer.url + whip})
	offer := rtctest.Play(t, rtctest.Dial{URL: peer.url + whep}).Offer

	for query, want := range map[string]string{"": "/rtc/", "&srsx_located=1": "https://edge.example:8443/rtc/"} {
		response, err := http.Post(peer.url+whep+query, "application/sdp", strings.NewReader(offer))
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()

		if got := response.Header.Get("Location"); !strings.HasPrefix(got, want) {
			t.Errorf("with %q, the Location is %q; want %s...", query, got, want)
		}
	}
}
