package node

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"srsx/cluster/internal/async"
)

// logStore is the log that raft uses. It hides the stored commit index from raft.
type logStore struct {
	raft.LogStore
	tracking raft.CommitTrackingLogStore // the same log; nil if it does not track commits
	stable   raft.StableStore
	refusal  atomic.Pointer[error] // of the latest StoreLogs; nil if it succeeded
}

func newLogStore(logs raft.LogStore, stable raft.StableStore) *logStore {
	s := &logStore{LogStore: logs, stable: stable}
	s.tracking, _ = logs.(raft.CommitTrackingLogStore)
	return s
}

func (s *logStore) StoreLogs(entries []*raft.Log) error {
	if err := s.LogStore.StoreLogs(entries); err != nil {
		s.refusal.Store(new(err))
		return err
	}
	s.refusal.Store(nil)
	return nil
}

func (s *logStore) IsMonotonic() bool {
	m, ok := s.LogStore.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

func (s *logStore) StageCommitIndex(index uint64) error {
	if s.tracking == nil {
		return nil
	}
	return s.tracking.StageCommitIndex(index)
}

// GetCommitIndex returns 0, because the node replays the log itself. Raft 1.8.0 would ignore the
// configurations among the replayed entries, and deadlock on more than 128 batches.
func (s *logStore) GetCommitIndex() (uint64, error) { return 0, nil }

// committed returns the highest commit index on disk.
func (s *logStore) committed() (uint64, error) {
	index, err := s.savedCommitIndex()
	if err != nil {
		return 0, err
	}
	if s.tracking != nil {
		var tracked uint64
		tracked, err = s.tracking.GetCommitIndex()
		if err != nil {
			return 0, err
		}
		index = max(index, tracked)
	}
	last, err := s.LastIndex()
	return min(index, last), err
}

// commitIndexKey is written by saveCommitIndex.
const commitIndexKey = "SrsxCommitted"

func (s *logStore) savedCommitIndex() (uint64, error) {
	index, err := s.stable.GetUint64([]byte(commitIndexKey))
	if err != nil && err.Error() == "not found" { // raft defines no error value for this
		return 0, nil
	}
	return index, err
}

// saveCommitIndex writes the applied index to the stable store after it changes. The log marks an
// entry as committed only in later entries, so a peer that restarts alone would miss the last ones.
// The value stays true even after a manual recovery, whose new entries have higher indexes.
func (s *logStore) saveCommitIndex(ctx context.Context, m *machine, futures *pendingFutures, log *slog.Logger) {
	saved, _ := m.position()
	for {
		_ = m.await(ctx, saved+1) // an idle peer sleeps here, a halted one polls
		if !async.Sleep(ctx, saveCommitInterval) {
			return
		}
		applied, _ := m.position()
		if applied == saved {
			continue
		}
		err := futures.do(ctx, func() error { return s.stable.SetUint64([]byte(commitIndexKey), applied) })
		if err != nil {
			log.DebugContext(ctx, "saving the commit index failed", "err", err)
			continue
		}
		saved = applied
	}
}
