// Package backup saves, restores and merges the state of a fleet.
package backup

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
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/peers"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/streamkey"
)

// Group is the log that peers share, in Raft or Redis. Its errors wrap those of package lb.
type Group interface {
	// Decisive returns nil while the log is reachable.
	Decisive() error
	// Barrier returns when this peer has all that was committed before the call.
	Barrier(ctx context.Context) error
	WriteSnapshot(w io.Writer) error
	RestoreSnapshot(ctx context.Context, r io.Reader) error
	// Merge adds what the log's state lacks.
	Merge(ctx context.Context, other *fsm.State) (client.Learnt, error)
}

// Service implements [admin.Backups]. Exactly one of Group and Alone is set.
type Service struct {
	Group   Group
	Alone   *local.Balancer
	Schema  shared.Schema
	Store   *shared.Store
	Configs *reconfig.Manager
	Peers   func() *peers.Group
	View    func() access.View // what decides on clients now
}

// SaveSnapshot first catches up with the log, if the log is reachable.
func (b Service) SaveSnapshot(ctx context.Context, w io.Writer) error {
	if b.Alone != nil {
		return b.saveWithItems(w, b.Alone.SaveState)
	}

	if err := b.Store.CheckFleet(); err != nil { // the log has the items of both fleets
		return err
	}

	if b.Group.Decisive() == nil {
		if err := b.Group.Barrier(ctx); err != nil {
			return err
		}
	}

	return b.saveWithItems(w, b.Group.WriteSnapshot)
}

// saveWithItems adds the items that only this peer has, as after Redis was lost.
func (b Service) saveWithItems(w io.Writer, save func(io.Writer) error) error {
	known := b.Store.Tables()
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

	var additions []fsm.Command
	for item := range state.Tables().Missing(known) {
		hasJustExpired := b.Store.Tables().LastRevision(item.Table, item.Key) == 0
		if !hasJustExpired {
			additions = append(additions, fsm.MergeItem(item))
		}
	}

	state.Apply(state.Index(), state.Now(), additions...)
	_, err = state.Snapshot().WriteTo(w)
	return err
}

// RestoreSnapshot keeps the newer write of each item, so it revives no key whose revocation the fleet
// knows. The backup's shared configuration then becomes a new version, as in a rollback.
func (b Service) RestoreSnapshot(ctx context.Context, r io.Reader, options admin.MergeOptions) (result admin.Restored, err error) {
	backup, err := fsm.Restore(r)
	if err != nil {
		return result, err
	}

	saved := backup.Tables()
	items, err := b.itemsOf(ctx, backup, options)
	if err == nil {
		err = b.Configs.CheckBackup(ctx, saved)
	}

	if err != nil {
		return result, err
	}

	before := b.Store.Tables()
	items = streamkey.WithoutRevoked(before, items)
	if added := streamkey.CountAdded(before, items); added > 0 {
		result.Warnings = append(result.Warnings, fmt.Sprintf("the backup adds stream keys of which this fleet has no record (%d). "+
			"Any that you revoked after %s work again: check srsx key list, and revoke them again", added, backup.Now().UTC().Format(time.RFC3339)))
	}

	view := b.View()
	backup.SetTables(items)
	err = b.replaceState(ctx, backup)
	if err != nil {
		return result, err
	}

	change, err := b.Configs.Restore(ctx, saved)
	if err != nil {
		return result, fmt.Errorf("restored, except for the shared configuration: %w", err)
	}

	result.Unconfirmed = append(b.awaitItems(ctx, before, items), change.Unconfirmed...)
	result.Warnings = append(result.Warnings, b.effectSince(ctx, view)...)

	return result, nil
}

// effectSince says what a restore has opened and closed, by this peer's rules.
func (b Service) effectSince(ctx context.Context, before access.View) []string {
	after := b.View()
	locks := append(after.Keys.LocksNotIn(before.Keys), before.Keys.LocksNotIn(after.Keys)...)
	effect := access.Compare(before, after, b.Peers().OpenSessions(ctx, lb.Stream{}), locks...)

	return append(effect.Warnings(), effect.Closes...)
}

// itemsOf returns the items of a backup that this fleet takes.
func (b Service) itemsOf(ctx context.Context, backup *fsm.State, options admin.MergeOptions) (lb.Tables, error) {
	if backup.Tables().Len() == 0 {
		return backup.Tables(), nil
	}

	if b.Group != nil { // a peer that lags may not know that its fleet has items
		if err := b.Group.Barrier(ctx); err != nil {
			return lb.Tables{}, err
		}
	}

	items, err := b.Store.ItemsOf(ctx, backup)
	if !errors.Is(err, shared.ErrForeign) {
		return items, err
	}

	if options.Foreign {
		return b.Store.ForeignItems(backup.Tables()), nil
	}

	return items, fmt.Errorf("%w, so nothing was restored; with -foreign, the backup's configuration replaces this fleet's, and its keys work here", err)
}

func (b Service) replaceState(ctx context.Context, backup *fsm.State) error {
	if b.Alone != nil {
		return b.Alone.Restore(backup)
	}

	var encoded bytes.Buffer
	if _, err := backup.Snapshot().WriteTo(&encoded); err != nil {
		return err
	}

	return b.Group.RestoreSnapshot(ctx, &encoded)
}

// awaitItems returns the members that have not confirmed the items of a restore. A peer gets them all at
// once, so one stands for the others: a new one, or any if the restore was repeated.
func (b Service) awaitItems(ctx context.Context, before, items lb.Tables) (unconfirmed []string) {
	for _, known := range []lb.Tables{before, fsm.NewTables()} {
		for item := range known.Missing(items) {
			return b.Peers().AwaitKeyChange(ctx, streamkey.Change{Table: item.Table, Key: item.Key, Revision: item.Revision})
		}
	}

	return nil
}

// Learn merges a snapshot into the group's state, for a migration. It returns [shared.ErrForeign] for
// that of another fleet, and [lb.ErrConflict] if there is no group.
func (b Service) Learn(ctx context.Context, r io.Reader, options admin.MergeOptions) (client.Learnt, error) {
	if b.Group == nil {
		return client.Learnt{}, fmt.Errorf("%w: this peer runs without a cluster", lb.ErrConflict)
	}

	other, err := fsm.Restore(r)
	if err != nil {
		return client.Learnt{}, err
	}

	if !options.Foreign && !b.Schema.MayMerge(b.Store.Tables(), other.Tables()) {
		return client.Learnt{}, shared.ErrForeign
	}

	return b.Group.Merge(ctx, other)
}
