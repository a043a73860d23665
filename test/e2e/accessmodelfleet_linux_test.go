//go:build full

package e2e

import (
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"srsx/proxy/admin/client"
	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

type modelBuild struct {
	binaries      []string
	clockVariable string // empty: the clocks are right
}

// modelFleet is the real fleet under an accessModel. A fault that its backend cannot have does nothing.
type modelFleet struct {
	modelBuild

	t       *testing.T
	backend string
	random  *rand.Rand
	redis   *redistest.Server // only with Redis
	lan     *netns.Network    // only with Raft
	raft    peertest.Cluster  // only with Raft
	peers   []*modelPeer
	starts  int

	faulty   int // the peer of the last lasting fault
	isCutOff bool
	isFull   bool
}

type modelPeer struct {
	*peertest.Peer

	options peertest.Options
	host    *netns.Host      // only with Raft
	toRedis *redistest.Proxy // only with Redis
	clock   string           // the file with its offset
}

func startModelFleet(t *testing.T, backend string, build modelBuild, random *rand.Rand) *modelFleet {
	t.Helper()

	f := &modelFleet{modelBuild: build, t: t, backend: backend, random: random}
	size := 1
	switch backend {
	case "redis":
		f.redis = redistest.Start(t)
		size = 2
	case "raft":
		f.lan = netns.New(t)
		size = 3
	}

	var founders []peertest.Options
	for i := range size {
		p := f.newPeer("peer" + strconv.Itoa(i+1))
		f.peers = append(f.peers, p)

		if backend == "raft" {
			founders = append(founders, f.nextOptions(p))
		} else {
			f.start(p)
			p.AwaitReady(t)
		}
	}

	if backend == "raft" {
		for i, p := range f.raft.Found(t, founders) {
			f.peers[i].Peer = p
		}
	}

	return f
}

func (f *modelFleet) newPeer(name string) *modelPeer {
	dir := f.t.TempDir()
	p := &modelPeer{clock: filepath.Join(dir, "clock")}
	p.options = peertest.Options{Node: name, DataDir: filepath.Join(dir, "data"), NotReady: true, Flags: []string{"-place-timeout", "100ms"}}

	if f.clockVariable != "" {
		p.options.Env = []string{f.clockVariable + "=" + p.clock}
	}
	if f.redis != nil {
		p.toRedis = redistest.NewProxy(f.t, f.redis)
		p.options.Flags = append(p.options.Flags, "-lb", "redis", "-redis-host", p.toRedis.Addr)
	}
	if f.lan != nil {
		p.host = f.lan.Host(f.t)
		p.options.Host = p.host
		p.options.Flags = append(p.options.Flags, "-encrypt", strings.Repeat("A", 43)+"=") // so that a new host may join
	}

	return p
}

func (f *modelFleet) start(p *modelPeer, flags ...string) {
	p.Peer = peertest.Start(f.t, f.nextOptions(p, flags...))
}

// nextOptions takes the binaries in turn.
func (f *modelFleet) nextOptions(p *modelPeer, flags ...string) peertest.Options {
	options := p.options
	options.Flags = slices.Concat(options.Flags, flags)
	options.Binary = f.binaries[f.starts%len(f.binaries)]
	f.starts++

	return options
}

// restart kills a peer, and waits until it judges viewers again.
func (f *modelFleet) restart(i int) {
	p := f.peers[i]
	f.t.Log("  of", p.Node)
	p.Kill()
	f.start(p, f.raft.Flags...)

	waittest.Within(f.t, time.Minute, p.Node+" has its rules", func() bool {
		var config struct{ Data client.EffectiveConfig }
		status, body, _ := p.Try(f.t.Context(), http.MethodGet, "/api/v1/config", nil)

		return status == http.StatusOK && json.Unmarshal(body, &config) == nil && config.Data.Problem == ""
	})

	if f.isFull && i == f.faulty {
		f.limitFiles(p, 0)
	}
}

// admits reports whether a viewer passes the rules and keys. It then fails for lack of an origin.
func (f *modelFleet) admits(p *modelPeer, viewer modelViewer) bool {
	address := strings.TrimSuffix("http://"+p.HTTP+"/"+viewer.stream+".flv?key="+viewer.key, "?key=")
	request, err := http.NewRequestWithContext(f.t.Context(), http.MethodGet, address, http.NoBody)
	if err != nil {
		f.t.Fatal(err)
	}

	transport := &http.Transport{DisableKeepAlives: true}
	if p.host != nil {
		transport.DialContext = p.host.DialContext
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		f.t.Fatal(err)
	}
	defer response.Body.Close()

	return response.StatusCode != http.StatusForbidden
}

// reachablePeer draws a peer for a command. One that cannot follow the log would only wait for its timeouts.
func (f *modelFleet) reachablePeer() *peertest.Peer {
	i := f.random.IntN(len(f.peers))
	if i == f.faulty && (f.isCutOff || f.lan != nil) {
		i = (i + 1) % len(f.peers)
	}

	return f.peers[i].Peer
}

func (f *modelFleet) drawFaulty() *modelPeer {
	f.faulty = f.random.IntN(len(f.peers))
	f.t.Log("  at", f.peers[f.faulty].Node)

	return f.peers[f.faulty]
}

// fillDisk fails all writes of a peer to its files.
func (f *modelFleet) fillDisk() {
	f.limitFiles(f.drawFaulty(), 0)
	f.isFull = true
}

func (f *modelFleet) limitFiles(p *modelPeer, size uint64) {
	if err := unix.Prlimit(p.PID(), unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: size, Max: unix.RLIM_INFINITY}, nil); err != nil {
		f.t.Fatal(err)
	}
}

// cutOff parts a peer from Redis or from the other peers, and waits until they have noticed.
func (f *modelFleet) cutOff() {
	if f.backend == "memory" {
		return
	}

	p := f.drawFaulty()
	f.isCutOff = true
	if p.toRedis != nil {
		p.toRedis.RouteTo(nil)
	} else {
		var others []*netns.Host
		for _, other := range slices.Concat(f.peers[:f.faulty], f.peers[f.faulty+1:]) {
			others = append(others, other.host)
		}
		p.host.Cut(f.t, others...)
	}

	witness := f.reachablePeer()
	waittest.Within(f.t, time.Minute, p.Node+" is missed", func() bool {
		members, err := witness.Members(f.t.Context())
		return err == nil && members[p.Node].State != "alive"
	})
}

func (f *modelFleet) repair() {
	p := f.peers[f.faulty]
	f.limitFiles(p, unix.RLIM_INFINITY)

	if f.isCutOff && p.toRedis != nil {
		p.toRedis.RouteTo(f.redis)
	}
	if f.isCutOff && p.host != nil {
		p.host.Heal(f.t)
	}
	f.isCutOff = false
	f.isFull = false
}

func (f *modelFleet) flush() {
	if f.redis == nil {
		return
	}

	store := redis.NewClient(&redis.Options{Addr: f.redis.Addr})
	defer func() { _ = store.Close() }()
	if err := store.FlushAll(f.t.Context()).Err(); err != nil {
		f.t.Fatal(err)
	}
}

// shiftClock sets a peer's clock wrong by up to an hour.
func (f *modelFleet) shiftClock() {
	p := f.peers[f.random.IntN(len(f.peers))]
	seconds := f.random.IntN(7200) - 3600

	if err := os.WriteFile(p.clock, []byte(strconv.Itoa(seconds)), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

// startStaging starts another fleet of one peer, with the same backend and cluster name.
func (f *modelFleet) startStaging() *modelPeer {
	p := f.newPeer("staging")
	f.start(p, map[string][]string{"redis": {"-redis-key-prefix", "staging"}, "raft": {"-bootstrap-expect", "1"}}[f.backend]...)
	p.AwaitReady(f.t)

	return p
}

// takeOver moves the peer of startStaging into this fleet.
func (f *modelFleet) takeOver(p *modelPeer) {
	p.Signal(f.t, syscall.SIGINT)
	p.Code(f.t, time.Minute)
	if f.backend == "memory" {
		return
	}

	if f.lan != nil { // Raft refuses a peer with the log of another cluster
		if err := os.RemoveAll(filepath.Join(p.DataDir, "raft")); err != nil {
			f.t.Fatal(err)
		}
	}

	f.start(p, f.raft.Flags...)
	p.AwaitReady(f.t)

	for _, other := range f.peers { // a command can name only the peers that it knows
		waittest.Eventually(f.t, other.Node+" lists "+p.Node, func() bool {
			members, _, _ := other.CLI(f.t, "members")
			return strings.Contains(members, p.Node)
		})
	}

	f.peers = append(f.peers, p)
}
