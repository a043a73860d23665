package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"srsx/cluster/itemfile"
	"srsx/fsm"
	"srsx/proxy/channel/control"
)

// The files with the replicated items: the shared configuration and the stream keys.
const (
	itemsFile = "shared-state"
	// broughtFile has the items from another backend or cluster name, until the peer knows whether its
	// new cluster has any. unusedFile keeps them if it has.
	broughtFile = "shared-state.previous"
	unusedFile  = "shared-state.unused"
)

// itemOwner names the cluster whose items this peer keeps. The cluster's id would not do: a flushed
// Redis gets a new one.
func (a *agent) itemOwner() string {
	switch {
	case a.raft != nil:
		return "raft " + a.config.ClusterName
	case a.group != nil:
		return "redis " + a.config.ClusterName
	default:
		return "memory"
	}
}

// readItems refuses a damaged file, because a peer without its rules would admit everybody.
func readItems(path string) (items fsm.Tables, owner string, err error) {
	items, owner, err = itemfile.Read(path)
	if err != nil {
		return items, "", fmt.Errorf("%w; it has the shared configuration and the stream keys. Remove it if other peers or a backup have them", err)
	}
	return items, owner, nil
}

// openItems puts the items of the previous run in force, and makes the balancer save new ones.
func (a *agent) openItems() error {
	if a.raft != nil {
		a.raft.View(func(s *fsm.State) { _, a.startedWithState = s.Cluster() })
	}
	path := a.dir.Path(itemsFile)
	saved, owner, err := readItems(path)
	if err != nil {
		return err
	}
	if saved.Len() > 0 && owner != a.itemOwner() {
		saved = fsm.NewTables()
		err = os.Rename(path, a.dir.Path(broughtFile))
		if err != nil {
			return err
		}
	}
	a.startedWithState = a.startedWithState || saved.Len() > 0
	a.balancer.KeepItemsOn(itemfile.NewWriter(path, a.itemOwner()), saved)
	return nil
}

// settleBroughtItems gives the items from another backend to a cluster that has none, as when a single
// peer becomes the first of three. It never mixes them with a cluster's own.
func (a *agent) settleBroughtItems(ctx context.Context) error {
	path := a.dir.Path(broughtFile)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	brought, owner, err := readItems(path)
	if err != nil {
		return err
	}
	if restrictsAccess(a.balancer.Tables()) {
		a.log.WarnContext(ctx, "the cluster's shared configuration and stream keys replace this peer's", "were_of", owner, "kept_in", a.dir.Path(unusedFile))
		return os.Rename(path, a.dir.Path(unusedFile))
	}
	a.log.WarnContext(ctx, "the cluster has no shared configuration or stream keys, and gets this peer's", "were_of", owner)
	a.balancer.AddItems(brought)
	err = a.balancer.SaveItems()
	if err != nil {
		return err
	}
	return os.Remove(path)
}

// restrictsAccess reports whether tables have more than a cluster writes for the channels in its peers' files.
func restrictsAccess(tables fsm.Tables) bool {
	for item := range tables.All() {
		if item.Table != control.AssignmentTable && item.Table != control.PinTable {
			return true
		}
	}
	return false
}

// startConfigs puts the shared configuration in force. Clients wait until the peer knows whether there
// is one; in a group, that takes place in the background.
func (a *agent) startConfigs(ctx context.Context, background func(task func() error)) error {
	a.configs.Start(ctx)
	background(func() error { a.configs.Run(ctx); return nil })
	finish := func() error {
		if err := a.settleBroughtItems(ctx); err != nil {
			return err
		}
		a.configs.CaughtUp(ctx)
		return nil
	}
	isHotRestart := a.predecessor != nil && a.startedWithState
	if a.group == nil || isHotRestart {
		return finish()
	}
	background(func() error {
		a.awaitState(ctx)
		if ctx.Err() != nil {
			return nil //nolint:nilerr // the peer stops
		}
		return finish()
	})
	return nil
}

// awaitState waits until this peer has the state that its group had at the start, or ctx ends. A peer
// that has a state from its previous run serves with that one if it reaches no majority, or no Redis.
func (a *agent) awaitState(ctx context.Context) {
	const patience, maxPause = time.Second, 100 * time.Millisecond
	if a.startedWithState {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	for pause := time.Millisecond; ctx.Err() == nil; pause = min(2*pause, maxPause) {
		if a.group.Decisive() == nil && a.group.Barrier(ctx) == nil {
			return
		}
		sleep(ctx, pause)
	}
}
