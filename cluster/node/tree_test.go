package node_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/node"
	"srsx/test/kit/clustertest"
	"srsx/test/kit/waittest"
)

const (
	treeVoters = 3
	firstLevel = 16
	// renewal is the interval of a suspension's renewals in clustertest.
	renewal = 4 * time.Second
)

// tree is a cluster with one replica in the second level, the leaf, whose traffic it records.
type tree struct {
	*clustertest.Cluster

	leaf                         *clustertest.Peer
	leafRPC                      node.RPC
	messages, entries, snapshots atomic.Int64 // that leaders have sent to the leaf

	mu     sync.Mutex
	parent string // of the leaf's latest fetch; guarded by mu
}

var leafID = fmt.Sprint("peer-", treeVoters+firstLevel)

// toLeaf is the transport of another peer.
type toLeaf struct {
	node.Transport

	tree *tree
}

func (c toLeaf) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if string(id) == leafID {
		c.tree.messages.Add(1)
		c.tree.entries.Add(int64(len(req.Entries)))
	}
	return c.Transport.AppendEntries(id, addr, req, resp)
}

func (c toLeaf) InstallSnapshot(
	id raft.ServerID, addr raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	if string(id) == leafID {
		c.tree.snapshots.Add(1)
	}
	return c.Transport.InstallSnapshot(id, addr, req, resp, data)
}

// fromLeaf is the RPC of the leaf.
type fromLeaf struct {
	node.RPC

	tree *tree
}

func (c fromLeaf) Call(ctx context.Context, to string, kind byte, request []byte) ([]byte, error) {
	if kind == node.KindFetch {
		c.tree.mu.Lock()
		c.tree.parent = to
		c.tree.mu.Unlock()
	}
	return c.RPC.Call(ctx, to, kind, request)
}

// treelessRPC refuses the requests of the tree.
type treelessRPC struct{ node.RPC }

func (c treelessRPC) Handle(kind byte, answer func(context.Context, string, []byte) ([]byte, error)) {
	if kind != node.KindFetch && kind != node.KindSuspend {
		c.RPC.Handle(kind, answer)
	}
}

// startTree returns once the leaf has had time to find a parent. tune may be nil.
func startTree(t *testing.T, tune func(*clustertest.Peer, *node.Config)) *tree {
	t.Helper()
	tr := &tree{}
	tr.Cluster = start(t, clustertest.Config{Voters: treeVoters, Replicas: firstLevel + 1, Tune: func(p *clustertest.Peer, c *node.Config) {
		if p.ID == leafID {
			tr.leafRPC, c.RPC = c.RPC, fromLeaf{c.RPC, tr}
		} else {
			c.Transport = toLeaf{c.Transport, tr}
		}
		if tune != nil {
			tune(p, c)
		}
	}})
	tr.leaf = tr.Peer(treeVoters + firstLevel)
	propose(t, tr.Leader(), putOrigin())
	time.Sleep(2 * renewal)
	return tr
}

func (tr *tree) leafsParent() *clustertest.Peer {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	peers := tr.Peers()
	return peers[slices.IndexFunc(peers, func(p *clustertest.Peer) bool { return p.ID == tr.parent })]
}

// place proposes one entry for each stream, and returns how long the leaf then takes to know them.
func (tr *tree) place(t *testing.T, prefix string, count int) time.Duration {
	t.Helper()
	var names []string
	for i := range count {
		names = append(names, placeMany(t, tr.Leader(), fmt.Sprint(prefix, i), 1)...)
	}
	began := time.Now()
	waittest.Eventually(t, "the leaf knows "+prefix, func() bool { return known(tr.leaf, names...) == count })
	return time.Since(began)
}

// requireSuspended fails unless the leaf keeps up and knows its leader without a message from it.
func (tr *tree) requireSuspended(t *testing.T) {
	t.Helper()
	before := tr.messages.Load()
	if took := tr.place(t, "suspended "+time.Now().String(), 3); took > 10*time.Millisecond {
		t.Errorf("the leaf took %v on the fake clock; want it to wait for no timer", took)
	}
	for end := time.Now().Add(2 * renewal); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if s := tr.leaf.Node.Status(); s.Leader != tr.Leader().ID || time.Since(s.LastContact) > renewal {
			t.Fatalf("the leaf has %+v; want it in contact with %s", s, tr.Leader().ID)
		}
	}
	if sent := tr.messages.Load() - before; sent != 0 {
		t.Errorf("the leader sent the leaf %d messages; want none", sent)
	}
}

func TestLeafGetsTheLogFromItsParent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tr := startTree(t, nil)
		tr.requireSuspended(t)
		propose(t, tr.leaf, place("at the leaf", tr.leaf.ID))
		if err := tr.leaf.Node.Barrier(testContext(t)); err != nil {
			t.Errorf("Barrier at the leaf = %v", err)
		}
		tr.RequireSame()
		tr.leaf.Kill()
		tr.Partition(tr.leaf)
		tr.leaf.Start()
		if known(tr.leaf, "at the leaf") != 1 {
			t.Error("the leaf has not stored what it fetched")
		}
	})
}

// The leader's log no longer has the entry at which the suspension began.
func TestLeaderResumesWhereTheDeadParentStopped(t *testing.T) {
	shortLog := func(_ *clustertest.Peer, c *node.Config) { c.TrailingEntries = 4 }
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tr := startTree(t, shortLog)
		tr.place(t, "fetched", 10)
		if err := tr.Leader().Node.SnapshotNow(testContext(t)); err != nil {
			t.Fatal(err)
		}
		before := tr.entries.Load()
		tr.leafsParent().Kill()
		if took := tr.place(t, "resumed", 1); took > 10*time.Millisecond {
			t.Errorf("the leaf took %v on the fake clock; want it to wait for no timer", took)
		}
		if entries, snapshots := tr.entries.Load()-before, tr.snapshots.Load(); entries != 1 || snapshots != 0 {
			t.Errorf("the leader sent %d entries and %d snapshots; want only the new entry", entries, snapshots)
		}
		tr.RequireSame()
	})
}

// The parent answers the leaf, but has nothing new.
func TestLeafLeavesAParentThatIsCutOff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tr := startTree(t, nil)
		tr.Cut(tr.Leader(), tr.leafsParent())
		if took := tr.place(t, "cut off", 1); took > 2*renewal+time.Second {
			t.Errorf("the leaf took %v; want two renewals at most", took)
		}
	})
}

func TestParentPassesOnOnlyCommittedEntries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tr := startTree(t, nil)
		leader := tr.Leader()
		parent := tr.leafsParent()
		before := tr.leaf.Node.Status().Last
		for i := range treeVoters {
			if p := tr.Peer(i); p != leader {
				tr.Cut(leader, p)
			}
		}
		if _, err := leader.Node.Propose(testContext(t), place("uncommitted", leader.ID)); err == nil {
			t.Fatal("Propose without a majority succeeded")
		}
		if parent.Node.Status().Last <= before {
			t.Fatal("the parent did not get the entry")
		}
		reply, err := tr.leafRPC.Call(testContext(t), parent.ID, node.KindFetch, binary.AppendUvarint([]byte{100}, before)) // in term 100
		if err != nil || bytes.Contains(reply, []byte("uncommitted")) {
			t.Errorf("fetch = %q, %v; want a reply without the entry", reply, err)
		}
		tr.Heal()
		tr.WaitLeader()
		tr.place(t, "healed", 1)
		tr.RequireSame()
	})
}

// The leaf would take such entries for those of its own, deposed leader.
func TestParentRefusesALeafOfAnEarlierTerm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tr := startTree(t, nil)
		tr.place(t, "recent", 1)
		status := tr.leaf.Node.Status()
		for term, want := range map[uint64]bool{status.Term: true, status.Term - 1: false} {
			request := binary.AppendUvarint(binary.AppendUvarint(nil, term), status.Last-1)
			reply, err := tr.leafRPC.Call(testContext(t), tr.leafsParent().ID, node.KindFetch, request)
			if got := bytes.Contains(reply, []byte("recent")); err != nil || got != want {
				t.Errorf("fetch in term %d of %d = %q, %v; want the entry: %v", term, status.Term, reply, err, want)
			}
		}
	})
}

func TestLeafThatCannotReachTheLeaderKnowsNone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tr := startTree(t, nil)
		tr.Cut(tr.leaf, tr.Leader())
		tr.Cut(tr.Leader(), tr.leaf)
		waittest.Eventually(t, "the leaf knows no leader", func() bool { return errors.Is(tr.leaf.Node.Decisive(), node.ErrNoLeader) })
		tr.Heal()
		time.Sleep(3 * renewal)
		tr.requireSuspended(t)
	})
}

func TestLeafFollowsTheNextLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tr := startTree(t, nil)
		tr.Leader().Kill()
		tr.WaitLeader()
		tr.place(t, "next", 1)
		time.Sleep(2 * renewal)
		tr.requireSuspended(t)
		tr.RequireSame()
	})
}

func TestRestoredBackupReachesTheLeaf(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tr := startTree(t, nil)
		var backup bytes.Buffer
		if _, err := tr.Leader().Node.SaveSnapshot(&backup); err != nil {
			t.Fatal(err)
		}
		tr.place(t, "later", 1)
		if err := tr.Leader().Node.RestoreSnapshot(testContext(t), &backup); err != nil {
			t.Fatal(err)
		}
		tr.RequireSame()
		time.Sleep(2 * renewal)
		tr.requireSuspended(t)
	})
}

func TestReplicaThatIsKeptDirectCanVoteAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tr := startTree(t, nil)
		leader := tr.Leader()
		tr.Peer((slices.Index(tr.Peers(), leader) + 1) % treeVoters).Kill() // the majority of four will need the leaf
		leader.Node.KeepDirect([]string{leafID})
		time.Sleep(2*renewal + renewal/4)
		began := time.Now()
		promotion := leader.Node.Raft().AddVoter(raft.ServerID(leafID), raft.ServerAddress(leafID), 0, time.Second)
		// Raft sends the entry before it counts the new voter, and so may miss its answer until the next entry.
		next := leader.Node.Raft().Barrier(time.Second)
		if err := errors.Join(promotion.Error(), next.Error()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took != 0 {
			t.Errorf("the promotion took %v on the fake clock; want 0", took)
		}
	})
}

func TestTreeFallsBackWhenItsRequestsFail(t *testing.T) {
	t.Parallel()
	for name, refuses := range map[string]func(number int) bool{
		"leader":  func(number int) bool { return number < treeVoters },
		"parents": func(number int) bool { return number >= treeVoters && number < treeVoters+firstLevel },
	} {
		t.Run(name, func(t *testing.T) {
			started := 0
			tune := func(_ *clustertest.Peer, c *node.Config) {
				if refuses(started) {
					c.RPC = treelessRPC{c.RPC}
				}
				started++
			}
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				tr := startTree(t, tune)
				for i := range 8 {
					time.Sleep(renewal / 4)
					if took := tr.place(t, fmt.Sprint("direct ", i), 1); took > 10*time.Millisecond {
						t.Errorf("the leaf took %v on the fake clock; want it to wait for no timer", took)
					}
				}
			})
		})
	}
}
