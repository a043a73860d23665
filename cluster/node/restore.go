package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"srsx/fsm"
	"srsx/fsm/wire"
)

// restorer replaces the cluster's state with a backup.
type restorer struct {
	*core

	backups    sync.Map // []byte by number, for the leader to fetch
	lastBackup atomic.Uint64
	restoring  chan struct{} // semaphore for one restore at a time
}

// RestoreSnapshot replaces the cluster's state, except its identity, with a backup. Any peer may
// call it. It returns when this peer has the new state, and only ctx bounds the wait. Concurrent
// proposals have an unknown outcome.
//
// After ErrTooLarge, ErrNoLeader or an error of fsm.Restore, nothing has changed.
func (r *restorer) RestoreSnapshot(ctx context.Context, source io.Reader) error {
	if err := r.unavailable(); err != nil && !errors.Is(err, ErrHalted) {
		return err
	}
	state, err := r.readBackup(source)
	if err != nil {
		return err
	}
	ctx, done := cancelOn(ctx, r.closing, ErrClosed)
	defer done()
	var index uint64
	err = r.leaders.withLeader(ctx, func(ctx context.Context, leader string) (err error) {
		if leader == r.self {
			index, err = r.restoreAsLeader(ctx, func() (*fsm.State, error) { return state, nil })
		} else {
			index, err = r.sendBackup(ctx, leader, state)
		}
		return err
	}, safeToRetry)
	if err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	err = r.machine.await(ctx, index)
	if err != nil {
		return fmt.Errorf("%w: snapshot restored by the leader, not here: %w", ErrUnknownOutcome, err)
	}
	return nil
}

// readBackup decodes the whole backup first, because raft panics on an unreadable one.
func (r *restorer) readBackup(source io.Reader) (*fsm.State, error) {
	limited := &io.LimitedReader{R: source, N: r.config.BackupSize + 1}
	state, err := fsm.Restore(limited)
	if limited.N <= 0 {
		return nil, fmt.Errorf("%w: more than %d bytes", ErrTooLarge, r.config.BackupSize)
	}
	return state, err
}

// restoreAsLeader installs the state that read returns. A peer has that state once it has applied
// the returned index. Restores run one at a time, because each needs memory for two more states.
func (r *restorer) restoreAsLeader(ctx context.Context, read func() (*fsm.State, error)) (index uint64, err error) {
	select {
	case r.restoring <- struct{}{}:
		defer func() { <-r.restoring }()
	case <-ctx.Done():
		return 0, fmt.Errorf("%w: another snapshot is being restored", ErrNoLeader)
	}
	_, err = r.leaders.awaitEstablished(ctx)
	if err != nil {
		return 0, err
	}
	state, err := read()
	if err != nil {
		return 0, err
	}
	r.machine.view(state.MergeLive)
	// Placements made from now until the restore are lost, but their sessions continue. Their
	// generations must not be reused.
	state.SkipTo(state.Sequence() + generationGap)
	err = r.replaceState(ctx, state)
	if err != nil {
		return 0, err
	}
	return r.appendEmpty(ctx)
}

// generationGap exceeds the number of commands that can be applied during a restore.
const generationGap = 1 << 32

func (r *restorer) replaceState(ctx context.Context, state *fsm.State) error {
	var backup bytes.Buffer
	if _, err := state.Snapshot().WriteTo(&backup); err != nil {
		return err
	}
	size := backup.Len()
	meta := &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: state.Index(), Size: int64(size)}
	err := r.futures.Do(ctx, func() error { return r.raft.Restore(meta, &backup, 0) })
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
func (r *restorer) appendEmpty(ctx context.Context) (index uint64, err error) {
	var entry raft.ApplyFuture
	err = r.AwaitFuture(ctx, func() raft.Future {
		entry = r.raft.Apply(fsm.AppendBatchHead(nil, time.Now(), 0), requestTimeout)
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
func (r *restorer) sendBackup(ctx context.Context, leader string, state *fsm.State) (index uint64, err error) {
	var backup bytes.Buffer
	_, err = state.Snapshot().WriteTo(&backup)
	if err != nil {
		return 0, err
	}
	number := r.lastBackup.Add(1)
	r.backups.Store(number, backup.Bytes())
	defer r.backups.Delete(number)
	d, err := call(ctx, r.rpc, leader, kindRestore, wire.AppendUints(nil, number, uint64(backup.Len())))
	err = cmp.Or(err, remoteErr(d))
	if err != nil {
		return 0, err
	}
	index = d.Uint()
	if d.End() != nil {
		return 0, fmt.Errorf("%w: %w", ErrUnknownOutcome, malformed("reply", leader))
	}
	return index, nil
}

func (r *restorer) handleRestore(ctx context.Context, from string, request []byte) ([]byte, error) {
	d := &wire.Reader{Rest: request}
	b := &remoteBackup{rpc: r.rpc, ctx: ctx, from: from, number: d.Uint(), size: d.Uint()}
	if d.End() != nil {
		return nil, malformed("restore", from)
	}
	if err := r.unavailable(); err != nil && !errors.Is(err, ErrHalted) {
		return appendError(nil, err), nil
	}
	if b.size > uint64(r.config.BackupSize) {
		return appendError(nil, fmt.Errorf("%w: %d bytes", ErrTooLarge, b.size)), nil
	}
	r.log.WarnContext(ctx, "restoring a backup at a peer's request", "peer", r.config.name(from), "bytes", b.size)
	index, err := r.restoreAsLeader(ctx, func() (*fsm.State, error) { return r.readBackup(b) })
	return indexReply(index, err), nil
}

func (r *restorer) handleBackup(_ context.Context, from string, request []byte) ([]byte, error) {
	d := &wire.Reader{Rest: request}
	number := d.Uint()
	offset := d.Uint()
	if d.End() != nil {
		return nil, malformed("request for a backup", from)
	}
	value, _ := r.backups.Load(number)
	backup, ok := value.([]byte)
	if !ok || offset > uint64(len(backup)) {
		return nil, fmt.Errorf("backup %d is no longer available", number)
	}
	return backup[offset:min(offset+backupPart, uint64(len(backup)))], nil
}

// remoteBackup reads a backup that another peer offers.
type remoteBackup struct {
	rpc          RPC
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
		request := wire.AppendUints(nil, b.number, b.offset)
		part, err := b.rpc.Call(b.ctx, b.from, kindBackup, request)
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
