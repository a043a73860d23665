package store

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// skipWrites lets StoreLogs write to disk first and then fill the cache. raft.LogCache flattens
// write errors to text, which would hide ENOSPC.
type skipWrites struct{ raft.LogStore }

func (skipWrites) StoreLogs([]*raft.Log) error { return nil }

// FirstIndex returns the index of the oldest entry, 0 when there is none.
func (s *Store) FirstIndex() (uint64, error) { return s.cached.FirstIndex() }

// LastIndex returns the index of the newest entry, 0 when there is none.
func (s *Store) LastIndex() (uint64, error) { return s.cached.LastIndex() }

// IsMonotonic makes raft delete the entries before an installed snapshot. The log then has no gaps,
// and a missing entry means damage.
func (s *Store) IsMonotonic() bool { return true }

// GetLog reads an entry, whose slices are shared with other readers. It returns
// [raft.ErrLogNotFound] for a missing entry and [ErrDamaged] for a corrupt one.
func (s *Store) GetLog(index uint64, l *raft.Log) error {
	entry, _, err := s.read(index)
	if err != nil {
		return err
	}
	*l = entry
	return nil
}

// StoreLog stores one entry as StoreLogs does.
func (s *Store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs durably and atomically writes consecutive entries with the staged commit index.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	from := logs[0].Index
	to := logs[len(logs)-1].Index
	if err := s.closeGap(from, to); err != nil {
		return err
	}
	commit := s.staged.Load()
	sealed := make([]*raft.Log, len(logs))
	for i, l := range logs {
		if l.Index != from+uint64(i) {
			return fmt.Errorf("store entries from %d: entry %d follows %d", from, l.Index, logs[i-1].Index)
		}
		sealed[i] = seal(l, commit)
	}
	if err := s.watched.StoreLogs(sealed); err != nil {
		return fmt.Errorf("store entries %d to %d in %s: %w", from, to, s.path, err)
	}
	return s.cached.StoreLogs(sealed)
}

// closeGap deletes the whole log if the new entries would leave a gap after it. That happens when
// the peer crashed after raft installed a snapshot and before it deleted the old entries.
func (s *Store) closeGap(from, to uint64) error {
	first, last, err := s.bounds()
	adjoins := from <= last+1 && to+1 >= first
	if err != nil || last == 0 || adjoins {
		return err
	}
	if to < first {
		return fmt.Errorf("store entries %d to %d in %s: it holds %d to %d", from, to, s.path, first, last)
	}
	return s.DeleteRange(first, last)
}

func (s *Store) bounds() (first, last uint64, err error) {
	first, err = s.FirstIndex()
	if err != nil {
		return 0, 0, fmt.Errorf("read %s: %w", s.path, err)
	}
	last, err = s.LastIndex()
	if err != nil {
		return 0, 0, fmt.Errorf("read %s: %w", s.path, err)
	}
	return first, last, nil
}

// DeleteRange removes the entries from lowest to highest, both included, from
// the head or the tail of the log, or all of it. It refuses to make a hole.
func (s *Store) DeleteRange(lowest, highest uint64) error {
	first, last, err := s.bounds()
	if err != nil || last == 0 || lowest > last || highest < first {
		return err
	}
	if lowest > first && highest < last {
		return fmt.Errorf("remove entries %d to %d from %s: it would leave a hole in %d to %d",
			lowest, highest, s.path, first, last)
	}
	lowest = max(lowest, first)
	highest = min(highest, last)
	step := highest - lowest + 1
	if lowest == first {
		step = deleteBatch
	}
	for ; lowest <= highest; lowest += step {
		through := min(highest, lowest+step-1)
		if err := s.cached.DeleteRange(lowest, through); err != nil {
			return fmt.Errorf("remove entries %d to %d from %s: %w", lowest, through, s.path, err)
		}
	}
	return nil
}

// deleteBatch bounds one transaction that deletes from the head, because it blocks StoreLogs. The
// tail needs a single transaction, or a crash could leave a hole.
const deleteBatch = 512

// StageCommitIndex sets the commit index that the next StoreLogs writes.
func (s *Store) StageCommitIndex(index uint64) error {
	s.staged.Store(index)
	return nil
}

// GetCommitIndex returns the commit index stored with the last entry, capped at that entry's index.
// Do not let raft 1.8.0 replay up to it: see ADR 0007.
func (s *Store) GetCommitIndex() (uint64, error) {
	last, err := s.LastIndex()
	if err != nil || last == 0 {
		return 0, err
	}
	_, commit, err := s.read(last)
	if err != nil {
		return 0, err
	}
	return min(commit, last), nil
}
