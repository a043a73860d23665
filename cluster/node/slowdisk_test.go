package node_test

import (
	"strconv"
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
		leads  int
	}{
		"only the last is fast": {[3]time.Duration{slow, slow / 2, 0}, 2},
		"all are slow":          {[3]time.Duration{slow, slow / 2, 2 * slow}, 0},
		"a follower is slow":    {[3]time.Duration{0, slow, 0}, 0},
		"slower, but not slow":  {[3]time.Duration{slow / 10, 0, 0}, 0},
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

				if want := peers[disks.leads]; c.Leader() != want {
					t.Errorf("%s: %s leads; want %s", name, c.Leader().ID, want.ID)
				}
			}
		})
	}
}
