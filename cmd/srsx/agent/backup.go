package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"srsx/cmd/srsx/reconfig"
	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy/admin"
)

// backupAPI implements admin.Backups. Exactly one of group and alone is set.
type backupAPI struct {
	group   peerGroup
	alone   *local.Balancer
	store   lb.Store
	configs *reconfig.Manager
}

func (a *agent) backups() backupAPI {
	alone, _ := a.balancer.(*local.Balancer)
	return backupAPI{group: a.group, alone: alone, store: a.balancer, configs: a.configs}
}

// SaveSnapshot first catches up with the log, if the log is reachable.
func (b backupAPI) SaveSnapshot(ctx context.Context, w io.Writer) error {
	if b.alone != nil {
		return b.saveWithItems(w, b.alone.SaveState)
	}
	if b.group.Decisive() == nil {
		if err := b.group.Barrier(ctx); err != nil {
			return apiError(err)
		}
	}
	return b.saveWithItems(w, b.group.writeSnapshot)
}

// saveWithItems adds the items that only this peer has, as after Redis was lost.
func (b backupAPI) saveWithItems(w io.Writer, save func(io.Writer) error) error {
	known := b.store.Tables()
	if known.Len() == 0 {
		return save(w)
	}
	var encoded bytes.Buffer
	if err := save(&encoded); err != nil {
		return err
	}
	state, err := fsm.Restore(&encoded)
	if err != nil {
		return err
	}
	state.Apply(state.Index(), state.Now(), state.Tables().MergeCommands(known)...)
	_, err = state.Snapshot().WriteTo(w)
	return err
}

// RestoreSnapshot keeps the newer write of each item, so it revives no key. The backup's shared
// configuration then becomes a new version, as in a rollback.
func (b backupAPI) RestoreSnapshot(ctx context.Context, r io.Reader) error {
	var encoded bytes.Buffer
	backup, err := fsm.Restore(io.TeeReader(r, &encoded))
	if err != nil {
		return err
	}
	items := backup.Tables().Copy()
	err = b.configs.CheckBackup(ctx, items)
	if err != nil {
		return err
	}
	if b.alone != nil {
		err = b.alone.Restore(backup)
	} else {
		err = apiError(b.group.RestoreSnapshot(ctx, &encoded))
	}
	if err != nil {
		return err
	}
	if err := b.configs.Restore(ctx, items); err != nil {
		return fmt.Errorf("restored, except for the shared configuration: %w", err)
	}
	return nil
}

func (b backupAPI) Learn(ctx context.Context, r io.Reader) (admin.Learnt, error) {
	if b.group == nil {
		return admin.Learnt{}, fmt.Errorf("%w: this peer runs without a cluster", lb.ErrConflict)
	}
	other, err := fsm.Restore(r)
	if err != nil {
		return admin.Learnt{}, err
	}
	if other.Tables().Len() > 0 && b.store.Tables().Len() == 0 {
		err = b.store.AllReadTables()
	}
	if errors.Is(err, lb.ErrOlderPeers) {
		err = fmt.Errorf("%w: %w, which has no shared configuration or stream keys", lb.ErrConflict, err)
	}
	if err != nil {
		return admin.Learnt{}, err
	}
	return Merge(ctx, b.group, other)
}
