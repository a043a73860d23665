//go:build full

package e2e

import (
	"encoding/json"
	"regexp"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

// Beyond 16 peers, a question about a stream goes only to its holders. Clients must not notice.
func TestLargeClusterAsksTheHoldersOfAStream(t *testing.T) {
	t.Parallel()
	large(t)
	f := startFleetOf(t, 18, peertest.Cluster{Config: showOrigins})
	useThreePeers(t, f)
}

// Redis carries the questions, so the test can see which peers get them.
func TestLargeFleetLeavesItsOtherPeersAlone(t *testing.T) {
	t.Parallel()
	large(t)
	server := redistest.Start(t)
	f := startFleetOf(t, 18, peertest.Cluster{Redis: server.Addr, Config: showOrigins})
	subscription := server.PSubscribe(t.Context(), "srsx:*:peer:*")
	about := regexp.MustCompile(`"(hls_playlist|ended|evict|relayed|sessions)"`)
	asked := make(map[string]map[string]bool) // channels by question
	var listening sync.WaitGroup
	listening.Go(func() {
		for received := range subscription.Channel() {
			var m struct {
				Kind string
				Body []byte
			}
			_ = json.Unmarshal([]byte(received.Payload), &m) // the checks below fail without a question
			if question := string(about.Find(m.Body)); m.Kind == "media" && question != "" {
				if asked[question] == nil {
					asked[question] = make(map[string]bool)
				}
				asked[question][received.Channel] = true
			}
		}
	})
	useThreePeers(t, f)
	_ = subscription.Close()
	listening.Wait()
	for _, question := range []string{`"hls_playlist"`, `"ended"`, `"evict"`, `"relayed"`, `"sessions"`} {
		if n := len(asked[question]); n == 0 || n > 3 {
			t.Errorf("%s went to %d peers; want some of the three that had the stream", question, n)
		}
	}
}

// useThreePeers causes each kind of question about a stream, with clients at the first three peers.
func useThreePeers(t *testing.T, f *fleet) {
	t.Helper()
	three := &fleet{peers: f.peers[:3]}
	t.Run("WebRTC", func(t *testing.T) { requireWebRTCAtThreePeers(t, three) })
	t.Run("HLS", func(t *testing.T) { requireSequenceContinues(t, three) })
	must(t, f.peers[0], "origin", "remove", "a")
	must(t, f.peers[0], "origin", "remove", "b")
	t.Run("an encoder returns", func(t *testing.T) {
		s := newShow(f.peers[0], f.peers[2])
		s.addOrigins(t, startImitation, 1, srsFLV)
		s.addCameras(t, 1)
		s.addScreens(t, 2)
		startCamera(t, s.origins["origin-1"].rtmp, "found", 0)
		waittest.Within(t, time.Minute, "the origin's own stream is found", func() bool { return s.peer.Placements(t)["live/found"].Origin != "" })
		s.cameras[0].pause()
		s.returnAt(t, f.peers[1], "after a silent connection")
	})
}
