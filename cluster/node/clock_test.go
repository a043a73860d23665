package node_test

import (
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/node"
	"srsx/test/kit/clustertest"
)

func TestNewLeaderContinuesTheTimeOfTheLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t, clustertest.Config{Voters: 3})
		next := c.Followers()[0]
		next.Node.SetClock(time.Now().Add(time.Hour))

		err := next.Node.Barrier(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Second)
		propose(t, c.Leader(), putOrigin())
		time.Sleep(2 * time.Second)
		c.Elect(next)

		if jump := time.Until(next.Node.Now()); jump.Abs() > time.Second {
			t.Errorf("the log's time has jumped by %v", jump)
		}
	})
}

func TestEpochRisesAfterTheClockWasSetBack(t *testing.T) {
	t.Parallel()
	dir, err := node.OpenDataDir(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = dir.Close() }()

	first := dir.NextEpoch(time.Now().Add(time.Hour))
	second := dir.NextEpoch(time.Now())
	if second <= first {
		t.Errorf("epoch %d follows %d", second, first)
	}
}
