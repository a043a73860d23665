package node

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// tailGuard is a log whose first write after the deletion of its tail cannot fail. That write is retried like
// one of the term, and the peer is fenced meanwhile.
//
// Raft 1.8.0 corrects its last index only when that write succeeds; see its appendEntries. After a failure
// it would claim entries that it has deleted, and refuse those that the leader sends in their place.
type tailGuard struct {
	*leaderLog

	retry func(write func() error)
	isCut atomic.Bool
}

func (g *tailGuard) DeleteRange(lowest, highest uint64) error {
	last, err := g.LastIndex()
	if err != nil {
		return err
	}

	if highest >= last {
		g.isCut.Store(true)
	}

	return g.leaderLog.DeleteRange(lowest, highest)
}

func (g *tailGuard) StoreLogs(entries []*raft.Log) error {
	if !g.isCut.Swap(false) {
		return g.leaderLog.StoreLogs(entries)
	}

	g.retry(func() error { return g.leaderLog.StoreLogs(entries) })

	return nil
}
