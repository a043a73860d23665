//go:build full

package node_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"srsx/test/kit/clustertest"
)

func TestChurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 5})
		propose(t, c.Leader(), putOrigin())
		var acked []string
		for round := range 4 {
			steady := c.Followers()[0]
			l := startLoad(t, steady, 4)
			leaver := c.Leader()
			joiner := c.NewPeer()
			if err := addNonvoter(t, c, joiner.ID); err != nil {
				t.Fatal(err)
			}
			if err := promote(t, c, joiner.ID); err != nil {
				t.Fatal(err)
			}
			if round%2 == 0 {
				leaver.Kill()
			}
			if err := remove(t, c, leaver.ID); err != nil {
				t.Fatal(err)
			}
			if leaver.Node != nil {
				leaver.Stop()
			}
			awaitProgress(t, l)
			l.end()
			l.requireOnly(t, "unknown", "refused")
			acked = append(acked, l.acked...)
			c.WaitLeader()
			c.RequireSame()
		}
		for _, p := range c.Peers() {
			if got := known(p, acked...); got != len(acked) {
				t.Errorf("%s knows %d of %d acknowledged placements", p.ID, got, len(acked))
			}
			if s := p.Node.Servers(); len(s) != 5 {
				t.Errorf("%s knows members %v; want five", p.ID, s)
			}
		}
		for _, p := range c.Peers()[:2] {
			p.Kill()
		}
		propose(t, c.Followers()[0], place(fmt.Sprint("quorum of ", len(acked)), "peer"))
	})
}
