package node_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/node"
	"srsx/fsm"
	"srsx/test/kit/clustertest"
	"srsx/test/kit/waittest"
)

// countingObserver counts placements and checks the order of entries.
type countingObserver struct {
	mu     sync.Mutex
	index  uint64
	wrong  []string
	placed map[string]int
}

func (l *countingObserver) Applied(state *fsm.State, _ time.Time, results []fsm.Result) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if state.Index() <= l.index {
		l.wrong = append(l.wrong, fmt.Sprintf("entry %d after %d", state.Index(), l.index))
	}
	l.index = state.Index()
	for _, r := range results {
		for _, c := range r.Changes {
			if c.Kind == fsm.Placed {
				l.placed[c.Stream.Name]++
			}
		}
	}
}

func (l *countingObserver) Restored(state *fsm.State) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.index = state.Index()
	clear(l.placed)
	for p := range state.Placements() {
		l.placed[p.Stream.Name] = 1
	}
}

// observers gives each peer a countingObserver.
func observers() (byPeer func(id string) *countingObserver, tune func(*clustertest.Peer, *node.Config)) {
	var mu sync.Mutex
	all := make(map[string]*countingObserver)
	byPeer = func(id string) *countingObserver {
		mu.Lock()
		defer mu.Unlock()
		if all[id] == nil {
			all[id] = &countingObserver{placed: make(map[string]int)}
		}
		return all[id]
	}
	return byPeer, func(p *clustertest.Peer, c *node.Config) { c.Observer = byPeer(p.ID) }
}

func TestConcurrentProposalsAreAppliedOnceEverywhere(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		observerOf, tune := observers()
		c := start(t, clustertest.Config{Voters: 3, Replicas: 1, Tune: tune})
		propose(t, c.Leader(), putOrigin())
		const callers, each = 8, 50
		var running sync.WaitGroup
		for _, p := range c.Peers() {
			for caller := range callers {
				running.Go(func() {
					for i := range each {
						name := fmt.Sprintf("%s-%d-%d", p.ID, caller, i)
						results, err := p.Node.Propose(t.Context(), place(name, p.ID))
						if err != nil || !results[0].Created || results[0].Placement.Stream.Name != name {
							t.Errorf("Propose(%s) at %s = %+v, %v; want it created", name, p.ID, results, err)
						}
						if known(p, name) != 1 {
							t.Errorf("%s was acknowledged at %s before it was applied there", name, p.ID)
						}
					}
				})
			}
		}
		running.Wait()
		c.RequireSame()
		for _, p := range c.Peers() {
			l := observerOf(p.ID)
			if len(l.wrong) > 0 {
				t.Errorf("%s observed %v", p.ID, l.wrong)
			}
			if want := callers * each * len(c.Peers()); len(l.placed) != want {
				t.Errorf("%s observed %d placements; want %d", p.ID, len(l.placed), want)
			}
			for name, times := range l.placed {
				if times != 1 {
					t.Errorf("%s observed %d placements of %s", p.ID, times, name)
				}
			}
		}
	})
}

func TestRacingPlacementsHaveOneWinner(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		const streams = 100
		var mu sync.Mutex
		winners := make(map[string]int)
		generations := make(map[string][]uint64)
		var running sync.WaitGroup
		for _, p := range c.Peers() {
			running.Go(func() {
				for i := range streams {
					name := fmt.Sprintf("contested-%d", i)
					results, err := p.Node.Propose(t.Context(), place(name, p.ID))
					if err != nil || results[0].Err != nil {
						t.Errorf("Propose at %s = %+v, %v", p.ID, results, err)
						return
					}
					mu.Lock()
					if results[0].Created {
						winners[name]++
					}
					generations[name] = append(generations[name], results[0].Placement.Generation)
					mu.Unlock()
				}
			})
		}
		running.Wait()
		for name, g := range generations {
			if winners[name] != 1 || len(slices.Compact(g)) != 1 {
				t.Errorf("%s has %d winners and generations %v; want one", name, winners[name], g)
			}
		}
		c.RequireSame()
	})
}

func TestEachCommandGetsItsOwnResult(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		for _, p := range c.Peers() {
			results, err := p.Node.Propose(testContext(t),
				place("first-"+p.ID, p.ID),
				fsm.Forget{Stream: stream("unknown")},
				place("second-"+p.ID, p.ID),
				fsm.Ready{ID: "unknown"},
			)
			if err != nil {
				t.Fatal(err)
			}
			if r := results[0]; r.Err != nil || r.Placement.Stream.Name != "first-"+p.ID {
				t.Errorf("at %s the first result is %+v", p.ID, r)
			}
			if r := results[1]; !errors.Is(r.Err, fsm.ErrUnknownStream) {
				t.Errorf("at %s the second result is %+v; want ErrUnknownStream", p.ID, r)
			}
			if r := results[2]; r.Err != nil || r.Placement.Stream.Name != "second-"+p.ID {
				t.Errorf("at %s the third result is %+v", p.ID, r)
			}
			if r := results[3]; !errors.Is(r.Err, fsm.ErrUnknownOrigin) {
				t.Errorf("at %s the fourth result is %+v; want ErrUnknownOrigin", p.ID, r)
			}
		}
	})
}

func TestCallLargerThanAnEntryIsSplit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{
			Voters: 3, Tune: func(_ *clustertest.Peer, c *node.Config) { c.EntrySize = 1 << 10 },
		})
		propose(t, c.Leader(), putOrigin())
		for _, p := range c.Peers() {
			names := placeMany(t, p, "many-"+p.ID, 500)
			if got := known(p, names...); got != len(names) {
				t.Errorf("%s knows %d of %d", p.ID, got, len(names))
			}
			propose(t, p, place(strings.Repeat("x", fsm.MaxPart), p.ID))
		}
		c.RequireSame()
	})
}

// awaitProgress waits until each load has more placements acknowledged.
func awaitProgress(t *testing.T, loads ...*load) {
	t.Helper()
	for _, l := range loads {
		before := l.count()
		waittest.Eventually(t, "more placements are acknowledged", func() bool { return l.count() > before+50 })
	}
}

func TestMinorityRefusesAndHeals(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		names := placeMany(t, c.Leader(), "before", 10)
		leader := c.Leader()
		c.Partition(leader)
		others := slices.DeleteFunc(c.Peers(), func(p *clustertest.Peer) bool { return p == leader })
		c.WaitLeader(others...)
		names = append(names, placeMany(t, others[0], "majority", 10)...)
		waittest.Eventually(t, "the minority knows no leader", func() bool { return leader.Node.Status().Leader == "" })

		ctx, cancel := contextFor(t, 300*time.Millisecond)
		defer cancel()
		_, err := leader.Node.Propose(ctx, place("minority", leader.ID))
		if !errors.Is(err, node.ErrNoLeader) {
			t.Errorf("Propose in a minority = %v; want ErrNoLeader", err)
		}
		if err := leader.Node.Barrier(ctx); !errors.Is(err, node.ErrNoLeader) {
			t.Errorf("Barrier in a minority = %v; want ErrNoLeader", err)
		}
		if got := known(leader, "before-3"); got != 1 {
			t.Error("the minority does not serve what was placed before")
		}
		if s := leader.Node.Status(); s.LeaderlessSince.IsZero() || s.Leader != "" {
			t.Errorf("Status in a minority = %+v; want no leader, and since when", s)
		}

		c.Heal()
		c.WaitLeader()
		c.RequireSame()
		if got := known(leader, names...); got != len(names) {
			t.Errorf("the minority knows %d of %d after healing", got, len(names))
		}
		if known(leader, "minority") != 0 {
			t.Error("a refused proposal was applied")
		}
	})
}

func TestUnreadableEntryHalts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		names := placeMany(t, c.Leader(), "before", 10)
		if err := c.Leader().Node.AppendRaw([]byte{fsm.BatchVersion + 1, 0, 0}); err != nil {
			t.Fatal(err)
		}
		for _, p := range c.Peers() {
			waittest.Eventually(t, "the peer halts", func() bool { return p.Node.Status().Halted != nil })
			if err := p.Node.Status().Halted; !errors.Is(err, node.ErrHalted) || !errors.Is(err, fsm.ErrVersion) {
				t.Errorf("%s halted by %v; want ErrHalted for ErrVersion", p.ID, err)
			}
			if _, err := p.Node.Propose(testContext(t), place("after", p.ID)); !errors.Is(err, node.ErrHalted) {
				t.Errorf("Propose at a halted peer = %v; want ErrHalted", err)
			}
			if err := p.Node.Barrier(testContext(t)); !errors.Is(err, node.ErrHalted) {
				t.Errorf("Barrier at a halted peer = %v; want ErrHalted", err)
			}
			if err := p.Node.SnapshotNow(testContext(t)); err == nil {
				t.Error("a halted peer took a snapshot")
			}
			if got := known(p, names...); got != len(names) {
				t.Errorf("%s knows %d of %d placements made before", p.ID, got, len(names))
			}
		}
		c.RequireSame()
		// The peer halts again after a restart.
		p := c.Followers()[0]
		p.Kill()
		p.Start()
		waittest.Eventually(t, "the peer halts again", func() bool { return p.Node.Status().Halted != nil })
		if got := known(p, names...); got != len(names) {
			t.Errorf("%s knows %d of %d placements after a restart", p.ID, got, len(names))
		}
	})
}

// corruptingLog returns unreadable commands from an index on.
type corruptingLog struct {
	raft.CommitTrackingLogStore
	from atomic.Uint64 // index; 0: none
}

func (m *corruptingLog) GetLog(index uint64, entry *raft.Log) error {
	err := m.CommitTrackingLogStore.GetLog(index, entry)
	if from := m.from.Load(); from > 0 && index >= from && entry.Type == raft.LogCommand {
		entry.Data = []byte{fsm.BatchVersion + 1}
	}
	return err
}

func TestHaltedPeerDoesNotLead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var logs corruptingLog
		c := start(t, clustertest.Config{Voters: 3, Tune: func(p *clustertest.Peer, c *node.Config) {
			if p.ID == "peer-2" {
				logs.CommitTrackingLogStore = c.Logs
				c.Logs = &logs
			}
		}})
		propose(t, c.Leader(), putOrigin())
		c.RequireSame()
		halted := c.Peer(2)
		logs.from.Store(1)
		propose(t, c.Leader(), place("unreadable", "peer"))
		waittest.Eventually(t, "the peer halts", func() bool { return halted.Node.Status().Halted != nil })
		if err := c.Leader().Node.TransferLeadership(testContext(t), halted.ID); !errors.Is(err, node.ErrNotFresh) {
			t.Errorf("TransferLeadership to a halted peer = %v; want ErrNotFresh", err)
		}
		c.Elect(halted)
		waittest.Eventually(t, "a peer that can answer leads", func() bool {
			l := c.Leader()
			return l != nil && l != halted
		})
		propose(t, c.Leader(), place("after", "peer"))
	})
}
