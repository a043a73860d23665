//go:build full && linux

package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/netns"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// An edge that is given only hosts discovers their ports. It fails over from a hung or unreachable
// upstream, although no connection closes.
func TestEdgeReplacesUpstreamsThatFallSilent(t *testing.T) {
	t.Parallel()
	lan := netns.New(t)
	crowd := lan.Host(t)
	origin := origintest.Start(t, origintest.Config{Host: lan.Host(t)})
	config := fmt.Sprintf("origins: [{id: o, rtmp: [%q], http: [%q]}]\n", origin.RTMP(), origin.HTTP())
	hosts := make(map[string]*netns.Host)
	peers := make(map[string]*peertest.Peer)
	var addresses []string
	for i := range 2 {
		host := lan.Host(t)
		addresses = append(addresses, host.IP())
		hosts[host.IP()] = host
		peers[host.IP()] = peertest.Start(t, peertest.Options{Node: fmt.Sprintf("proxy%d", i+1), Host: host, Config: config})
	}
	at := lan.Host(t)
	edge := peertest.Start(t, peertest.Options{Node: "edge", Host: at, Flags: []string{"-role", "edge", "-upstream", strings.Join(addresses, ",")}})

	from := func(addr string) mediatest.Target { return mediatest.Target{Addr: addr, App: "live", From: crowd} }
	encoder := publish(t, from(origin.RTMP()), "cam")
	go encoder.Send(t.Context(), mediatest.NewPattern("cam")) //nolint:errcheck // it ends with the test
	player, err := mediatest.Dial(t.Context(), from(edge.RTMP))
	if err != nil {
		t.Fatal(err)
	}
	defer player.Close()
	err = player.Play("cam")
	if err != nil {
		t.Fatal(err)
	}
	browser := http.Client{Transport: &http.Transport{DialContext: crowd.DialContext, DisableKeepAlives: true}}
	requirePlaylist := func() {
		t.Helper()
		waittest.Within(t, 30*time.Second, "a playlist at the edge", func() bool {
			response, failed := browser.Get("http://" + edge.HTTP + "/live/cam.m3u8")
			if failed != nil {
				t.Fatal(failed)
			}
			_ = response.Body.Close()
			return response.StatusCode == http.StatusOK
		})
	}
	requirePlaylist()
	for _, silence := range []struct {
		name       string
		begin, end func(host string)
	}{
		{"stopped", func(host string) { peers[host].Signal(t, syscall.SIGSTOP) }, func(host string) { peers[host].Signal(t, syscall.SIGCONT) }},
		{"cut off", func(host string) { hosts[host].Cut(t, at) }, func(host string) { hosts[host].Heal(t) }},
		{"killed", func(host string) { peers[host].Kill() }, func(string) {}},
	} {
		err = readPastOutage(player.NextTag)
		if err != nil {
			t.Fatalf("before one is %s: %v", silence.name, err)
		}
		used := edge.Placements(t)["live/cam"].Origin
		if peers[used] == nil {
			t.Fatalf("the stream comes from %q; want one of %v", used, addresses)
		}
		silence.begin(used)
		began := time.Now()
		waittest.Within(t, 30*time.Second, "the stream through the other", func() bool {
			now := edge.Placements(t)["live/cam"].Origin
			return now != "" && now != used
		})
		t.Logf("%s: replaced after %v", silence.name, time.Since(began).Round(100*time.Millisecond))
		requirePlaylist()
		silence.end(used)
	}
	err = readPastOutage(player.NextTag)
	if err != nil {
		t.Errorf("at last: %v", err)
	}
}
