package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"srsx/cmd/srsx/reconfig"
	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/local"
	"srsx/lb/shared"
	"srsx/proxy/admin"
	"srsx/proxy/admin/peers"
	"srsx/proxy/session/access"
	"srsx/proxy/session/streamkey"
)

// backupAPI implements admin.Backups. Exactly one of group and alone is set.
type backupAPI struct {
	group   peerGroup
	alone   *local.Balancer
	store   *shared.Store
	peers   func() *peers.Group
	configs *reconfig.Manager
	view    func() access.View
}

func (a *agent) backups() backupAPI {
	alone, _ := a.balancer.(*local.Balancer)
	return backupAPI{
		group: a.group, alone: alone, store: a.store, configs: a.configs, view: a.accessView,
		peers: func() *peers.Group { return a.admin.Peers() },
	}
}

// SaveSnapshot first catches up with the log, if the log is reachable.
func (b backupAPI) SaveSnapshot(ctx context.Context, w io.Writer) error {
	if b.alone != nil {
		return b.saveWithItems(w, b.alone.SaveState)
	}
	if err := b.store.CheckFleet(); err != nil { // the log has the items of both fleets
		return err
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

// RestoreSnapshot keeps the newer write of each item, so it revives no key whose revocation the fleet
// knows. The backup's shared configuration then becomes a new version, as in a rollback.
func (b backupAPI) RestoreSnapshot(ctx context.Context, r io.Reader, options admin.MergeOptions) (result admin.Restored, err error) {
	backup, err := fsm.Restore(r)
	if err != nil {
		return result, err
	}

	saved := backup.Tables()
	items, err := b.itemsOf(ctx, backup, options)
	if err == nil {
		err = b.configs.CheckBackup(ctx, saved)
	}
	if err != nil {
		return result, err
	}

	before := b.store.Tables()
	items = streamkey.WithoutRevoked(before, items)
	if added := streamkey.CountAdded(before, items); added > 0 {
		result.Warnings = append(result.Warnings, fmt.Sprintf("the backup adds stream keys of which this fleet has no record (%d). "+
			"Any that you revoked after %s work again: check srsx key list, and revoke them again", added, backup.Now().UTC().Format(time.RFC3339)))
	}

	view := b.view()
	backup.SetTables(items)
	err = b.replaceState(ctx, backup)
	if err != nil {
		return result, err
	}

	change, err := b.configs.Restore(ctx, saved)
	if err != nil {
		return result, fmt.Errorf("restored, except for the shared configuration: %w", err)
	}
	result.Unconfirmed = append(b.awaitItems(ctx, before, items), change.Unconfirmed...)
	result.Warnings = append(result.Warnings, b.effectSince(ctx, view)...)

	return result, nil
}

// effectSince says what a restore has opened and closed, by this peer's rules.
func (b backupAPI) effectSince(ctx context.Context, before access.View) []string {
	after := b.view()
	locks := append(after.Keys.LocksNotIn(before.Keys), before.Keys.LocksNotIn(after.Keys)...)
	effect := access.Compare(before, after, b.peers().OpenSessions(ctx, lb.Stream{}), locks...)

	return append(effect.Warnings(), effect.Closes...)
}

// itemsOf returns the items of a backup that this fleet takes.
func (b backupAPI) itemsOf(ctx context.Context, backup *fsm.State, options admin.MergeOptions) (lb.Tables, error) {
	if backup.Tables().Len() == 0 {
		return backup.Tables(), nil
	}

	if b.group != nil { // a peer that lags may not know that its fleet has items
		if err := b.group.Barrier(ctx); err != nil {
			return lb.Tables{}, apiError(err)
		}
	}

	items, err := b.store.ItemsOf(ctx, backup)
	if !errors.Is(err, shared.ErrForeign) {
		return items, err
	}
	if options.Foreign {
		return b.store.ForeignItems(backup.Tables()), nil
	}

	return items, fmt.Errorf("%w, so nothing was restored; with -foreign, the backup's configuration replaces this fleet's, and its keys work here", err)
}

func (b backupAPI) replaceState(ctx context.Context, backup *fsm.State) error {
	if b.alone != nil {
		return b.alone.Restore(backup)
	}

	var encoded bytes.Buffer
	if _, err := backup.Snapshot().WriteTo(&encoded); err != nil {
		return err
	}

	return apiError(b.group.RestoreSnapshot(ctx, &encoded))
}

// awaitItems returns the members that have not confirmed the items of a restore. A peer gets them all at
// once, so one stands for the others: a new one, or any if the restore was repeated.
func (b backupAPI) awaitItems(ctx context.Context, before, items lb.Tables) (unconfirmed []string) {
	for _, known := range []lb.Tables{before, fsm.NewTables()} {
		for item := range known.Missing(items) {
			return b.peers().AwaitKeyChange(ctx, streamkey.Change{Table: item.Table, Key: item.Key, Revision: item.Revision})
		}
	}

	return nil
}

func (b backupAPI) Learn(ctx context.Context, r io.Reader, options admin.MergeOptions) (admin.Learnt, error) {
	if b.group == nil {
		return admin.Learnt{}, fmt.Errorf("%w: this peer runs without a cluster", lb.ErrConflict)
	}
	other, err := fsm.Restore(r)
	if err != nil {
		return admin.Learnt{}, err
	}
	if !options.Foreign && !Schema().MayMerge(b.store.Tables(), other.Tables()) {
		return admin.Learnt{}, shared.ErrForeign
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
