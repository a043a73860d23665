package quorum_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"srsx/cluster/membership/quorum"
	"srsx/test/kit/waittest"
)

// waitTimeout passes on the fake clock.
const waitTimeout = 2 * time.Minute

// nopFSM is a state machine without state.
type nopFSM struct{}

func (nopFSM) Apply(*raft.Log) any                 { return nil }
func (nopFSM) Snapshot() (raft.FSMSnapshot, error) { return nopFSM{}, nil }
func (nopFSM) Restore(r io.ReadCloser) error       { return r.Close() }
func (nopFSM) Persist(s raft.SnapshotSink) error   { return s.Close() }
func (nopFSM) Release()                            {}

// unpipelined sends one request at a time, as a peer's transport does. Raft's pipeline reads a follower's
// address without the lock, which is a data race when that address changes.
type unpipelined struct{ *raft.InmemTransport }

func (unpipelined) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// group is a set of in-process Raft nodes with simulated gossip.
type group struct {
	t       *testing.T
	futures sync.WaitGroup
	polls   atomic.Int64

	mu sync.Mutex
	// guarded by mu
	rafts      map[raft.ServerID]*raft.Raft
	transports map[raft.ServerID]*raft.InmemTransport
	peers      map[raft.ServerID]quorum.Peer
	changed    chan struct{}
}

func newGroup(t *testing.T) *group {
	t.Helper()
	t.Cleanup(func() { time.Sleep(time.Minute) }) // let Raft's timers run out
	return &group{
		t: t, rafts: make(map[raft.ServerID]*raft.Raft), transports: make(map[raft.ServerID]*raft.InmemTransport),
		peers: make(map[raft.ServerID]quorum.Peer), changed: make(chan struct{}, 1),
	}
}

// start runs one more Raft, which founds the group when it is the first.
func (g *group) start(id raft.ServerID) {
	g.t.Helper()
	_, transport := raft.NewInmemTransport(address(string(id)))
	c := raft.DefaultConfig()
	c.LocalID = id
	const lease = 10 * time.Second // long enough that the leader never steps down
	c.HeartbeatTimeout = lease
	c.ElectionTimeout = lease
	c.LeaderLeaseTimeout = lease
	c.CommitTimeout = 100 * time.Millisecond
	c.Logger = hclog.NewNullLogger()
	store := raft.NewInmemStore()
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.rafts) == 0 {
		first := raft.Configuration{Servers: []raft.Server{{ID: id, Address: address(string(id))}}}
		if err := raft.BootstrapCluster(c, store, store, raft.NewInmemSnapshotStore(), transport, first); err != nil {
			g.t.Fatal(err)
		}
	}
	r, err := raft.NewRaft(c, nopFSM{}, store, store, raft.NewInmemSnapshotStore(), unpipelined{transport})
	if err != nil {
		g.t.Fatal(err)
	}
	for other, t := range g.transports {
		t.Connect(transport.LocalAddr(), transport)
		transport.Connect(address(string(other)), t)
	}
	if len(g.rafts) == 0 { // need not wait for a heartbeat
		transport.Connect(transport.LocalAddr(), transport)
		now := &raft.TimeoutNowRequest{ProtocolVersion: raft.ProtocolVersionMax}
		if err := transport.TimeoutNow(id, transport.LocalAddr(), now, &raft.TimeoutNowResponse{}); err != nil {
			g.t.Fatal(err)
		}
	}
	g.rafts[id], g.transports[id] = r, transport
	g.peers[id] = quorum.Peer{ID: id, Name: "n" + string(id), Address: address(string(id)), Alive: true, Cluster: ourCluster}
	g.t.Cleanup(func() { g.stop(id) })
	g.kick()
}

func (g *group) stop(id raft.ServerID) {
	g.mu.Lock()
	r := g.rafts[id]
	delete(g.rafts, id)
	if t := g.transports[id]; t != nil {
		t.DisconnectAll()
	}
	for _, t := range g.transports {
		t.Disconnect(address(string(id)))
	}
	p := g.peers[id]
	p.Alive = false
	g.peers[id] = p
	g.mu.Unlock()
	if r != nil {
		_ = r.Shutdown().Error()
	}
	g.kick()
}

func (g *group) change(id raft.ServerID, change func(*quorum.Peer)) {
	g.mu.Lock()
	p := g.peers[id]
	change(&p)
	g.peers[id] = p
	g.mu.Unlock()
	g.kick()
}

func (g *group) kick() {
	select {
	case g.changed <- struct{}{}:
	default:
	}
}

func (g *group) all() (peers []quorum.Peer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range g.peers {
		peers = append(peers, p)
	}
	return peers
}

func (g *group) contacts(_ context.Context, c raft.Configuration) map[raft.ServerID]quorum.Contact {
	g.polls.Add(1)
	g.mu.Lock()
	defer g.mu.Unlock()
	contacts := make(map[raft.ServerID]quorum.Contact)
	for _, s := range c.Servers {
		if r := g.rafts[s.ID]; r != nil {
			contacts[s.ID] = quorum.Contact{Answered: true, Term: r.CurrentTerm(), LastIndex: r.LastIndex()}
		}
	}
	return contacts
}

// lead runs a reconciler on node id until the test ends.
func (g *group) lead(id raft.ServerID) *quorum.Reconciler {
	g.t.Helper()
	g.mu.Lock()
	r := g.rafts[id]
	g.mu.Unlock()
	waittest.Within(g.t, waitTimeout, "a leader", func() bool { return r.State() == raft.Leader })
	k := quorum.NewReconciler(quorum.Config{
		Self: id, Raft: r, Await: g.await,
		Cluster: func() string { return ourCluster },

		Peers:    g.all,
		Contacts: g.contacts,
		Changed:  g.changed,
		Log:      slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() { k.Run(ctx) })
	g.t.Cleanup(func() { cancel(); serving.Wait(); g.futures.Wait() })
	return k
}

// is returns a condition on the configuration. Each word is an id and V or R, as in scene.
func (g *group) is(words ...string) func() bool {
	return func() bool {
		future := g.rafts["a"].GetConfiguration()
		if future.Error() != nil {
			return false
		}
		var got []string
		for _, s := range future.Configuration().Servers {
			mark := "R"
			if s.Suffrage == raft.Voter {
				mark = "V"
			}
			got = append(got, string(s.ID)+mark)
		}
		slices.Sort(got)
		return slices.Equal(got, words)
	}
}

func TestReconcilerGrowsAndRepairsRaft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t)
		g.start("a")
		g.lead("a")
		for _, id := range []raft.ServerID{"b", "c", "d"} {
			g.start(id)
		}
		waittest.Within(t, waitTimeout, "three of four vote", func() bool {
			for _, replica := range []string{"b", "c", "d"} {
				words := []string{"aV"}
				for _, id := range []string{"b", "c", "d"} {
					if id == replica {
						words = append(words, id+"R")
					} else {
						words = append(words, id+"V")
					}
				}
				if g.is(words...)() {
					return true
				}
			}
			return false
		})
		voter := raft.ServerID("b")
		replica := raft.ServerID("d")
		for _, s := range g.rafts["a"].GetConfiguration().Configuration().Servers {
			switch {
			case s.ID == "a":
			case s.Suffrage == raft.Voter:
				voter = s.ID
			default:
				replica = s.ID
			}
		}
		g.stop(voter)
		waittest.Within(t, waitTimeout, fmt.Sprintf("%s votes in the place of %s", replica, voter), func() bool {
			c := g.rafts["a"].GetConfiguration().Configuration()
			return slices.Contains(c.Servers, raft.Server{ID: replica, Address: address(string(replica)), Suffrage: raft.Voter}) &&
				slices.Contains(c.Servers, raft.Server{ID: voter, Address: address(string(voter)), Suffrage: raft.Nonvoter})
		})
		g.change(voter, func(p *quorum.Peer) { p.Left = true })
		waittest.Within(t, waitTimeout, "the departed peer is removed", func() bool {
			c := g.rafts["a"].GetConfiguration().Configuration()
			return len(c.Servers) == 3
		})
		g.change(replica, func(p *quorum.Peer) { p.Address = "moved.test:1" })
		waittest.Within(t, waitTimeout, "the voter has its new address", func() bool {
			c := g.rafts["a"].GetConfiguration().Configuration()
			return slices.Contains(c.Servers, raft.Server{ID: replica, Address: "moved.test:1", Suffrage: raft.Voter})
		})
	})
}

func TestRemoveProtectsMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t)
		g.start("a")
		k := g.lead("a")
		for _, id := range []raft.ServerID{"b", "c"} {
			g.start(id)
		}
		waittest.Within(t, waitTimeout, "three vote", g.is("aV", "bV", "cV"))
		g.stop("c")
		declare := func(id raft.ServerID) func(context.Context) {
			return func(context.Context) { // else gossip brings it back
				g.change(id, func(p *quorum.Peer) { p.Left = true })
			}
		}
		for what, err := range map[string]error{
			"MayLeave": k.MayLeave(t.Context(), "b"), "Remove": k.Remove(t.Context(), "b", declare("b")),
		} {
			if !isNeeded(err) || !strings.Contains(err.Error(), "nc away") {
				t.Errorf("%s of one that is needed = %v; want a NeededError that names the absent voter", what, err)
			}
		}
		if peers := g.all(); slices.ContainsFunc(peers, func(p quorum.Peer) bool { return p.Left }) {
			t.Errorf("after a refusal gossip shows %+v; want no departure", peers)
		}
		if err := k.Remove(t.Context(), "c", declare("c")); err != nil {
			t.Errorf("Remove of the one that is away = %v", err)
		}
		if !g.is("aV", "bV")() {
			t.Error("it is still there when Remove returns")
		}
		if err := k.Remove(t.Context(), "c", declare("c")); err != nil {
			t.Errorf("Remove once more = %v; want nothing to do", err)
		}
	})
}

// A poll takes a second while one member is silent, and a peer that leaves waits only ten.
func TestReplicasLeaveWithoutAPollEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t)
		g.start("a")
		const replicas = 20
		id := func(i int) raft.ServerID { return raft.ServerID(fmt.Sprint("r", i)) }
		for i := range replicas {
			g.start(id(i))
			g.change(id(i), func(p *quorum.Peer) { p.NonVoter = true })
		}
		k := g.lead("a")
		waittest.Within(t, waitTimeout, "all have joined", func() bool { return len(g.rafts["a"].GetConfiguration().Configuration().Servers) > replicas })
		before := g.polls.Load()
		g.mu.Lock()
		for id, p := range g.peers {
			p.Leaving = id != "a"
			g.peers[id] = p
		}
		g.mu.Unlock()
		waittest.Within(t, waitTimeout, "all have left", g.is("aV"))
		for i := range replicas {
			if err := k.Remove(t.Context(), id(i), func(context.Context) {}); err != nil {
				t.Fatal(err)
			}
		}
		if polls := g.polls.Load() - before; polls > 4 {
			t.Errorf("%d polls for %d replicas; want them to share one", polls, replicas)
		}
	})
}

func isNeeded(err error) bool {
	var needed *quorum.NeededError
	return errors.As(err, &needed)
}

func TestOnlyVoterGetsASuccessorWhenItLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t)
		g.start("a")
		k := g.lead("a")
		g.start("b")
		waittest.Within(t, waitTimeout, "b is a replica", g.is("aV", "bR"))
		if err := k.MayLeave(t.Context(), "a"); !isNeeded(err) {
			t.Errorf("MayLeave of the only voter = %v; want a NeededError", err)
		}
		g.change("a", func(p *quorum.Peer) { p.Leaving = true })
		waittest.Within(t, waitTimeout, "b votes, too", g.is("aV", "bV"))
		if err := k.MayLeave(t.Context(), "a"); err != nil {
			t.Errorf("MayLeave of one of two that work = %v", err)
		}
	})
}

// await mimics cluster.Node, which also drains the futures before it stops raft: raft never answers
// a request that is still queued then.
func (g *group) await(ctx context.Context, ask func() raft.Future) error {
	answer := make(chan error, 1)
	g.futures.Go(func() { answer <- ask().Error() })
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestRunReturnsWhileRaftHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hang := func(ctx context.Context, _ func() raft.Future) error {
			<-ctx.Done()
			return ctx.Err()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		// Raft is nil, so a call that bypasses Await panics. If Run blocks, the bubble deadlocks.
		quorum.NewReconciler(quorum.Config{Await: hang, Log: slog.New(slog.DiscardHandler)}).Run(ctx)
	})
}

func TestClusterThatWasScaledInSurvivesAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t)
		g.start("a")
		g.lead("a")
		g.start("b")
		g.start("c")
		waittest.Within(t, waitTimeout, "three vote", g.is("aV", "bV", "cV"))
		added := []raft.ServerID{"d", "e", "f", "g"}
		for _, id := range added {
			g.start(id)
		}
		waittest.Within(t, waitTimeout, "five of seven vote", func() bool {
			servers := g.rafts["a"].GetConfiguration().Configuration()
			return len(servers.Servers) == 7 && len(voters(servers)) == 5
		})
		for _, id := range added {
			g.stop(id)
		}
		waittest.Within(t, 15*time.Second, "three vote again", g.is("aV", "bV", "cV", "dR", "eR", "fR", "gR"))
		g.stop("c")
		if err := g.rafts["a"].Barrier(time.Second).Error(); err != nil {
			t.Errorf("a commit without the third peer: %v", err)
		}
	})
}
