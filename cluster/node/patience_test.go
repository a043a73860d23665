package node_test

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/node"
	"srsx/test/kit/clustertest"
)

func defaultTimeouts(_ *clustertest.Peer, c *node.Config) { c.Multiplier = 1 }

// electionsInStalls silences the leader for 0.7 s, several times, and returns how often it lost its office.
func electionsInStalls(c *clustertest.Cluster, stalls int) (elections int) {
	for range stalls {
		leader := c.WaitLeader()
		term := leader.Node.Status().Term

		c.Partition(leader)
		time.Sleep(700 * time.Millisecond)
		c.Heal()
		time.Sleep(time.Second)

		if c.WaitLeader().Node.Status().Term != term {
			elections++
		}
	}

	return elections
}

func TestBusyVotersStopElecting(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3, Tune: defaultTimeouts})
		if got := electionsInStalls(c, 10); got > 2 {
			t.Errorf("10 stalls caused %d elections; want at most 2", got)
		}

		time.Sleep(time.Minute)
		if electionsInStalls(c, 1) != 1 {
			t.Error("the timeouts are still long after a calm minute")
		}

		killedAt := time.Now()
		c.Leader().Kill()
		c.WaitLeader()
		if took := time.Since(killedAt); took >= 500*time.Millisecond {
			t.Errorf("patient voters took %s to replace a crashed leader; want less than any timeout", took)
		}
	})
}

func TestLeaderWithAFullDiskIsNotElectedAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3, Tune: defaultTimeouts})

		for range 10 {
			old := c.WaitLeader()
			others := c.Followers()
			term := old.Node.Status().Term

			old.Disk().FailEntries(syscall.ENOSPC)
			_, _ = old.Node.Propose(testContext(t), putOrigin()) // makes the leader step down
			time.Sleep(2 * time.Second)

			if got := c.WaitLeader(others...).Node.Status().Term - term; got != 1 {
				t.Errorf("a full disk cost %d elections; want 1", got)
			}

			old.Disk().FailEntries(nil)
			propose(t, c.Leader(), putOrigin())
			c.RequireSame()
		}
	})
}
