package peer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"

	"srsx/cluster/node"
	"srsx/fsm"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

// TestMain checks for leaked goroutines. memberlist's probes outlive Shutdown by seconds, and Raft
// never resolves futures created during its shutdown.
func TestMain(m *testing.M) {
	waittest.WaitTogether()

	code := m.Run()
	unanswered := goleak.IgnoreAnyFunction("github.com/hashicorp/raft.(*deferError).Error")
	var err error
	waittest.Poll(20*time.Second, func() bool {
		err = goleak.Find(unanswered)
		return err == nil
	})
	if err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// slowTimeout bounds a wait for an election, or for gossip to fail a peer. Each can take half a minute.
const slowTimeout = 90 * time.Second

// testPeer is a peer that serves until it is stopped or the test ends.
type testPeer struct {
	*Peer

	log     *proxytest.Log
	dir     *node.DataDir
	stop    context.CancelFunc
	ended   chan error // receives Serve's result
	served  error
	stopped bool
}

// start runs a peer on loopback, on free ports, in a folder of its own unless
// change says otherwise.
func start(t *testing.T, name string, change func(*Config)) *testPeer {
	t.Helper()
	log := &proxytest.Log{}
	config := Config{
		Name: name, ClusterName: "test", Version: "v", Epoch: uint64(time.Now().UnixMilli()),
		Listen: "127.0.0.1:0", GossipListen: "127.0.0.1:0", Advertise: "127.0.0.1", SystemAddr: "127.0.0.1:1",
		Multiplier: waittest.RaftMultiplier, Log: slog.New(slog.NewTextHandler(log, nil)),
	}
	if change != nil {
		change(&config)
	}
	if config.Dir == nil {
		config.Dir = dataDir(t, t.TempDir())
	}
	p, err := Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	r := &testPeer{Peer: p, log: log, dir: config.Dir, stop: cancel, ended: make(chan error, 1)}
	go func() { r.ended <- p.Serve(ctx) }()
	t.Cleanup(func() {
		r.kill(t)
		if t.Failed() {
			t.Logf("log of %s:\n%s", name, log)
		}
	})
	return r
}

func dataDir(t *testing.T, path string) *node.DataDir {
	t.Helper()
	dir, err := node.OpenDataDir(path)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// kill stops a peer without notifying the others.
func (r *testPeer) kill(t *testing.T) {
	t.Helper()
	r.end(t, r.Close)
}

// shutDown ends a peer that stays a member.
func (r *testPeer) shutDown(t *testing.T) {
	t.Helper()
	r.end(t, func() error { return r.Shutdown(context.WithoutCancel(t.Context())) })
}

func (r *testPeer) end(t *testing.T, how func() error) {
	t.Helper()
	if r.stopped {
		return
	}
	r.stopped = true
	if err := how(); err != nil {
		t.Errorf("end %s: %v", r.config.Name, err)
	}
	r.stop()
	select {
	case r.served = <-r.ended:
	case <-time.After(proxytest.Timeout):
		t.Errorf("%s serves on", r.config.Name)
	}
	_ = r.dir.Close()
}

// seededBy makes other the peer's seed.
func seededBy(other *testPeer) func(*Config) {
	return func(c *Config) { c.RetryJoin = []string{other.gossip.Addr().String()} }
}

// startCluster starts three peers that found a cluster.
func startCluster(t *testing.T, change ...func(*Config)) []*testPeer {
	t.Helper()
	var peers []*testPeer
	for _, name := range []string{"a", "b", "c"} {
		peers = append(peers, start(t, name, func(c *Config) {
			c.Expect = 3
			if len(peers) > 0 {
				seededBy(peers[0])(c)
			}
			for _, f := range change {
				f(c)
			}
		}))
	}
	for _, p := range peers {
		waittest.Within(t, slowTimeout, p.config.Name+" knows a, b and c vote", p.votes("a", "b", "c"))
		waittest.Eventually(t, p.config.Name+" knows the cluster's name", p.hasAdoptedClusterID)
	}
	return peers
}

// hasAdoptedClusterID reports whether gossip names the peer's cluster. That comes last, after the port
// has closed its earlier connections, which fails the calls on them.
func (r *testPeer) hasAdoptedClusterID() bool {
	self, _ := r.gossip.Member(r.id)
	return self.Cluster != ""
}

// votes returns a condition: these are the voters, as the peer knows.
func (r *testPeer) votes(names ...string) func() bool {
	slices.Sort(names)
	return func() bool { return slices.Equal(r.serverNames(func(s node.Server) bool { return s.Voter }), names) }
}

// replicas returns a condition: these are the members that do not vote.
func (r *testPeer) replicas(names ...string) func() bool {
	slices.Sort(names)
	return func() bool {
		return slices.Equal(r.serverNames(func(s node.Server) bool { return !s.Voter }), names)
	}
}

// serverNames returns the names of members, sorted.
func (r *testPeer) serverNames(which func(node.Server) bool) (names []string) {
	for _, s := range r.Servers() {
		if which(s) {
			names = append(names, r.NameOf(s.ID))
		}
	}
	slices.Sort(names)
	return names
}

// logged returns a condition: a line of the log has all texts.
func (r *testPeer) logged(texts ...string) func() bool {
	return func() bool { return len(r.log.Lines(texts...)) > 0 }
}

// leader returns the peer that leads, and the others.
func leader(t *testing.T, peers ...*testPeer) (leads *testPeer, others []*testPeer) {
	t.Helper()
	waittest.Eventually(t, "one leads", func() bool {
		leads = nil
		others = nil
		for _, p := range peers {
			if p.leading.reconciler.Load() != nil {
				leads = p
			} else {
				others = append(others, p)
			}
		}
		return leads != nil && len(others) == len(peers)-1
	})
	return leads, others
}

func stream(name string) fsm.Stream {
	return fsm.Stream{VHost: fsm.DefaultVHost, App: "live", Name: name}
}

// hasStream reports whether a stream is placed, as the peer knows.
func (r *testPeer) hasStream(name string) (placed bool) {
	r.View(func(s *fsm.State) { _, placed = s.Placement(stream(name)) })
	return placed
}

// place puts a stream on an origin.
func place(t *testing.T, p *testPeer, name string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), proxytest.Timeout)
	defer cancel()
	incarnation := fsm.Incarnation{Server: "s", Service: "1"}
	_, err := p.Propose(ctx,
		fsm.PutOrigin{Origin: fsm.Origin{ID: "o", Incarnation: incarnation, IP: "10.0.0.1", Weight: 100}},
		fsm.Place{
			Stream: stream(name), Origin: "o", Incarnation: incarnation,
			Publish: true, Holder: fsm.Holder{Peer: p.id, Epoch: 1},
		})
	if err != nil {
		t.Fatalf("place %s at %s: %v", name, p.config.Name, err)
	}
}

func requireIs(t *testing.T, what string, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("%s = %v; want %v", what, err, want)
	}
}
