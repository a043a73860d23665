//go:build full

package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/waittest"
)

// edgeBefore runs an edge in front of peers.
func edgeBefore(t *testing.T, upstreams ...*peertest.Peer) *peertest.Peer {
	t.Helper()
	return peertest.Start(t, peertest.Options{Node: "edge", Flags: []string{"-role", "edge"}, Config: asOrigins(upstreams...)})
}

// asOrigins is the configuration of a peer in front of others, in all protocols.
func asOrigins(upstreams ...*peertest.Peer) string {
	var conf strings.Builder
	conf.WriteString("origins:\n")
	for _, p := range upstreams {
		fmt.Fprintf(&conf, "  - {id: %s, address: 127.0.0.1, rtmp: [%q], http: [%q], api: [%q], rtc: [%q], srt: [%q]}\n",
			p.Node, p.RTMP, p.HTTP, p.API, "udp://"+p.RTC, p.SRT)
	}
	return conf.String()
}

func TestEdgePlaysOneSessionToManyByWebRTC(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]rtctest.Config{"as SRS": {}, "full ICE": {Full: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			proxy := peertest.Start(t, peertest.Options{Node: "proxy"})
			config.Register = proxy.Register()
			origin := rtctest.Start(t, config)
			proxy.AwaitOrigins(t, 1)
			edge := edgeBefore(t, proxy)
			publisher := rtctest.Publish(t, rtctest.Dial{URL: "http://" + edge.API + whip}) // straight through to the origin
			var viewers []*rtctest.Client
			for range 10 {
				viewers = append(viewers, rtctest.Play(t, rtctest.Dial{URL: "http://" + edge.API + whep}))
			}
			for _, v := range viewers {
				requireUnbroken(t, v, 100)
			}
			if n := origin.Sessions(); n != 2 {
				t.Errorf("%d sessions at the origin; want the publisher's and one for ten viewers", n)
			}
			if got := edge.Metric(t, "srsx_sessions", `kind="whep"`); got != 10 {
				t.Errorf("%v viewers are counted at the edge; want 10", got)
			}
			requireDeleted(t, viewers...)
			waittest.Within(t, 30*time.Second, "the edge stops fetching", func() bool { return origin.Sessions() == 1 })
			requireDeleted(t, publisher)
			requireNoWebRTC(t, edge, proxy)
		})
	}
}

// A WebRTC viewer at an edge needs no new signalling when the upstream peer dies.
func TestEdgeReplacesALostUpstreamOfWebRTC(t *testing.T) {
	t.Parallel()
	proxies := map[string]*peertest.Peer{}
	var list []*peertest.Peer
	first := peertest.Start(t, peertest.Options{Node: "up1"})
	origin := rtctest.Start(t, rtctest.Config{Register: first.Register()})
	first.AwaitOrigins(t, 1)
	second := peertest.Start(t, peertest.Options{Node: "up2", Config: fmt.Sprintf(
		"origins:\n  - {id: o, address: 127.0.0.1, rtmp: [%q], api: [%q], rtc: [%q]}\n", origin.API(), origin.API(), origin.RTC())})
	for _, p := range []*peertest.Peer{first, second} {
		proxies[p.Node] = p
		list = append(list, p)
	}
	edge := edgeBefore(t, list...)
	rtctest.Publish(t, rtctest.Dial{URL: "http://" + origin.API() + whip})
	viewer := rtctest.Play(t, rtctest.Dial{URL: "http://" + edge.API + whep})
	requireUnbroken(t, viewer, 100)
	used := edge.Placements(t)["live/cam"].Origin
	proxies[used].Kill()
	before := viewer.Received()
	last := before[len(before)-1].Number
	waittest.Within(t, 30*time.Second, "packets through the other peer", func() bool {
		all := viewer.Received()
		return all[len(all)-1].Number > last+1000
	})
	all := viewer.Received()
	for i, got := range all[1:] {
		if got.Sequence != all[i].Sequence+1 {
			t.Fatalf("packet %d has sequence %d, the one before %d; want none to be missed", i, got.Sequence, all[i].Sequence)
		}
	}
	if status := viewer.Delete(t, viewer.Resource); status != http.StatusOK {
		t.Errorf("DELETE = %d", status)
	}
}

func TestEdgePassesOnARefusalByWebRTC(t *testing.T) {
	t.Parallel()
	proxy := peertest.Start(t, peertest.Options{Node: "proxy"})
	origin := rtctest.Start(t, rtctest.Config{Register: proxy.Register(), Bearer: "secret"})
	proxy.AwaitOrigins(t, 1)
	edge := edgeBefore(t, proxy)
	url := "http://" + edge.API + whep
	if c, err := rtctest.TryPlay(t, rtctest.Dial{URL: url, Bearer: "wrong"}); err == nil || c.Reply.Status != http.StatusUnauthorized {
		t.Errorf("a wrong token = %d, %v; want the origin's 401", c.Reply.Status, err)
	}
	if _, err := rtctest.TryPlay(t, rtctest.Dial{URL: url, Bearer: "secret"}); err != nil {
		t.Errorf("the right token: %v", err)
	}
	var tokens []string
	for _, request := range origin.Seen(http.MethodPost) {
		if token := request.Header.Get("Authorization"); token != "" { // the shared pull has none
			tokens = append(tokens, token)
		}
	}
	if got, want := strings.Join(tokens, ", "), "Bearer wrong, Bearer secret"; got != want {
		t.Errorf("the origin got %q; want %q", got, want)
	}
}
