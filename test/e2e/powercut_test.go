//go:build full && linux

package e2e

import (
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

func TestPeerWaitsForItsNetwork(t *testing.T) {
	t.Parallel()

	host := publicHost(t, netns.New(t), 1)
	host.Configure(t, "addr flush dev $DEV")
	startWaiting := func(flags ...string) *peertest.Peer {
		p := peertest.Start(t, peertest.Options{Host: host, Flags: flags, NotReady: true})
		waittest.Eventually(t, "the peer says that it waits", func() bool { return strings.Contains(p.Output(), "waiting for the network") })

		return p
	}

	stopped := startWaiting("-lb", "redis", "-redis-host", "203.0.113.2")
	stopped.Signal(t, syscall.SIGTERM)
	if code := stopped.Code(t, 30*time.Second); code != 0 {
		t.Errorf("exit code after SIGTERM = %d; want 0", code)
	}

	p := startWaiting("-retry-join", "203.0.113.2")
	host.Configure(t, "addr add 203.0.113.1/24 dev $DEV")
	waittest.Eventually(t, "the peer runs at its new address", func() bool {
		_, members, _ := p.Try(t.Context(), http.MethodGet, "/api/v1/members", nil)
		return strings.Contains(string(members), "203.0.113.1:")
	})
}

func TestOriginWithoutAnAddressGetsThatOfItsHost(t *testing.T) {
	t.Parallel()

	h := startHosted(t, 3)
	own := h.hosts[0]
	own.Configure(t, "link add docker0 up type bridge", "addr add 172.17.0.1/16 dev docker0")
	shows := func(path, want string) {
		waittest.Eventually(t, path+" shows "+want, func() bool {
			_, answer := h.peers[1].Call(t, http.MethodGet, path, nil)
			return strings.Contains(answer, want)
		})
	}

	const local = "http://127.0.0.1:12025/api/v1/srs/register"
	for _, config := range []origintest.Config{
		{Host: own, IP: "127.0.0.1", Register: local},
		{Host: own, IP: "172.17.0.1", Register: local},
		{Host: own, IP: "fe80::1%eth0", Register: local},
		{Host: h.crowd, IP: "127.0.0.1", Register: h.peers[0].Register()},
	} {
		config.Interval = time.Second
		shows("/api/v1/origins", origintest.Start(t, config).RTMP())
	}

	onlyLoopback := map[string]any{"server": "a", "service": "s", "pid": "1", "ip": "127.0.0.1", "rtmp": []string{"127.0.0.1:1935"}}
	h.peers[0].Call(t, http.MethodPost, "/api/v1/srs/register", onlyLoopback)
	shows("/api/v1/doctor", "127.0.0.1:1935 leads to another server at each host")
}

func TestEncoderReturnsAfterItsPeerHasLostPower(t *testing.T) {
	t.Parallel()

	h := startHosted(t, 3)
	origintest.Start(t, origintest.Config{Register: h.peers[1].Register(), Interval: time.Second, Host: h.lan.Host(t), ListStreams: true, ListedExt: ".flv"})
	h.peers[0].AwaitOrigins(t, 1)

	publishAt := func(peer int) error {
		c, err := mediatest.Dial(t.Context(), h.live(peer))
		if err != nil {
			return err
		}
		t.Cleanup(c.Close)

		err = c.Publish("cam")
		if err == nil {
			go func() { _ = c.Send(t.Context(), mediatest.NewPattern("cam")) }()
		}

		return err
	}

	if err := publishAt(0); err != nil {
		t.Fatal(err)
	}
	waittest.Eventually(t, "the other peer knows the stream", func() bool { return len(h.peers[1].Placements(t)) == 1 })

	h.hosts[0].Configure(t, "route add blackhole "+h.hosts[1].IP(), "route add blackhole "+h.hosts[2].IP())
	if publishAt(1) == nil {
		t.Fatal("a rival took the stream from a peer that is only cut off")
	}
	waittest.Eventually(t, "the rival has left", func() bool { return h.peers[1].Metric(t, "srsx_sessions", `kind="rtmp"`) == 0 })

	h.hosts[0].Configure(t, "link set $DEV down")
	h.peers[0].Kill()
	if err := publishAt(1); err != nil {
		t.Fatalf("the encoder returns: %v", err)
	}
}
