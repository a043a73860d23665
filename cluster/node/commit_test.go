package node_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/node"
	"srsx/test/kit/clustertest"
	"srsx/test/kit/waittest"
)

func TestFollowersLearnOfACommitWithoutFurtherEntries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{
			Voters: 3, Replicas: 1, Tune: func(_ *clustertest.Peer, c *node.Config) { node.DisableCommitTimeout(c) },
		})
		propose(t, c.Leader(), putOrigin())
		for i, proposer := range c.Peers() {
			name := fmt.Sprintf("alone-%d", i)
			propose(t, proposer, place(name, proposer.ID))
			for _, p := range c.Peers() {
				waittest.Eventually(t, p.ID+" knows what was placed at "+proposer.ID, func() bool { return known(p, name) == 1 })
			}
		}
	})
}

func TestSilentFollowerDoesNotDelayOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{
			Voters: 3, Tune: func(_ *clustertest.Peer, c *node.Config) { node.DisableCommitTimeout(c) },
		})
		propose(t, c.Leader(), putOrigin())
		silent := c.Followers()[0]
		other := c.Followers()[1]
		c.Cut(silent, c.Leader())
		for i := range 50 {
			name := fmt.Sprintf("silence-%d", i)
			propose(t, c.Leader(), place(name, other.ID))
			waittest.Eventually(t, "the other follower knows", func() bool { return known(other, name) == 1 })
		}
		c.Heal()
		c.WaitLeader()
		propose(t, c.Leader(), place("healed", other.ID))
		waittest.Eventually(t, "the silent one knows", func() bool { return known(silent, "healed", "silence-49") == 2 })
	})
}

func TestSingleCallerAtAFollowerWaitsForNoTimer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3, Replicas: 1})
		propose(t, c.Leader(), putOrigin())
		c.RequireSame()
		for _, p := range c.Followers() {
			began := time.Now()
			propose(t, p, place(p.ID, p.ID))
			if took := time.Since(began); took != 0 {
				t.Errorf("Propose at %s took %v on the fake clock; want 0", p.ID, took)
			}
		}
	})
}
