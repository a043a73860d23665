//go:build full

package node_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// Each fault meets entries that are on their way, and begins at another point between two renewals.
func TestTreeLosesNothingThroughFaults(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tr := startTree(t, nil)
		var names []string
		for round, fault := range slices.Repeat([]func(){
			func() { p := tr.leafsParent(); p.Kill(); p.Start() },
			func() { p := tr.Leader(); p.Kill(); p.Start() },
			func() { tr.Partition(tr.Leader(), tr.leafsParent(), tr.leaf) },
			func() { tr.leaf.Kill(); tr.leaf.Start() },
		}, 2) {
			l := startLoad(t, tr.Peer(treeVoters+round), 1)
			time.Sleep(10 * time.Millisecond)
			fault()
			time.Sleep(10 * time.Millisecond)
			l.end()
			names = append(names, l.acked...)
			time.Sleep(renewal + time.Duration(round)*renewal/8)
			tr.Heal()
			tr.WaitLeader()
			time.Sleep(2 * renewal)
		}
		tr.RequireSame()
		if got := known(tr.leaf, names...); got != len(names) || got == 0 {
			t.Errorf("the leaf knows %d of %d acknowledged streams", got, len(names))
		}
	})
}
