package node

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"
)

// recoverNode runs before raft starts.
func recoverNode(config Config, m *machine, logs *logStore, snapshots *readableSnapshots) error {
	if err := recoverPeers(config, logs, snapshots); err != nil {
		return err
	}
	if err := undoPartialBootstrap(config); err != nil {
		return err
	}
	if err := recoverState(m, logs, snapshots); err != nil {
		return fmt.Errorf("recover state: %w", err)
	}
	return nil
}

// recoverState restores the newest readable snapshot and replays the committed entries after it. A
// peer can then serve its state without a majority.
func recoverState(m *machine, logs *logStore, snapshots *readableSnapshots) error {
	index, err := restoreLatest(m, logs, snapshots)
	if err != nil {
		return err
	}
	committed, err := logs.committed()
	if err != nil {
		return fmt.Errorf("read commit index: %w", err)
	}
	for next := index + 1; next <= committed; next++ {
		var entry raft.Log
		if err := logs.GetLog(next, &entry); err != nil {
			return fmt.Errorf("read committed log entry %d: %w", next, err)
		}
		if errors.Is(m.apply(&entry).err, ErrHalted) {
			break
		}
	}
	return nil
}

// restoreLatest restores the newest readable snapshot and returns its index, or 0. It hides the
// unreadable ones, because raft uses the first that is listed.
func restoreLatest(m *machine, logs *logStore, snapshots *readableSnapshots) (index uint64, err error) {
	list, err := snapshots.List()
	if err != nil {
		return 0, fmt.Errorf("list snapshots: %w", err)
	}
	var unread error
	for _, meta := range list {
		err := restoreOne(m, snapshots, meta)
		if err == nil {
			index = meta.Index
			break
		}
		m.log.Warn("snapshot cannot be read", "snapshot", meta.ID, "err", err, "next", "check the disk of -data-dir")
		snapshots.hidden = append(snapshots.hidden, meta.ID)
		unread = errors.Join(unread, fmt.Errorf("snapshot %s: %w", meta.ID, err))
	}
	if err := checkContinues(logs, index); err != nil {
		return 0, errors.Join(err, unread)
	}
	return index, nil
}

func restoreOne(m *machine, snapshots *readableSnapshots, meta *raft.SnapshotMeta) error {
	_, source, err := snapshots.Open(meta.ID)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }()
	return m.Restore(source)
}

// checkContinues fails on a gap between the snapshot and the log, at which raft would panic.
func checkContinues(logs *logStore, snapshot uint64) error {
	first, err := logs.FirstIndex()
	if err != nil {
		return fmt.Errorf("read first index of log: %w", err)
	}
	if first > snapshot+1 {
		return fmt.Errorf("the log starts at entry %d, the latest readable snapshot ends at %d: "+
			"restore the snapshot, or remove the directory to join as a new peer", first, snapshot)
	}
	return nil
}

// readableSnapshots hides the snapshots that could not be read.
type readableSnapshots struct {
	raft.SnapshotStore
	hidden []string
}

func (s *readableSnapshots) List() ([]*raft.SnapshotMeta, error) {
	list, err := s.SnapshotStore.List()
	return slices.DeleteFunc(list, func(meta *raft.SnapshotMeta) bool {
		return slices.Contains(s.hidden, meta.ID)
	}), err
}

// Open returns an [indexedSnapshot].
func (s *readableSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, source, err := s.SnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	return meta, indexedSnapshot{source, meta.Index}, nil
}

// undoPartialBootstrap resets a peer that crashed during Bootstrap. Raft stores term 1 first and
// then the configuration. No election uses term 1, so the reset cannot lose a vote.
func undoPartialBootstrap(c Config) error {
	const raftTerm = "CurrentTerm"
	if term, _ := c.Stable.GetUint64([]byte(raftTerm)); term != 1 {
		return nil // raft reports any read error when it starts
	}
	last, err := c.Logs.LastIndex()
	if err != nil {
		return fmt.Errorf("read last index of log: %w", err)
	}
	snapshots, err := c.Snapshots.List()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	if last > 0 || len(snapshots) > 0 {
		return nil
	}
	c.Log.Info("cluster bootstrap was interrupted; starting over")
	if err := c.Stable.SetUint64([]byte(raftTerm), 0); err != nil {
		return fmt.Errorf("undo partial bootstrap: %w", err)
	}
	return nil
}
