package node_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"srsx/test/kit/clustertest"
	"srsx/test/kit/waittest"
)

// A returning follower must not wait for raft's backoff.
func TestReturningPeerIsSentEntriesAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const (
			absent = 6 * time.Second // raft's backoff would add four more seconds
			limit  = 3 * time.Second
		)
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		away := c.Followers()[0]
		away.Stop()
		var names []string
		for began := time.Now(); time.Since(began) < absent; time.Sleep(20 * time.Millisecond) { // each entry triggers a retry
			names = append(names, placeMany(t, c.Leader(), fmt.Sprint("while away ", len(names)), 1)...)
		}
		away.Start()
		began := time.Now()
		waittest.Eventually(t, "the peer knows what it missed", func() bool { return known(away, names...) == len(names) })
		if took := time.Since(began); took > limit {
			t.Errorf("it took %v; want %v at most", took, limit)
		}
	})
}

// The transport stops retrying when an unreachable peer is removed.
func TestRemovedPeerIsSentNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		propose(t, c.Leader(), putOrigin())
		away := c.Followers()[0]
		away.Stop()
		if err := remove(t, c, away.ID); err != nil {
			t.Fatal(err)
		}
		names := placeMany(t, c.Leader(), "without it", 10)
		away.Start()
		for range 10 {
			propose(t, c.Leader(), place(time.Now().String(), c.Leader().ID))
		}
		if got := known(away, names...); got != 0 {
			t.Errorf("the removed peer knows %d of %d; want none", got, len(names))
		}
	})
}
