package node

import (
	"cmp"
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"srsx/cluster/internal/async"
	"srsx/lb/jobs"
)

// logStore is the log that raft uses. It hides the stored commit index from raft.
type logStore struct {
	raft.CommitTrackingLogStore
	stable  raft.StableStore
	refusal atomic.Pointer[error] // of the latest StoreLogs; nil if it succeeded
}

func (s *logStore) StoreLogs(entries []*raft.Log) error {
	if err := s.CommitTrackingLogStore.StoreLogs(entries); err != nil {
		s.refusal.Store(new(err))
		return err
	}
	s.refusal.Store(nil)
	return nil
}

func (s *logStore) IsMonotonic() bool {
	m, ok := s.CommitTrackingLogStore.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

// GetCommitIndex returns 0, because the node replays the log itself. Raft 1.8.0 would ignore the
// configurations among the replayed entries, and deadlock on more than 128 batches.
func (s *logStore) GetCommitIndex() (uint64, error) { return 0, nil }

// committed returns the highest commit index on disk.
func (s *logStore) committed() (uint64, error) {
	saved, savedErr := s.stable.GetUint64([]byte(commitIndexKey))
	if savedErr != nil && savedErr.Error() == "not found" { // raft defines no error value for this
		savedErr = nil
	}
	tracked, trackedErr := s.CommitTrackingLogStore.GetCommitIndex()
	last, err := s.LastIndex()
	return min(max(saved, tracked), last), cmp.Or(savedErr, trackedErr, err)
}

// commitIndexKey is written by saveCommitIndex.
const commitIndexKey = "SrsxCommitted"

// saveCommitIndex writes the applied index to the stable store after it changes. The log marks an
// entry as committed only in later entries, so a peer that restarts alone would miss the last ones.
// The value stays true even after a manual recovery, whose new entries have higher indexes.
func (s *logStore) saveCommitIndex(ctx context.Context, m *machine, futures *async.Calls, log *slog.Logger) {
	saved, _ := m.position()
	for {
		_ = m.await(ctx, saved+1) // an idle peer sleeps here, a halted one polls
		if !jobs.Sleep(ctx, saveCommitInterval) {
			return
		}
		applied, _ := m.position()
		if applied == saved {
			continue
		}
		err := futures.Do(ctx, func() error { return s.stable.SetUint64([]byte(commitIndexKey), applied) })
		if err != nil {
			log.DebugContext(ctx, "saving the commit index failed", "err", err)
			continue
		}
		saved = applied
	}
}
