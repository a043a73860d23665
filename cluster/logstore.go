package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// journal is the log as raft sees it.
type journal struct {
	raft.LogStore
	tracking raft.CommitTrackingLogStore // the same log, where it tracks commits
	stable   raft.StableStore
}

func newJournal(logs raft.LogStore, stable raft.StableStore) *journal {
	j := &journal{LogStore: logs, stable: stable}
	j.tracking, _ = logs.(raft.CommitTrackingLogStore)
	return j
}

// IsMonotonic implements raft.MonotonicLogStore.
func (j *journal) IsMonotonic() bool {
	m, ok := j.LogStore.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

// StageCommitIndex implements raft.CommitTrackingLogStore.
func (j *journal) StageCommitIndex(index uint64) error {
	if j.tracking == nil {
		return nil
	}
	return j.tracking.StageCommitIndex(index)
}

// GetCommitIndex implements raft.CommitTrackingLogStore. It returns 0: the node
// has applied what is committed before raft starts. If raft 1.8.0 did, it would
// take no configuration from the entries that it applied, and so know of no
// peers; and it would block for ever on more than 32,768 entries, since it fills
// a channel before it starts the reader.
func (j *journal) GetCommitIndex() (uint64, error) { return 0, nil }

// committed returns up to where this peer's disk says that the log is committed.
func (j *journal) committed() (uint64, error) {
	index, err := j.highWater()
	if err != nil {
		return 0, err
	}
	if j.tracking != nil {
		var tracked uint64
		if tracked, err = j.tracking.GetCommitIndex(); err != nil {
			return 0, err
		}
		index = max(index, tracked)
	}
	last, err := j.LastIndex()
	return min(index, last), err
}

// highWaterKey is where the stable store holds what mark kept.
const highWaterKey = "SrsxCommitted"

func (j *journal) highWater() (uint64, error) {
	index, err := j.stable.GetUint64([]byte(highWaterKey))
	if err != nil && err.Error() == "not found" { // as raft asks, which defines no error for it
		return 0, nil
	}
	return index, err
}

const saveCommitInterval = 250 * time.Millisecond

// saveCommitIndex writes the applied index to the stable store after it changes. The log marks an
// entry as committed only in later entries, so a peer that restarts alone would miss the last ones.
// The value stays true even after a manual recovery, whose new entries have higher indexes.
func (n *Node) saveCommitIndex(ctx context.Context) {
	saved, _ := n.machine.position()
	for {
		_ = n.Await(ctx, saved+1) // an idle peer sleeps here, a halted one polls
		if !sleep(ctx, saveCommitInterval) {
			return
		}
		applied, _ := n.machine.position()
		if applied == saved {
			continue
		}
		err := n.flights.do(ctx, func() error { return n.config.Stable.SetUint64([]byte(highWaterKey), applied) })
		if err != nil {
			n.log.DebugContext(ctx, "saving the commit index failed", "err", err)
			continue
		}
		saved = applied
	}
}
