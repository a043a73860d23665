//go:build full && linux

package e2e

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

// recordHooks returns a configuration whose publish hooks write their actions to a log.
func recordHooks(t *testing.T) (config string, actions *proxytest.Log) {
	t.Helper()
	actions = &proxytest.Log{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(actions, r.URL.Path)
		_, _ = io.WriteString(w, "0")
	}))
	t.Cleanup(server.Close)
	return fmt.Sprintf("hooks: {on_publish: [%q], on_unpublish: [%q]}\n", server.URL+"/publish", server.URL+"/unpublish"), actions
}

func TestStreamOutlivesItsOriginInACluster(t *testing.T) {
	t.Parallel()
	eachStarter(t, func(t *testing.T, start srsStarter) {
		t.Helper()
		hooks, actions := recordHooks(t)
		f := startFleetOf(t, 3, peertest.Cluster{Config: showOrigins + hooks, Flags: []string{"-publisher-grace", "2m"}})
		leader := f.leader(t, 0)
		s := newShow(f.peers[(leader+1)%3], f.peers[(leader+2)%3], f.peers[leader], edgeOf(t, f))
		s.addOrigins(t, start, 2, srsFLV)
		s.addCameras(t, 1)
		s.addScreens(t, 6)
		s.moveThenKill(t)
		if got := actions.String(); got != "/publish" {
			t.Errorf("hook calls: %s; want one publish", got)
		}
		s.cameras[0].unpublish(t)
		waittest.Within(t, time.Minute, "one unpublish", func() bool { return actions.String() == "/publish/unpublish" })
		s.screens = s.screens[1:2] // SRS tells only its HTTP players of an end
		s.awaitEnd(t)              // without the grace
	})
}

func TestStreamOutlivesItsOriginWithRedis(t *testing.T) {
	t.Parallel()
	f := startRedisFleet(t, redistest.Start(t), 2)
	s := newShow(f.peers[1], f.peers...)
	s.addOrigins(t, startImitation, 2, "")
	s.addCameras(t, 2)
	s.addScreens(t, 4)
	s.moveThenKill(t)
}

func TestStreamOutlivesADrainThatLosesItsLeader(t *testing.T) {
	t.Parallel()
	f := startFleetOf(t, 3, peertest.Cluster{Config: twoCopies})
	leader := f.leader(t, 0)
	s := newShow(f.peers[(leader+1)%3], f.peers[(leader+2)%3])
	s.addOrigins(t, startImitation, 2, "")
	s.addCameras(t, 6)
	s.awaitCopies(t, "origin-1", "origin-2")
	s.addOrigins(t, startImitation, 1, "")
	s.addScreens(t, 2)
	must(t, s.peer, "origin", "drain", "origin-1")
	waittest.Within(t, time.Minute, "the first move", func() bool { return s.origins["origin-3"].publishers(t) > 0 })
	f.peers[leader].Kill()
	s.awaitPublishers(t, 0, "origin-1")
	s.awaitCopies(t, "origin-2", "origin-3")
	s.requireNoLoss(t, "after the drain")
}

// The sessions stay in the old process.
func TestStreamOutlivesItsOriginAfterAHotRestart(t *testing.T) {
	t.Parallel()
	p := install(t, peertest.Options{})
	s := newShow(p.Peer, p.Peer)
	s.addOrigins(t, startImitation, 2, "")
	s.addCameras(t, 2)
	s.addScreens(t, 2)
	p.restart(t)
	s.addScreens(t, 2)
	s.moveThenKill(t)
}

// returnAt connects the first camera again three seconds later, and requires that the screens play on.
func (s *show) returnAt(t *testing.T, at *peertest.Peer, when string) {
	t.Helper()
	time.Sleep(3 * time.Second)
	s.cameras[0] = startCamera(t, at.RTMP, "cam0", (s.cameras[0].sent.Load()/groupFrames+10)*groupFrames)
	for _, screen := range s.screens {
		screen.of = s.cameras[0]
	}
	s.playOn(t, when)
}

func TestPlayersOutliveTheirEncodersConnection(t *testing.T) {
	t.Parallel()
	eachStarter(t, func(t *testing.T, start srsStarter) {
		t.Helper()
		const grace = 8 * time.Second
		f := startFleetOf(t, 3, peertest.Cluster{Config: showOrigins, Flags: []string{"-publisher-grace", grace.String()}})
		s := newShow(f.peers[0], f.peers[2], edgeOf(t, f))
		s.addOrigins(t, start, 2, srsFLV)
		s.addCameras(t, 1)
		s.addScreens(t, 4)
		if publishOnce(t, live(f.peers[1].RTMP), "cam0") == nil {
			t.Fatal("a second encoder took over a healthy stream")
		}
		s.requireNoLoss(t, "after a second encoder")
		s.cameras[0].Close()
		s.returnAt(t, f.peers[1], "after a closed connection")
		s.cameras[0].pause()
		s.returnAt(t, f.peers[0], "after a silent connection")

		s.screens = s.screens[1:2] // SRS tells only its HTTP players of an end
		began := time.Now()
		s.cameras[0].Close()
		s.awaitEnd(t)
		if took := time.Since(began); took < grace-time.Second {
			t.Errorf("the player ended after %v; want %v", took, grace)
		}
	})
}

func TestSRSIsUpgradedByTheCommandsOfTheDocs(t *testing.T) {
	t.Parallel()
	eachStarter(t, func(t *testing.T, start srsStarter) {
		t.Helper()
		s := startShow(t, "")
		s.addOrigins(t, start, 2, srsFLV)
		s.addCameras(t, 6)
		s.addScreens(t, 4)

		script := "PATH=$PWD/bin:$PATH; " + standIns(t) + commandBlocks(t, upgradeGuide, "## Upgrade all with a script")[0]
		desk := peertest.NewTerminal(t, nil)
		loop := peertest.Run(t, peertest.Command{
			Path: "bash", Args: []string{"-c", script},
			Dir: desk.Dir, Env: []string{"SRSX_ADDR=http://" + s.peer.System},
		})
		for _, id := range slices.Sorted(maps.Keys(s.origins)) {
			waittest.Within(t, time.Minute, "the turn of "+id, func() bool { return strings.Contains(loop.Output(), "ssh "+id) })
			if n := s.origins[id].publishers(t); n > 0 {
				t.Errorf("%s is restarted with %d publishers", id, n)
			}
			s.origins[id].upgrade()
			desk.Shell(t, "touch "+id+".done")
		}
		if code := loop.Code(t, time.Minute); code != 0 {
			t.Errorf("the loop ended with %d", code)
		}
		s.peer.AwaitOrigins(t, 2)
		s.requireNoLoss(t, "after the upgrade")
	})
}
