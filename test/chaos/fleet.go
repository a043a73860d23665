//go:build linux

package chaos

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/netns"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// Fleet is a cluster, one peer per host, and its origins. Methods that take a testing.TB must run
// on the test's goroutine. The others are safe for concurrent use.
type Fleet struct {
	binary     string
	cluster    peertest.Cluster
	lan        *netns.Network
	clientHost *netns.Host
	hosts      []*netns.Host // by peer

	disks  []*disk  // by peer; nil: plain directories
	clocks []string // by peer: files with an offset in seconds; nil: real clocks
	begun  int      // data directories created on disks

	steady []*origintest.Origin // never faulted; serve the streams whose histories are checked
	media  []*origintest.Origin // serve the streams that carry media

	mediaHosts []*netns.Host // by media origin

	rebalanced atomic.Bool // media streams may have changed origin, but not their epoch

	refusedSince atomic.Pointer[time.Time] // the encoder of [EmptyPool]; nil: there is none

	mu    sync.Mutex
	peers []*peertest.Peer // guarded by mu: a restart replaces the element
	away  map[int]bool     // guarded by mu: unavailable peers
	hit   map[int]bool     // guarded by mu: peers whose sessions may be cut
	moved bool             // guarded by mu: media streams may have changed origin
	wrong []string         // guarded by mu: violations
}

const (
	fleetSize   = 5
	waitTimeout = 90 * time.Second // two cores run all peers, origins and clients
	seeds       = "peers.test"

	steadyApp = "register" // app of the streams whose histories are checked
	mediaApp  = "live"
	servedBy  = "X-Served-By" // response header with the origin's ID
)

// startFleet bootstraps a cluster. An empty binary selects the one that peertest.Main built.
func startFleet(tb testing.TB, binary string, needs Setup) *Fleet {
	tb.Helper()
	lan := netns.New(tb)
	f := &Fleet{binary: binary, lan: lan, clientHost: lan.Host(tb), away: make(map[int]bool), hit: make(map[int]bool)}
	f.cluster = peertest.Cluster{Seeds: seeds, Flags: []string{"-place-timeout", "2s"}, Env: []string{peertest.ClusterKey}}
	mediaEntries := " - {id: media1, labels: [media]}\n - {id: media2, labels: [media]}\n"
	var replicaIDs []string
	if needs.Replicas {
		mediaEntries = replicaEntry
		f.startReplica(tb)
		f.startReplica(tb)
		replicaIDs = f.nameReplicas(tb, 0, 1)
	}
	f.startSteady(tb)
	f.cluster.Config += mediaEntries
	if needs.Soak {
		f.cluster.Config += f.startSRT(tb) + f.startRTC(tb) + edgeTokenConfig
		// A busy machine must cause no elections: each new leader adds megabytes of pooled Raft buffers.
		f.cluster.Env = append(f.cluster.Env, "PROXY_RAFT_MULTIPLIER=5")
	}
	for i := range fleetSize {
		f.hosts = append(f.hosts, lan.Host(tb))
		if needs.Disks {
			f.disks = append(f.disks, newDisk(tb))
		}
		if needs.Clocks {
			f.clocks = append(f.clocks, filepath.Join(tb.TempDir(), "clock"))
			f.setClock(tb, i, 0)
		}
	}
	f.nameSeeds(tb)
	options := make([]peertest.Options, fleetSize)
	for i := range options {
		options[i] = f.options(i, f.dataDir(tb, i))
	}
	f.peers = f.cluster.Found(tb, options)
	if needs.Replicas {
		f.expectMediaOrigins(tb, replicaIDs)
	} else {
		f.startMedia(tb, needs)
	}
	return f
}

// startMedia starts two media origins, which register by heartbeat.
func (f *Fleet) startMedia(tb testing.TB, needs Setup) {
	tb.Helper()
	for i := range 2 {
		id := fmt.Sprintf("media%d", i+1)
		f.mediaHosts = append(f.mediaHosts, f.lan.Host(tb))
		f.media = append(f.media, origintest.Start(tb, origintest.Config{
			Server: id, DeviceID: id, Register: f.peers[i].Register(), Interval: time.Second, Host: f.mediaHosts[i],
			ZeroTime: needs.ZeroTime,
		}))
		for _, p := range f.peers {
			waittest.Within(tb, waitTimeout, id+" is up", func() bool { return p.Origins(tb)[id].State == "up" })
		}
	}
}

// startSteady starts the statically configured origins.
func (f *Fleet) startSteady(tb testing.TB) {
	tb.Helper()
	var config strings.Builder
	config.WriteString("limits: {placement_rate: -1, placement_rate_per_client: -1}\n" +
		"rules:\n - {match: '*/" + steadyApp + "/*', pool: steady}\n - {match: '*/" + mediaApp + "/*', pool: media}\n" +
		" - {match: '*/" + srtApp + "/*', pool: srt}\n - {match: '*/" + rtcApp + "/*', pool: rtc}\n" +
		"origins:\n")
	for i := range 3 {
		id := fmt.Sprintf("steady%d", i+1)
		o := origintest.Start(tb, origintest.Config{
			Server: id, Host: f.lan.Host(tb), Script: origintest.Script{HTTP: serveAs(id)},
		})
		f.steady = append(f.steady, o)
		_, _ = fmt.Fprintf(&config, " - {id: %s, labels: [steady], rtmp: [%q], http: [%q]}\n", id, o.RTMP(), o.HTTP())
	}
	f.cluster.Config = config.String()
}

// serveAs sends the origin's ID and no media, then waits for the player to leave.
func serveAs(id string) func(w http.ResponseWriter, r *http.Request) bool {
	return func(w http.ResponseWriter, r *http.Request) bool {
		w.Header().Set(servedBy, id)
		w.Header().Set("Content-Type", "video/x-flv")
		if err := http.NewResponseController(w).Flush(); err == nil {
			<-r.Context().Done()
		}
		return true
	}
}

func (f *Fleet) steadyIDs() []string {
	ids := make([]string, len(f.steady))
	for i, o := range f.steady {
		ids[i] = o.Server()
	}
	return ids
}

// nameSeeds points the seed name at the peers' current addresses.
func (f *Fleet) nameSeeds(tb testing.TB) {
	tb.Helper()
	addresses := make([]string, len(f.hosts))
	for i, host := range f.hosts {
		addresses[i] = host.IP()
	}
	f.lan.Name(tb, seeds, addresses...)
}

// dataDir returns an empty folder for peer i.
func (f *Fleet) dataDir(tb testing.TB, i int) string {
	tb.Helper()
	if f.disks == nil {
		return filepath.Join(tb.TempDir(), "data")
	}
	f.begun++
	return filepath.Join(f.disks[i].dir, strconv.Itoa(f.begun))
}

func (f *Fleet) options(i int, dataDir string) peertest.Options {
	env := []string{"PROXY_GRACE_QUIT_TIMEOUT=1s"} // short drain on shutdown
	if f.clocks != nil {
		env = append(env, clockFile+"="+f.clocks[i])
	}
	return peertest.Options{Binary: f.binary, Node: fmt.Sprint("peer", i+1), Host: f.hosts[i], DataDir: dataDir, Env: env, NotReady: true}
}

// restart starts a stopped peer on its old data.
func (f *Fleet) restart(tb testing.TB, i int) {
	tb.Helper()
	f.replace(i, f.cluster.Start(tb, f.options(i, f.peer(i).DataDir)))
}

// replace installs p as peer i and marks it available.
func (f *Fleet) replace(i int, p *peertest.Peer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.peers[i] = p
	delete(f.away, i)
}

func (f *Fleet) peer(i int) *peertest.Peer {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.peers[i]
}

// markAway marks peers as unavailable.
func (f *Fleet) markAway(peers ...int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, i := range peers {
		f.away[i] = true
	}
}

// markPresent undoes markAway.
func (f *Fleet) markPresent(i int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.away, i)
}

// markHarmed records that the fault may cut these peers' sessions.
func (f *Fleet) markHarmed(peers ...int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, i := range peers {
		f.hit[i] = true
	}
}

// markMediaHarmed records that streams may change their media origin and lose frames. Their
// sessions must survive that.
func (f *Fleet) markMediaHarmed() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.moved = true
}

func (f *Fleet) mediaHarmed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.moved
}

func (f *Fleet) harmed(i int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.hit[i]
}

// violated records a violation.
func (f *Fleet) violated(format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.wrong = append(f.wrong, fmt.Sprintf(format, args...))
}

func (f *Fleet) violations() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.wrong)
}

// present returns the available peers.
func (f *Fleet) present() []int {
	f.mu.Lock()
	defer f.mu.Unlock()
	var present []int
	for i := range f.peers {
		if !f.away[i] {
			present = append(present, i)
		}
	}
	return present
}

// hasQuorum reports whether a majority of voters is available.
func (f *Fleet) hasQuorum(voters []int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	present := 0
	for _, i := range voters {
		if !f.away[i] {
			present++
		}
	}
	return present > len(voters)/2
}

// logged reports whether one log line of peer i contains all words.
func (f *Fleet) logged(i int, words ...string) bool {
	for line := range strings.Lines(f.peer(i).Output()) {
		if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) }) {
			return true
		}
	}
	return false
}

// members returns peer i's view of the membership.
func (f *Fleet) members(i int) map[string]peertest.MemberState {
	const limit = 5 * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	members, _ := f.peer(i).Members(ctx) // empty if the peer does not answer
	return members
}

// expect records a violation unless the condition holds within the timeout.
func (f *Fleet) expect(within time.Duration, what string, holds func() bool) {
	if !waittest.Poll(within, holds) {
		f.violated("not within %v: %s", within, what)
	}
}

// awaitConverged waits until every peer sees all members and one leader.
func (f *Fleet) awaitConverged() {
	f.expect(waitTimeout, "all peers are one cluster", func() bool {
		for i := range f.hosts {
			if !peertest.IsWhole(f.members(i), len(f.hosts)) {
				return false
			}
		}
		return true
	})
}

// voters returns the available voters, leader first.
func (f *Fleet) voters(tb testing.TB) []int {
	tb.Helper()
	var voters []int
	waittest.Within(tb, waitTimeout, "a leader is available", func() bool {
		present := f.present()
		for _, by := range present {
			members := f.members(by)
			voters = voters[:0]
			leads := -1
			for _, i := range present {
				m := members[f.peer(i).Node]
				switch {
				case m.Leader:
					leads = i
				case m.Role == "voter":
					voters = append(voters, i)
				}
			}
			if leads >= 0 {
				voters = slices.Insert(voters, 0, leads)
				return true
			}
		}
		return false
	})
	return voters
}

func (f *Fleet) leader(tb testing.TB) int {
	tb.Helper()
	return f.voters(tb)[0]
}

// leaderBy returns the leader's name as peer i sees it, or "".
func (f *Fleet) leaderBy(i int) string {
	for name, m := range f.members(i) {
		if m.Leader {
			return name
		}
	}
	return ""
}
