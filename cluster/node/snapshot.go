package node

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// SnapshotNow writes a snapshot and compacts the log, unless nothing has changed.
func (n *Node) SnapshotNow(ctx context.Context) error {
	err := n.AwaitFuture(ctx, func() raft.Future { return n.raft.Snapshot() })
	if err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return fmt.Errorf("take snapshot: %w", err)
	}
	return nil
}

// SaveSnapshot writes the local state to w as a backup and returns its index. It needs no leader.
// Call [Node.Barrier] first for an up-to-date backup.
func (n *Node) SaveSnapshot(w io.Writer) (index uint64, err error) {
	s := n.machine.capture()
	_, err = s.WriteTo(w)
	return s.Index(), err
}

// snapshotIfLarge takes a snapshot after snapshotBytes of log. Raft only counts entries.
func (n *Node) snapshotIfLarge(ctx context.Context) {
	if n.machine.bytes.Load() < snapshotBytes {
		return
	}
	if err := n.SnapshotNow(ctx); err != nil && ctx.Err() == nil {
		n.log.WarnContext(ctx, "snapshot failed", "err", err, "next", "check the free space and the permissions of -data-dir")
	}
}
