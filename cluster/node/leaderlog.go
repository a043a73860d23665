package node

import "github.com/hashicorp/raft"

// leaderLog is the log as raft sees it. While this peer leads, it spares newcomers the past
// configurations.
type leaderLog struct {
	*logStore

	leads     func() bool
	snapshots raft.SnapshotStore
}

// GetLog hides the first entry once there is a snapshot, so that raft sends that to a newcomer. The
// log starts there until it has thousands of entries, each of which may list all members.
func (l *leaderLog) GetLog(index uint64, entry *raft.Log) error {
	if index == 1 && l.leads() {
		if list, err := l.snapshots.List(); err == nil && len(list) > 0 {
			return raft.ErrLogNotFound
		}
	}
	return l.logStore.GetLog(index, entry)
}
