package node

import "github.com/hashicorp/raft"

// leaderLog is the log as raft sees it. While this peer leads, it limits what changes of
// membership cost the others.
type leaderLog struct {
	*logStore

	node      *Node
	snapshots raft.SnapshotStore
}

// leading returns raft if this peer leads, or nil.
func (l *leaderLog) leading() Consensus {
	if r := l.node.transport.raft.Load(); r != nil && (*r).State() == raft.Leader {
		return *r
	}
	return nil
}

// StoreLogs runs on raft's main goroutine, so a leader is called only with its own entries.
func (l *leaderLog) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 1 && entries[0].Type == raft.LogConfiguration {
		if r := l.leading(); r != nil {
			l.node.coalesce(r, entries[0])
		}
	}
	return l.logStore.StoreLogs(entries)
}

// GetLog hides the first entry once there is a snapshot, so that raft sends that to a newcomer. The
// log starts there until it has thousands of entries, each of which may list all members.
func (l *leaderLog) GetLog(index uint64, entry *raft.Log) error {
	if index == 1 && l.leading() != nil {
		if list, err := l.snapshots.List(); err == nil && len(list) > 0 {
			return raft.ErrLogNotFound
		}
	}
	return l.logStore.GetLog(index, entry)
}
