package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"srsx/fsm"
)

// RestoreSnapshot replaces the cluster's state, except its identity, with a backup. Any peer may
// call it. It returns when this peer has the new state, and only ctx bounds the wait. Concurrent
// proposals have an unknown outcome.
//
// After ErrTooLarge, ErrNoLeader or an error of fsm.Restore, nothing has changed.
func (n *Node) RestoreSnapshot(ctx context.Context, r io.Reader) error {
	if err := n.unavailable(); err != nil && !errors.Is(err, ErrHalted) {
		return err
	}
	state, err := n.readBackup(r)
	if err != nil {
		return err
	}
	ctx, done := cancelOn(ctx, n.closing, ErrClosed)
	defer done()
	var index uint64
	err = n.withLeader(ctx, func(ctx context.Context, leader string) (err error) {
		if leader == n.config.ID {
			index, err = n.restoreAsLeader(ctx, func() (*fsm.State, error) { return state, nil })
		} else {
			index, err = n.sendBackup(ctx, leader, state)
		}
		return err
	}, safeToRetry)
	if err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	err = n.Await(ctx, index)
	if err != nil {
		return fmt.Errorf("%w: snapshot restored by the leader, not here: %w", ErrUnknownOutcome, err)
	}
	return nil
}

// readBackup decodes the whole backup first, because raft panics on an unreadable one.
func (n *Node) readBackup(r io.Reader) (*fsm.State, error) {
	limited := &io.LimitedReader{R: r, N: n.config.BackupSize + 1}
	state, err := fsm.Restore(limited)
	if limited.N <= 0 {
		return nil, fmt.Errorf("%w: more than %d bytes", ErrTooLarge, n.config.BackupSize)
	}
	return state, err
}

// restoreAsLeader installs the state that read returns. A peer has that state once it has applied
// the returned index. Restores run one at a time, because each needs memory for two more states.
func (n *Node) restoreAsLeader(ctx context.Context, read func() (*fsm.State, error)) (index uint64, err error) {
	select {
	case n.restoring <- struct{}{}:
		defer func() { <-n.restoring }()
	case <-ctx.Done():
		return 0, fmt.Errorf("%w: another snapshot is being restored", ErrNoLeader)
	}
	_, err = n.awaitEstablished(ctx)
	if err != nil {
		return 0, err
	}
	state, err := read()
	if err != nil {
		return 0, err
	}
	n.View(state.MergeLive)
	// Placements made from now until the restore are lost, but their sessions continue. Their
	// generations must not be reused.
	state.SkipTo(state.Sequence() + generationGap)
	err = n.replaceState(ctx, state)
	if err != nil {
		return 0, err
	}
	return n.appendEmpty(ctx)
}

// generationGap exceeds the number of commands that can be applied during a restore.
const generationGap = 1 << 32

func (n *Node) replaceState(ctx context.Context, state *fsm.State) error {
	var backup bytes.Buffer
	if _, err := state.Snapshot().ForVersion(state.Version()).WriteTo(&backup); err != nil {
		return err
	}
	size := backup.Len()
	meta := &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: state.Index(), Size: int64(size)}
	err := n.futures.do(ctx, func() error { return n.raft.Restore(meta, &backup, 0) })
	// Raft also returns ErrNotLeader when it loses leadership after it has read the backup.
	if rejectedByRaft(err) && backup.Len() == size {
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return nil
}

// appendEmpty commits an empty entry. It gives the restored state its index in this log.
func (n *Node) appendEmpty(ctx context.Context) (index uint64, err error) {
	var entry raft.ApplyFuture
	err = n.AwaitFuture(ctx, func() raft.Future {
		entry = n.raft.Apply(fsm.AppendBatchHead(nil, fsm.FirstVersion, time.Now(), 0), requestTimeout)
		return entry
	})
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return entry.Index(), nil
}

// The leader pulls a backup in parts. A large backup therefore delays no other RPC, and the leader
// holds nothing for a peer that has gone.
//
//	kindRestore  backup number, size    -> error, or 0 and index
//	kindBackup   backup number, offset  -> the part, empty at the end

// backupPart is the size of a part in bytes, and of one write on the cluster port.
const backupPart = 256 << 10

// sendBackup asks the leader to fetch and restore a state.
func (n *Node) sendBackup(ctx context.Context, leader string, state *fsm.State) (index uint64, err error) {
	var backup bytes.Buffer
	_, err = state.Snapshot().ForVersion(n.version()).WriteTo(&backup)
	if err != nil {
		return 0, err
	}
	number := n.lastBackup.Add(1)
	n.backups.Store(number, backup.Bytes())
	defer n.backups.Delete(number)
	d, err := n.call(ctx, leader, kindRestore, appendUvarints(nil, number, uint64(backup.Len())))
	err = cmp.Or(err, d.remoteErr())
	if err != nil {
		return 0, err
	}
	index = d.uvarint()
	if d.end() != nil {
		return 0, fmt.Errorf("%w: %w", ErrUnknownOutcome, malformed("reply", leader))
	}
	return index, nil
}

func (n *Node) handleRestore(ctx context.Context, from string, request []byte) ([]byte, error) {
	d := &decoder{rest: request}
	b := &remoteBackup{node: n, ctx: ctx, from: from, number: d.uvarint(), size: d.uvarint()}
	if d.end() != nil {
		return nil, malformed("restore", from)
	}
	if err := n.unavailable(); err != nil && !errors.Is(err, ErrHalted) {
		return appendError(nil, err), nil
	}
	if b.size > uint64(n.config.BackupSize) {
		return appendError(nil, fmt.Errorf("%w: %d bytes", ErrTooLarge, b.size)), nil
	}
	n.log.WarnContext(ctx, "restoring a backup at a peer's request", "peer", n.config.name(from), "bytes", b.size)
	index, err := n.restoreAsLeader(ctx, func() (*fsm.State, error) { return n.readBackup(b) })
	return indexReply(index, err), nil
}

func (n *Node) handleBackup(_ context.Context, from string, request []byte) ([]byte, error) {
	d := &decoder{rest: request}
	number := d.uvarint()
	offset := d.uvarint()
	if d.end() != nil {
		return nil, malformed("request for a backup", from)
	}
	value, _ := n.backups.Load(number)
	backup, ok := value.([]byte)
	if !ok || offset > uint64(len(backup)) {
		return nil, fmt.Errorf("backup %d is no longer available", number)
	}
	return backup[offset:min(offset+backupPart, uint64(len(backup)))], nil
}

// remoteBackup reads a backup that another peer offers.
type remoteBackup struct {
	node         *Node
	ctx          context.Context //nolint:containedctx // Read takes no context
	from         string
	number, size uint64
	offset       uint64 // of the next part
	part         []byte
}

func (b *remoteBackup) Read(p []byte) (int, error) {
	if len(b.part) == 0 {
		if b.offset >= b.size {
			return 0, io.EOF
		}
		request := appendUvarints(nil, b.number, b.offset)
		part, err := b.node.config.RPC.Call(b.ctx, b.from, kindBackup, request)
		if err != nil {
			return 0, fmt.Errorf("fetch backup from %s: %w", b.from, err)
		}
		if len(part) == 0 {
			return 0, io.ErrUnexpectedEOF
		}
		b.part = part
		b.offset += uint64(len(part))
	}
	read := copy(p, b.part)
	b.part = b.part[read:]
	return read, nil
}
