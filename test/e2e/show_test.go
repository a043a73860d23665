//go:build full

package e2e

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

var timed = flag.Bool("timed", false, "also check how long failovers and drains take; needs an idle machine")

// requireTime logs a duration. With -timed it also checks it. `make explore` sets that flag for the
// tests whose names end in InTime, and runs them one at a time.
func requireTime(t *testing.T, what string, took, limit time.Duration) {
	t.Helper()
	test, _, _ := strings.Cut(t.Name(), "/")
	if !strings.HasSuffix(test, "InTime") {
		t.Fatalf("name this test %sInTime, or nothing checks its time", test)
	}
	t.Logf("%s: %v (target %v)", what, took.Round(time.Millisecond), limit)
	if *timed && took > limit {
		t.Errorf("%s missed its target", what)
	}
}

// srsStarter starts an origin that registers at a peer. vhost holds directives of SRS.
type srsStarter func(t *testing.T, peer *peertest.Peer, id, vhost string) srs

func startImitation(t *testing.T, peer *peertest.Peer, id, vhost string) srs {
	t.Helper()
	return imitateSRS(t, origintest.Config{Server: id, Register: peer.Register(), NoGOPCache: strings.Contains(vhost, srsNoGOPCache)})
}

// eachStarter runs a test with the imitation of SRS, and with SRS itself where SRS_BIN names it.
func eachStarter(t *testing.T, test func(t *testing.T, start srsStarter)) {
	t.Helper()
	t.Run("imitation", func(t *testing.T) { test(t, startImitation) })
	if os.Getenv("SRS_BIN") != "" {
		t.Run("SRS_BIN", func(t *testing.T) { test(t, startSRS) })
	}
}

const (
	// showOrigins has the purpose of srsConfig.
	showOrigins = "origins: [{id: origin-1, address: 127.0.0.1}, {id: origin-2, address: 127.0.0.1}, {id: origin-3, address: 127.0.0.1}]\n"
	twoCopies   = "rules: [{match: '*/live/*', copies: 2}]\n"
)

// show is cameras and screens that stay connected while their origins change.
type show struct {
	peer    *peertest.Peer   // takes the cameras and the commands
	outlets []*peertest.Peer // take the screens
	origins map[string]srs
	cameras []*camera
	screens []*screen
}

func newShow(peer *peertest.Peer, outlets ...*peertest.Peer) *show {
	return &show{peer: peer, outlets: outlets, origins: make(map[string]srs)}
}

// startShow runs a proxy with an edge in front of it.
func startShow(t *testing.T, config string, edgeFlags ...string) *show {
	t.Helper()
	proxy := peertest.Start(t, peertest.Options{Node: "proxy", Config: showOrigins + config})
	return newShow(proxy, proxy, startEdgeOf(t, proxy, edgeFlags...))
}

func startEdgeOf(t *testing.T, proxy *peertest.Peer, flags ...string) *peertest.Peer {
	t.Helper()
	return startInFrontOf(t, peertest.Options{Node: "edge", Flags: append([]string{"-role", "edge"}, flags...)}, asUpstream(proxy))
}

// addOrigins starts n more of origin-1, origin-2 and origin-3.
func (s *show) addOrigins(t *testing.T, start srsStarter, n int, vhost string) {
	t.Helper()
	for range n {
		id := fmt.Sprint("origin-", len(s.origins)+1)
		s.origins[id] = start(t, s.peer, id, vhost)
		waittest.Within(t, time.Minute, id+" is up", func() bool { return s.peer.Origins(t)[id].State == "up" })
	}
}

// addCameras publishes cam0, cam1 and so on, with key frames at different times.
func (s *show) addCameras(t *testing.T, n int) {
	t.Helper()
	for i := range uint32(n) {
		s.cameras = append(s.cameras, startCamera(t, s.peer.RTMP, fmt.Sprint("cam", i), i*7%groupFrames))
	}
}

// addScreens plays each camera n times, by RTMP and FLV at the outlets in turn.
func (s *show) addScreens(t *testing.T, n int) {
	t.Helper()
	screens := make([]*screen, n*len(s.cameras))
	var joining sync.WaitGroup
	for i, c := range s.cameras {
		for j := range n {
			turn := i/2*n + j // two origins take the cameras in turn, and each needs all kinds
			at := s.outlets[turn/2%len(s.outlets)]
			by := "RTMP"
			watch := watchRTMP
			if turn%2 == 1 {
				by = "FLV"
				watch = watchFLV
			}
			joining.Go(func() { screens[i*n+j] = startScreen(c, by+" at "+at.Node, watch(t, at, c.name)) })
		}
	}
	joining.Wait()
	if slices.Contains(screens, nil) {
		t.FailNow()
	}
	s.screens = append(s.screens, screens...)
	s.requireNoLoss(t, "at the start")
}

// playOn waits until every screen shows pictures that were taken after the call. It returns the
// frames that screens have lost, and the longest pause, since the last call.
func (s *show) playOn(t *testing.T, when string) (losses []string, longest time.Duration) {
	t.Helper()
	want := make([]uint32, len(s.screens))
	for i, screen := range s.screens {
		want[i] = screen.of.sent.Load() + videoRate/2
	}
	for i, screen := range s.screens {
		screen.await(t, want[i])
	}
	pauses := make(map[string]time.Duration) // by protocol and outlet
	for _, screen := range s.screens {
		screen.await(t, 0)
		lost, pause := screen.measure()
		if lost > 0 {
			losses = append(losses, fmt.Sprintf("%s lost %d", screen.label, lost))
		}
		_, kind, _ := strings.Cut(screen.label, " by ")
		longest = max(longest, pause)
		pauses[kind] = max(pauses[kind], pause.Round(time.Millisecond))
	}
	t.Logf("%s: %d encoders and %d players connected, %d players lost frames, longest pauses %v",
		when, len(s.cameras), len(s.screens), len(losses), pauses)
	return losses, longest
}

func (s *show) requireNoLoss(t *testing.T, when string) {
	t.Helper()
	if losses, _ := s.playOn(t, when); len(losses) > 0 {
		t.Errorf("%s: %s", when, strings.Join(losses, ", "))
	}
}

// originOfFirst returns the id of the first camera's origin.
func (s *show) originOfFirst(t *testing.T) string {
	t.Helper()
	return s.peer.Placements(t)["live/cam0"].Origin
}

// awaitPublishers waits until some origins themselves list n published streams in total.
func (s *show) awaitPublishers(t *testing.T, n int, ids ...string) {
	t.Helper()
	waittest.Within(t, time.Minute, fmt.Sprintf("%d publishers at %v", n, ids), func() bool {
		time.Sleep(50 * time.Millisecond) // long lists are costly
		total := 0
		for _, id := range ids {
			total += s.origins[id].publishers(t)
		}
		return total == n
	})
}

// drain empties an origin and returns how long that took.
func (s *show) drain(t *testing.T, id string) time.Duration {
	t.Helper()
	if s.origins[id].publishers(t) == 0 {
		t.Fatalf("%s has no stream to move", id)
	}
	began := time.Now()
	must(t, s.peer, "origin", "drain", id)
	s.awaitPublishers(t, 0, id)
	return time.Since(began)
}

// otherOrigin returns origin-2 for origin-1, and origin-1 for any other.
func otherOrigin(id string) string {
	if id == "origin-1" {
		return "origin-2"
	}
	return "origin-1"
}
