package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// SnapshotNow writes a snapshot to this peer's disk and shortens its log. It does
// nothing when nothing has changed since the last.
func (n *Node) SnapshotNow(ctx context.Context) error {
	err := n.Answered(ctx, func() raft.Future { return n.raft.Snapshot() })
	if err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return fmt.Errorf("take snapshot: %w", err)
	}
	return nil
}

// SaveSnapshot writes this peer's state to w, as a backup, and returns the index
// of its last entry. It needs no leader; after [Node.Barrier] the backup has all
// that was agreed before.
func (n *Node) SaveSnapshot(w io.Writer) (index uint64, err error) {
	s := n.machine.capture()
	_, err = s.WriteTo(w)
	return s.Index(), err
}

// snapshotByBytes takes a snapshot when much was logged, though in few entries:
// raft looks at their number only.
func (n *Node) snapshotByBytes(ctx context.Context) {
	if n.machine.bytes.Load() < snapshotBytes {
		return
	}
	if err := n.SnapshotNow(ctx); err != nil && ctx.Err() == nil {
		n.log.WarnContext(ctx, "no snapshot taken", "err", err)
	}
}
