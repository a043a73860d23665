package node_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/node"
	"srsx/test/kit/clustertest"
	"srsx/test/kit/waittest"
)

// startLarge returns three running voters, and 20 replicas that never run.
func startLarge(t *testing.T, tune func(*clustertest.Peer, *node.Config)) *clustertest.Cluster {
	t.Helper()
	c := start(t, clustertest.Config{Voters: 3, Tune: tune})
	for i := range 20 {
		require(t, addNonvoter(t, c, fmt.Sprint("absent-", i)))
	}
	time.Sleep(5 * time.Second) // the leader has done what it does at the start of its term
	return c
}

func require(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// configurations counts the entries in a peer's log that list the members.
func configurations(t *testing.T, p *clustertest.Peer) (n int) {
	t.Helper()
	for index := range p.Node.Status().Last {
		var entry raft.Log
		require(t, p.Disk().GetLog(index+1, &entry))
		if entry.Type == raft.LogConfiguration {
			n++
		}
	}
	return n
}

func awaitSameMembers(t *testing.T, c *clustertest.Cluster, want int) {
	t.Helper()
	waittest.Eventually(t, fmt.Sprint("the peers list the same ", want), func() bool {
		first := c.Peer(0).Node.Servers()
		return len(first) == want && !slices.ContainsFunc(c.Peers(), func(p *clustertest.Peer) bool { return !slices.Equal(p.Node.Servers(), first) })
	})
}

func TestEachChangeOfAReplicaIsOneEntry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startLarge(t, nil)
		before := configurations(t, c.Leader())
		for i := range 10 {
			require(t, addNonvoter(t, c, fmt.Sprint("more-", i)))
			require(t, remove(t, c, fmt.Sprint("absent-", i)))
		}
		time.Sleep(10 * time.Second)
		awaitSameMembers(t, c, 23)
		if added := configurations(t, c.Followers()[0]) - before; added != 20 {
			t.Errorf("20 changes have written %d configurations; want 20", added)
		}
	})
}

// delayingLog imitates the leader of an earlier release, which stored a barrier in place of a change of
// replicas, and wrote the configuration later.
type delayingLog struct {
	raft.CommitTrackingLogStore

	delays *atomic.Bool
}

func (l delayingLog) StoreLogs(entries []*raft.Log) error {
	if entry := entries[0]; entry.Type == raft.LogConfiguration && l.delays.Load() {
		entry.Type = raft.LogBarrier
		entry.Data = nil
	}
	return l.CommitTrackingLogStore.StoreLogs(entries)
}

// The snapshot has a replica that no log has. The next leader decides whether it is a member.
func TestMembersAgreeAfterAnEarlierReleaseDiesWithUnwrittenChanges(t *testing.T) {
	t.Parallel()
	for next, want := range []int{24, 23} {
		t.Run(fmt.Sprint("peer ", next, " leads next"), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var delays atomic.Bool
				c := startLarge(t, func(_ *clustertest.Peer, c *node.Config) {
					c.Logs = delayingLog{c.Logs, &delays}
				})
				delays.Store(true)
				require(t, addNonvoter(t, c, "unwritten"))
				delays.Store(false)
				require(t, c.Peer(0).Node.SnapshotNow(t.Context()))
				synctest.Wait()
				peers := c.Peers()
				for _, p := range slices.Backward(peers) { // the leader last, or another takes over
					p.Kill()
				}
				for i, p := range peers {
					p.TuneNext(func(c *node.Config) { c.Multiplier = map[bool]int{true: 1, false: longMultiplier}[i == next] })
					p.Start()
				}
				if own, other := len(c.Peer(0).Node.Servers()), len(c.Peer(1).Node.Servers()); own != 24 || other != 23 {
					t.Fatalf("the leader lists %d members and a follower %d; want 24 and 23", own, other)
				}
				awaitSameMembers(t, c, want)
			})
		})
	}
}

// countedLog counts the entries that a peer stores.
type countedLog struct {
	raft.CommitTrackingLogStore

	stored *atomic.Int64
}

func (l countedLog) StoreLogs(entries []*raft.Log) error {
	l.stored.Add(int64(len(entries)))
	return l.CommitTrackingLogStore.StoreLogs(entries)
}

func TestNewcomerReplaysNoConfigurationBeforeTheSnapshot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startLarge(t, nil)
		require(t, c.Leader().Node.SnapshotNow(t.Context()))
		var stored atomic.Int64
		newcomer := c.NewPeer()
		newcomer.Stop()
		newcomer.TuneNext(func(c *node.Config) { c.Logs = countedLog{c.Logs, &stored} })
		newcomer.Start()
		require(t, addNonvoter(t, c, newcomer.ID))
		awaitSameMembers(t, c, 24)
		if n := stored.Load(); n > 2 {
			t.Errorf("the newcomer has stored %d entries; want only its own join", n)
		}
	})
}

// The snapshot ends with the newcomer's join, which is not a command, and no entry follows it.
func TestNewcomerIsUpToDateByASnapshotAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		newcomer := c.NewPeer()
		newcomer.Stop()
		require(t, addNonvoter(t, c, newcomer.ID))
		require(t, c.Leader().Node.SnapshotNow(t.Context()))
		newcomer.Start()
		awaitSameMembers(t, c, 4)
		require(t, newcomer.Node.Barrier(testContext(t)))
	})
}
