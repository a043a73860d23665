//go:build full

package e2e

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/waittest"
)

// eachGroup runs a test with n peers that agree by Raft, and with n that use Redis.
func eachGroup(t *testing.T, n int, like peertest.Cluster, test func(t *testing.T, f *fleet)) {
	t.Helper()
	t.Run("raft", func(t *testing.T) { test(t, startFleetOf(t, n, like)) })
	t.Run("redis", func(t *testing.T) {
		like.Redis = redistest.Start(t).Addr
		test(t, startFleetOf(t, n, like))
	})
}

// The request goes to the viewer's edge alone, which the Location names.
func TestViewerOfAnEdgeIsDeletedAtAnotherPeer(t *testing.T) {
	t.Parallel()
	eachGroup(t, 3, peertest.Cluster{Flags: []string{"-role", "both"}}, func(t *testing.T, f *fleet) {
		t.Helper()
		origin := rtctest.Start(t, rtctest.Config{Register: f.peers[0].Register()})
		home := f.peers[0]
		home.AwaitOrigins(t, 1)
		rtctest.Publish(t, rtctest.Dial{URL: "http://" + origin.API() + whip})
		viewer := rtctest.Play(t, rtctest.Dial{URL: "http://" + home.API + whep})
		isListed := func() bool { return strings.Contains(must(t, home, "session", "list"), " whep ") }
		waittest.Eventually(t, "the viewer plays", func() bool { return len(viewer.Received()) > 0 && isListed() })

		if status := viewer.Delete(t, viewer.ResourceAt(f.peers[1].API)); status != http.StatusOK {
			t.Fatalf("DELETE = %d", status)
		}
		waittest.Within(t, 10*time.Second, "the session ends", func() bool { return !isListed() })
	})
}

// Beyond 16 peers only three keep a viewer, so most have to ask.
func TestViewerWithAnExpiredAddressReconnectsAnywhereInALargeCluster(t *testing.T) {
	t.Parallel()
	large(t)
	eachGroup(t, 18, peertest.Cluster{Config: publishedOrigin(t) + accessRules}, func(t *testing.T, f *fleet) {
		t.Helper()
		for _, p := range f.peers {
			p.AwaitOrigins(t, 1)
		}
		signed := signAt(t, f.peers[0], "live/cam", "-for", "6s")
		play := func(p *peertest.Peer, client string) error {
			return admitted(t, "http://"+p.HTTP+"/live/cam.flv?"+signed.Query, http.Header{"X-Forwarded-For": {client}})
		}
		if err := play(f.peers[0], "203.0.113.1"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Until(signed.Expires) + time.Second)
		for _, p := range f.peers {
			if viewer, stranger := play(p, "203.0.113.1"), play(p, "203.0.113.2"); viewer != nil || stranger == nil {
				t.Errorf("%s: the viewer gets %v, and a new client %v", p.Node, viewer, stranger)
			}
		}
	})
}
