//go:build full

package e2e

import (
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

const (
	whip = "/rtc/v1/whip/?app=live&stream=cam"
	whep = "/rtc/v1/whep/?app=live&stream=cam"
)

// requireUnbroken waits for n more packets and requires them in order, without gaps.
func requireUnbroken(t *testing.T, player *rtctest.Client, n int) {
	t.Helper()
	before := len(player.Received())
	waittest.Within(t, 30*time.Second, "packets at the player", func() bool { return len(player.Received()) >= before+n })
	all := player.Received()
	for i, got := range all[1:] {
		if last := all[i]; got.Sequence != last.Sequence+1 || got.Number != last.Number+1 {
			t.Fatalf("packet %d has sequence %d, number %d; the one before %d, %d", i, got.Sequence, got.Number, last.Sequence, last.Number)
		}
	}
}

// requireDeleted deletes sessions and requires that each existed.
func requireDeleted(t *testing.T, clients ...*rtctest.Client) {
	t.Helper()
	for _, c := range clients {
		if status := c.Delete(t, c.Resource); status != http.StatusOK {
			t.Errorf("DELETE %s = %d; want 200", c.Resource, status)
		}
	}
}

// requireNoWebRTC waits until no session and no flow is left at any peer.
func requireNoWebRTC(t *testing.T, peers ...*peertest.Peer) {
	t.Helper()
	for _, p := range peers {
		waittest.Eventually(t, "no session is left at "+p.Node, func() bool {
			return p.Metric(t, "srsx_sessions", "whip")+p.Metric(t, "srsx_sessions", "whep")+p.Metric(t, "srsx_webrtc_flows", "") == 0
		})
	}
}

func TestWHIPAndWHEPThroughAPeer(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]rtctest.Config{
		"as SRS": {}, "credentials of its own": {OwnCredentials: true}, "full ICE": {Full: true}, "TCP only": {TCPOnly: true},
	} {
		t.Run(name, func(t *testing.T) {
			peer := peertest.Start(t, peertest.Options{})
			config.Register = peer.Register()
			origin := rtctest.Start(t, config)
			peer.AwaitOrigins(t, 1)
			publisher := rtctest.Publish(t, rtctest.Dial{URL: "http://" + peer.API + whip})
			player := rtctest.Play(t, rtctest.Dial{URL: "http://" + peer.API + whep})
			requireUnbroken(t, player, 100)
			requireDeleted(t, player, publisher)
			if n := origin.Sessions(); n != 0 {
				t.Errorf("%d sessions at the origin after DELETE; want none", n)
			}
			requireNoWebRTC(t, peer)
		})
	}
}

// Browsers allow the camera only on HTTPS pages, which can call only HTTPS URLs.
func TestWHIPAndWHEPByHTTPS(t *testing.T) {
	t.Parallel()
	ca := tlstest.NewCA(t)
	file := filepath.Join(t.TempDir(), "cert.pem")
	ca.Issue(t, file, "127.0.0.1")
	peer := peertest.Start(t, peertest.Options{Flags: []string{"-cert", file, "-tls-only", "api"}})
	rtctest.Start(t, rtctest.Config{Register: peer.Register()})
	peer.AwaitOrigins(t, 1)
	publisher := rtctest.Publish(t, rtctest.Dial{URL: "https://" + peer.API + whip, Trust: ca.Trust("127.0.0.1")})
	player := rtctest.Play(t, rtctest.Dial{URL: "https://" + peer.API + whep, Trust: ca.Trust("127.0.0.1")})
	requireUnbroken(t, player, 100)
	requireDeleted(t, player, publisher)
	requireNoWebRTC(t, peer)
}

func TestWebRTCAtThreePeers(t *testing.T) {
	t.Parallel()
	requireWebRTCAtThreePeers(t, startFleet(t, 3))
}

// requireWebRTCAtThreePeers uses a different peer for signalling, media and DELETE.
func requireWebRTCAtThreePeers(t *testing.T, f *fleet) {
	t.Helper()
	for name, config := range map[string]rtctest.Config{
		"as SRS": {}, "credentials of its own": {OwnCredentials: true}, "full ICE": {Full: true},
	} {
		var server string
		t.Run(name, func(t *testing.T) {
			config.Register = f.peers[0].Register()
			origin := rtctest.Start(t, config)
			server = origin.Server()
			for _, p := range f.peers {
				waittest.Within(t, 30*time.Second, "the origin is up at "+p.Node, func() bool { return p.Origins(t)[server].State == "up" })
			}

			a := f.peers[0]
			b := f.peers[1]
			c := f.peers[2]
			publisher := rtctest.Publish(t, rtctest.Dial{URL: "http://" + a.API + whip, Answer: rtctest.MediaAt(a.RTC, b.RTC)})
			player := rtctest.Play(t, rtctest.Dial{URL: "http://" + c.API + whep, Answer: rtctest.MediaAt(c.RTC, a.RTC)})
			requireUnbroken(t, player, 100)
			// The peer that carries the media is the one that has the session.
			waittest.Within(t, 10*time.Second, "sessions where the media is", func() bool {
				return b.Metric(t, "srsx_sessions", "whip") == 1 && a.Metric(t, "srsx_sessions", "whep") == 1 &&
					a.Metric(t, "srsx_sessions", "whip")+c.Metric(t, "srsx_sessions", "") == 0
			})
			for _, client := range []*rtctest.Client{player, publisher} {
				if status := client.Delete(t, client.ResourceAt(c.API)); status != http.StatusOK {
					t.Errorf("DELETE at a third peer = %d; want 200", status)
				}
			}
			if n := origin.Sessions(); n != 0 {
				t.Errorf("%d sessions at the origin after DELETE; want none", n)
			}
			requireNoWebRTC(t, f.peers...)

			// A stream that still has its placement when three origins stop is suspected of crashing them.
			a.CLI(t, "placement", "forget", "live/cam")
		})

		f.peers[0].CLI(t, "origin", "remove", server) // only now, or its next heartbeat would register it again
	}
}
