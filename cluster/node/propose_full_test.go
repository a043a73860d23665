//go:build full

package node_test

import (
	"testing"
	"testing/synctest"

	"srsx/test/kit/clustertest"
)

func TestLeaderDeathLosesNothingAcknowledged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		for range 3 {
			leader := c.WaitLeader()
			var loads []*load
			for _, p := range c.Peers() {
				loads = append(loads, startLoad(t, p, 4))
			}
			awaitProgress(t, loads...)
			leader.Kill()
			c.ElectFreshest()
			awaitProgress(t, survivors(c, loads)...)
			var acked []string
			for _, l := range loads {
				l.end()
				l.requireOnly(t, "unknown", "refused")
				acked = append(acked, l.acked...)
			}
			leader.Start()
			c.WaitLeader()
			c.RequireSame()
			for _, p := range c.Peers() {
				if got := known(p, acked...); got != len(acked) {
					t.Errorf("%s knows %d of %d acknowledged placements", p.ID, got, len(acked))
				}
			}
		}
	})
}

// survivors returns the loads of running peers.
func survivors(c *clustertest.Cluster, loads []*load) []*load {
	var alive []*load
	for i, l := range loads {
		if c.Peer(i).Node != nil {
			alive = append(alive, l)
		}
	}
	return alive
}
