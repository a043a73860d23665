//go:build full && linux

package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/netns"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

// freezeTime is the least time for which a peer stands still.
const freezeTime = 4 * time.Second

// venue is a fleet with its origin, each on a host of its own, and the fault that a plan has for it.
type venue struct {
	ticketPlan

	lan     *netns.Network
	crowd   *netns.Host // where encoders, viewers and the hook are
	origin  *origintest.Origin
	stages  sync.Map // *stage by the name of its stream
	cluster peertest.Cluster
	peers   map[peerRole]*venuePeer

	redisHost *netns.Host // nil: Raft
	redis     *peertest.Process

	isVictimGone atomic.Bool // its clients go to another peer
}

type venuePeer struct {
	*installed

	host    *netns.Host
	ports   *peertest.Ports // unlike the process, they outlive a crash
	options peertest.Options
}

// newVenue starts the origin. The peers follow in start.
func newVenue(t *testing.T, plan ticketPlan) *venue {
	t.Helper()

	lan := netns.New(t)
	v := &venue{ticketPlan: plan, lan: lan, crowd: lan.Host(t), peers: make(map[peerRole]*venuePeer)}
	v.origin = origintest.Start(t, origintest.Config{Host: lan.Host(t), Exact: plan.originIsSRS, Script: origintest.Script{HTTP: v.serveSegment}})

	return v
}

// start runs the peers with some sections of a configuration, and gives them their roles.
func (v *venue) start(t *testing.T, config string) {
	t.Helper()

	// A new show may begin some seconds later than an open stream. That must not outlast the viewers' wait.
	v.cluster.Flags = []string{"-publisher-grace", "15s"}
	v.cluster.Config = config + v.originSection()

	switch v.fleet {
	case threeWithRaft:
	case twoThatServeAlone:
		v.cluster.Flags = append(v.cluster.Flags, "-bootstrap-expect", "2", "-serve-alone")
	case threeWithRedis:
		v.redisHost = v.lan.Host(t)
		v.cluster.Redis = v.redisHost.IP() + ":6379"
		v.startRedis(t)
	}

	var founders []*venuePeer
	var options []peertest.Options
	for range v.roles() {
		host := v.lan.Host(t)
		founders = append(founders, &venuePeer{host: host, ports: peertest.PortsAt(host)})
		options = append(options, peertest.Options{Host: host, DataDir: filepath.Join(t.TempDir(), "data")})
	}

	launched := 0
	v.cluster.Launch = func(o peertest.Options) *peertest.Peer {
		p := founders[launched]
		launched++
		p.options = o
		p.installed = install(t, o)

		return p.Peer
	}

	peers := v.cluster.Found(t, options)
	for _, p := range peers {
		p.AwaitOrigins(t, 1)
	}

	shift := peers[0].AwaitLeader(t, peers) - slices.Index(v.roles(), v.leader) + len(peers)
	for i, role := range v.roles() {
		v.peers[role] = founders[(i+shift)%len(peers)]
		t.Logf("%s is %s at %s", role, v.peers[role].Node, v.peers[role].host.IP())
	}
}

func (v *venue) originSection() string {
	api := ""
	if v.originIsSRS {
		api = fmt.Sprintf(", api: [%q]", v.origin.API())
	}

	return fmt.Sprintf("origins: [{id: o, rtmp: [%q], http: [%q]%s}]\n", v.origin.RTMP(), v.origin.HTTP(), api)
}

func (v *venue) startRedis(t *testing.T) {
	t.Helper()

	args := []string{"--bind", v.redisHost.IP(), "--protected-mode", "no", "--save", ""}
	v.redis = peertest.Run(t, peertest.Command{Path: redistest.Binary(t), Args: args, Host: v.redisHost})

	waittest.Eventually(t, "Redis listens", func() bool {
		conn, err := v.crowd.DialContext(t.Context(), "tcp", v.cluster.Redis)

		return err == nil && conn.Close() == nil
	})
}

// portsOf returns where the clients of a peer connect now. Like a load balancer, it replaces a peer that stays dead.
func (v *venue) portsOf(role peerRole) *peertest.Ports {
	if role != v.victim || !v.isVictimGone.Load() {
		return v.peers[role].ports
	}

	if role == guestsPeer {
		return v.peers[encodersPeer].ports
	}

	return v.peers[guestsPeer].ports
}

func (v *venue) beginFault(t *testing.T) {
	t.Helper()

	victim := v.peers[v.victim]

	switch v.fault {
	case guestsPeerIsCutOff, encodersPeerIsCutOff:
		victim.host.Cut(t, v.clusterHostsBeside(victim)...)

	case redisIsAway:
		v.redis.Kill()

	case freeze:
		victim.Signal(t, syscall.SIGSTOP)

	case crash:
		victim.Kill()
		victim.options.NotReady = true
		victim.installed = install(t, victim.options)

	case ownPeerDies, thirdPeerDies:
		victim.Kill()
		v.isVictimGone.Store(true)

	case hotRestarts:
		victim.restart(t)
		victim.restart(t)
	}
}

// endFault returns when the peers that run are ready.
func (v *venue) endFault(t *testing.T) {
	t.Helper()

	victim := v.peers[v.victim]

	switch v.fault {
	case guestsPeerIsCutOff, encodersPeerIsCutOff:
		victim.host.Heal(t)

	case redisIsAway:
		v.startRedis(t)

	case freeze:
		victim.Signal(t, syscall.SIGCONT)

	case crash, hotRestarts, ownPeerDies, thirdPeerDies:
		return
	}

	for _, p := range v.peers {
		waittest.Within(t, time.Minute, p.Node+" is back in the fleet", func() bool {
			status, _, _ := p.Try(t.Context(), http.MethodGet, "/readyz", nil)
			members, _ := p.Members(t.Context())

			return status == http.StatusOK && peertest.IsWhole(members, len(v.peers))
		})
	}
}

// clusterHostsBeside returns the hosts of the other peers, and that of Redis.
func (v *venue) clusterHostsBeside(own *venuePeer) (hosts []*netns.Host) {
	for _, p := range v.peers {
		if p != own {
			hosts = append(hosts, p.host)
		}
	}

	if v.redisHost != nil {
		hosts = append(hosts, v.redisHost)
	}

	return hosts
}
