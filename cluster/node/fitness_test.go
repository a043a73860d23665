package node_test

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/clustertest"
)

func TestSlowLeaderHandsOverOnlyToAFasterVoter(t *testing.T) {
	t.Parallel()
	const slow = 700 * time.Millisecond

	for name, disks := range map[string]struct {
		delays [3]time.Duration // the leader's first
		stays  bool
	}{
		"the others are faster": {[3]time.Duration{slow, slow / 2, 0}, false},
		"all are slow":          {[3]time.Duration{slow, slow / 2, 2 * slow}, true},
		"a follower is slow":    {[3]time.Duration{0, slow, 0}, true},
		"slower, but not slow":  {[3]time.Duration{slow / 10, 0, 0}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := start(t, clustertest.Config{Voters: 3})
			propose(t, c.Leader(), putOrigin())

			peers := append([]*clustertest.Peer{c.Leader()}, c.Followers()...)
			for i, p := range peers {
				p.Disk().Slow(disks.delays[i])
			}

			for i := range 3 {
				propose(t, c.Leader(), place(strconv.Itoa(i), "peer"))
				time.Sleep(10 * time.Second)

				if (c.Leader() == peers[0]) != disks.stays {
					t.Errorf("%s: %s leads after %s", name, c.Leader().ID, peers[0].ID)
				}
			}
		})
	}
}

func TestLeaderBehindASmallMTUGivesWay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())

		unfit, healthy := c.Leader(), c.Followers()
		large := strings.Repeat("s", 200)
		c.Narrow(unfit)
		_, _ = unfit.Node.Propose(testContext(t), place(large, "peer"))
		time.Sleep(15 * time.Second)

		leader := c.WaitLeader(healthy...)
		propose(t, leader, place(large, "peer"))
		change := leader.Node.LastChange()
		if change.Reason == "" {
			t.Error("the change of the leader has no reason")
		}

		time.Sleep(time.Minute)
		if later := leader.Node.LastChange(); later != change {
			t.Errorf("beside a follower that lags, the leadership has changed to %+v", later)
		}

		c.Heal()
		c.RequireSame()
	})
}

func TestSlowLeaderStaysAmongVotersThatKnowNoTrial(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const kindTrial = 14

		c := start(t, clustertest.Config{Voters: 3})
		for _, p := range c.Followers() {
			p.Unlearn(kindTrial)
		}

		leader := c.Leader()
		leader.Disk().Slow(time.Second / 2)
		propose(t, leader, putOrigin())
		time.Sleep(20 * time.Second)

		if c.Leader() != leader {
			t.Error("the leader has taken the answers of older voters for silence")
		}
	})
}
