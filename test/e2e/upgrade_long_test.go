//go:build full && linux && long

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"srsx/proxy/admin/client"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

// oldFleet is a fleet that starts on the last release, built from the git history.
type oldFleet struct {
	*fleet

	binary    string       // of the peers that start from now on
	installed []*installed // in the order of their start
}

// startOldFleet runs three peers, or one if the backend is memory.
func startOldFleet(t *testing.T, backend string) *oldFleet {
	t.Helper()
	return startOldFleetWith(t, backend, "")
}

// startOldFleetWith also gives each peer a configuration file with this text.
func startOldFleetWith(t *testing.T, backend, config string) *oldFleet {
	t.Helper()
	f := &oldFleet{binary: peertest.BuildCommit(t, peertest.LastRelease)}
	c := peertest.Cluster{Config: config, Launch: func(o peertest.Options) *peertest.Peer {
		o.Binary = f.binary
		p := install(t, o)
		f.installed = append(f.installed, p)
		return p.Peer
	}}
	switch backend {
	case "raft":
		f.fleet = startFleetOf(t, 3, c)
	case "redis":
		c.Redis = redistest.Start(t).Addr
		f.fleet = startFleetOf(t, 3, c)
	default:
		f.fleet = &fleet{Cluster: c, peers: []*peertest.Peer{c.Start(t, peertest.Options{})}}
	}
	return f
}

// upgrade replaces the binary with the current one and restarts the peer by SIGUSR2.
func (p *installed) upgrade(t *testing.T) {
	t.Helper()
	p.restartInto(t, peertest.Binary())
}

func (p *installed) restartInto(t *testing.T, binary string) {
	t.Helper()
	p.replace(t, binary)
	p.restart(t)
	p.AwaitReady(t)
	if running, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", p.pid)); running != binary {
		t.Fatalf("%s runs %q, %v; want %s", p.Node, running, err, binary)
	}
}

// requirePlacements checks that every peer has the streams on the same origins, in the same epochs.
func (f *oldFleet) requirePlacements(t *testing.T, want map[string]peertest.PlacementState) {
	t.Helper()
	if len(want) == 0 {
		t.Fatal("no placements to compare")
	}
	for _, p := range f.peers {
		got := p.Placements(t)
		for name, was := range want {
			if now := got[name]; now.Origin != was.Origin || now.Epoch != was.Epoch {
				t.Errorf("%s at %s = %+v; want %+v", name, p.Node, now, was)
			}
		}
	}
}

// requireNewStreams publishes a new stream at each peer and plays it at the next.
func (f *oldFleet) requireNewStreams(t *testing.T, prefix string) {
	t.Helper()
	for i, p := range f.peers {
		awaitPublishing(t, startEncoders(t, live(p.RTMP), prefix+p.Node, 1))
		requireNoLoss(t, startViewers(t, live(f.peers[(i+1)%len(f.peers)].RTMP), prefix+p.Node, 1), 5)
	}
}

// requireHealthAcrossReleases needs a fleet in which only the first peer is upgraded.
func (f *oldFleet) requireHealthAcrossReleases(t *testing.T) {
	t.Helper()
	for i, name := range []string{"at-new", "at-old"} {
		awaitPublishing(t, []*encoder{startEncoder(t, live(f.peers[i].RTMP), name)})
	}
	awaitReport(t, f.peers[0], "live/at-new", func(r client.HealthReport) bool { return r.BitRate > 0 })
	awaitReport(t, f.peers[0], "live/at-old", func(r client.HealthReport) bool { return r.BitRate > 0 && r.Peer == f.peers[1].Node })
}

// Each peer makes a hot restart into this release, and then each goes back.
func TestUpgradeLosesNoFrame(t *testing.T) {
	t.Parallel()
	heavy(t)
	for _, backend := range []string{"memory", "raft", "redis"} {
		t.Run(backend, func(t *testing.T) {
			// As with the defaults, a client must outwait a split vote. These peers vote again only after 5 to 10 s.
			f := startOldFleetWith(t, backend, "place-timeout: 15s\n")
			register(t, f.fleet, "o1", "o2")
			var encoders []*encoder
			var viewers []*viewer
			for i, p := range f.installed {
				published, played := p.startFlows(t, p.Node+"-", 4)
				encoders = append(encoders, published...)
				viewers = slices.Concat(viewers, played, startViewers(t, live(f.peers[(i+1)%len(f.peers)].RTMP), p.Node+"-", 4))
			}
			requireNoLoss(t, viewers, 10)
			placements := f.peers[0].Placements(t)
			master := "http://" + f.peers[0].HTTP + "/live/peer1-000.m3u8"
			awaitOK(t, master)
			playlist := lastOf(t, master) // carries a hint that the old release signed

			for i, binary := range []string{peertest.Binary(), f.binary} {
				for _, p := range f.installed {
					stage := fmt.Sprint(p.Node, "-stage", i)
					clients := p.call(t, stage)
					p.restartInto(t, binary)
					clients.awaitMore(t)
					clients.requireServed(t)
					f.requireNewStreams(t, "after-"+stage)
					f.requirePlacements(t, placements)
					requireNoLoss(t, viewers, 10)
				}
				if len(get(t, lastOf(t, playlist))) == 0 {
					t.Error("the segment of an HLS player from before the upgrade is empty")
				}
			}
			requireUncut(t, encoders)
		})
	}
}

func TestUpgradeKeepsUDPFlows(t *testing.T) {
	t.Parallel()
	heavy(t)
	p := install(t, peertest.Options{
		Binary: peertest.BuildCommit(t, peertest.LastRelease),
		Config: srtOrigins(srttest.StartOrigin(t, srttest.OriginConfig{})),
	})
	rtctest.Start(t, rtctest.Config{Register: p.Register()})
	p.AwaitOrigins(t, 2)
	flows := startUDPFlows(t, p.Peer, p.Peer)
	p.upgrade(t)
	requireAllFlowing(t, startWebRTCFlows(t, p.Peer, p.Peer, "late", 1), 20)
	flows.requireNoLoss(t)
}

func TestUpgradeLetsEitherReleaseLead(t *testing.T) {
	t.Parallel()
	heavy(t)
	f := startOldFleet(t, "raft")
	f.installed[0].upgrade(t)
	f.awaitMembers(t, 3)
	requireWebRTCAtThreePeers(t, f.fleet)
	register(t, f.fleet, "o1", "o2")
	f.requireHealthAcrossReleases(t)
	for i, leader := range f.peers[:2] {
		if f.leader(t, i) != i {
			must(t, leader, "raft", "transfer-leader", "-to", leader.Node)
		}
		waittest.Within(t, 30*time.Second, leader.Node+" leads", func() bool { return f.leader(t, i) == i })
		f.requireNewStreams(t, "under-"+leader.Node)

		// Each release restores the other's backup, which the followers then load as a snapshot.
		placements := leader.Placements(t)
		backup := filepath.Join(t.TempDir(), "backup")
		must(t, f.peers[1-i], "snapshot", "save", backup)
		must(t, leader, "snapshot", "restore", backup)
		f.requireNewStreams(t, "restored-"+leader.Node)
		f.requirePlacements(t, placements)
	}
}

// All peers are killed, so the state can only come from the files of the other release.
func TestUpgradeByAStopHasAWayBack(t *testing.T) {
	t.Parallel()
	heavy(t)
	f := startOldFleet(t, "raft")
	register(t, f.fleet, "o1", "o2")
	for i, binary := range []string{peertest.Binary(), f.binary} {
		weight := 7 + i
		must(t, f.peers[0], "origin", "weight", "o1", strconv.Itoa(weight))
		f.requireNewStreams(t, fmt.Sprintf("before%d-", i))
		placements := f.peers[0].Placements(t)
		for _, p := range f.peers {
			p.Kill()
		}
		f.binary = binary
		f.startAllAgain(t)
		f.requireNewStreams(t, fmt.Sprintf("after%d-", i))
		f.requirePlacements(t, placements)
		for _, p := range f.peers {
			if got := p.Origins(t)["o1"].Weight; got != weight {
				t.Errorf("weight of o1 at %s = %d; want %d", p.Node, got, weight)
			}
		}
	}
}

func TestUpgradeFromAnOlderReleaseLeavesItServing(t *testing.T) {
	t.Parallel()
	heavy(t)

	old := filepath.Join(t.TempDir(), "srsx")
	inCheckout(t, "go build -ldflags '-w -X main.version=v0.6.0' -o "+old+" ./cmd/srsx")

	p := install(t, peertest.Options{Binary: old})
	origintest.Start(t, origintest.Config{Server: "o1", Register: p.Register(), Interval: time.Second})
	p.AwaitOrigins(t, 1)
	encoders, viewers := p.startFlows(t, "s", 1)

	p.replace(t, peertest.Binary())
	p.Signal(t, syscall.SIGUSR2)
	waittest.Eventually(t, "the hot restart is refused", func() bool {
		log := p.log(t)
		return strings.Contains(log, "no hot restart from v0.6.0") && strings.Contains(log, "not restarted, this process goes on")
	})

	requireNoLoss(t, viewers, 10)
	requireUncut(t, encoders)
}
