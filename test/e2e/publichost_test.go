//go:build full && linux

package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/netns"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// publicHost returns a host with a Docker bridge listed before its public address.
func publicHost(t *testing.T, lan *netns.Network, n int) *netns.Host {
	t.Helper()
	h := lan.Host(t)
	h.SetIP(t, fmt.Sprint("203.0.113.", n))
	h.Configure(t, "link add docker0 up type bridge", "addr add 172.17.0.1/16 dev docker0")
	return h
}

func TestRentedHostsNeedNoAddressConfigured(t *testing.T) {
	t.Parallel()
	lan := netns.New(t)
	hosts := []*netns.Host{publicHost(t, lan, 1), publicHost(t, lan, 2), publicHost(t, lan, 3)}
	hosts[1].Configure(t, "link add storage up type bridge", "addr add 10.99.0.2/24 dev storage") // leads to no peer
	hosts[0].Configure(t, "addr add 203.0.113.101/24 dev $DEV")
	f := &fleet{}
	for i, flags := range [][]string{
		{"-bootstrap-expect", "1", "-rtmp", "203.0.113.101:11935", "-retry-join", hosts[1].IP() + "," + hosts[2].IP()},
		{"-retry-join", hosts[0].IP(), "-role", "edge"},
		{"-retry-join", hosts[0].IP(), "-role", "edge"},
	} {
		f.peers = append(f.peers, peertest.Start(t, peertest.Options{
			Node: fmt.Sprint("peer", i+1), Host: hosts[i], Flags: flags, Config: map[bool]string{true: "limits: {sessions_per_client: 1}"}[i == 0],
		}))
	}
	f.awaitMembers(t, 3)

	// The heartbeat of the README goes to loopback and names the public address.
	origintest.Start(t, origintest.Config{Host: hosts[0], Register: "http://127.0.0.1:12025/api/v1/srs/register", Interval: time.Second})
	f.peers[1].AwaitOrigins(t, 1)

	// An edge finds the listener at the address it is bound to, and is not limited as one client.
	for _, name := range []string{"one", "two", "three"} {
		to := live(f.peers[1].RTMP)
		to.From = hosts[2]
		c, err := mediatest.Dial(t.Context(), to)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		err = c.Play(name)
		if err != nil {
			t.Fatalf("play %s at the edge: %v", name, err)
		}
	}
	if got := f.peers[0].Metric(t, "srsx_sessions", `kind="rtmp"`); got != 3 {
		t.Errorf("the proxy carries %v sessions of the edge; want 3", got)
	}

	// Another host may not register this one's address, and any peer says so.
	origintest.Start(t, origintest.Config{Host: hosts[2], IP: hosts[0].IP(), DeviceID: "stray", Register: f.peers[0].Register(), Interval: time.Second})
	waittest.Within(t, 30*time.Second, "the refusal is shown", func() bool {
		_, answer := f.peers[1].Call(t, http.MethodGet, "/api/v1/registrations/refused", nil)
		return strings.Contains(answer, "stray") && strings.Contains(answer, "add 203.0.113.1 to -origin-allow")
	})
}
