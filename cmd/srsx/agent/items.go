package agent

import (
	"context"
	"slices"
	"sync"
	"time"

	"srsx/cluster/itemfile"
	"srsx/cmd/srsx/reconfig"
	"srsx/fsm"
	"srsx/lb/jobs"
	"srsx/lb/replicated"
	"srsx/lb/shared"
	"srsx/proxy/channel/control"
	"srsx/proxy/session/streamkey"
)

// Schema returns the tables of all parts.
func Schema() shared.Schema {
	return slices.Concat(reconfig.Tables(), streamkey.Tables(), control.Tables(), replicated.Tables(), redisPeerTables())
}

// openStore puts the items of the previous run in force.
func (a *agent) openStore(ctx context.Context, disk *itemfile.Disk) (err error) {
	c := shared.Config{Schema: Schema(), Cluster: a.config.ClusterName, Log: a.log}
	if a.config.Clustered() {
		c.Backend = shared.Raft
	} else if a.config.LB == "redis" {
		c.Backend = shared.Redis
		c.Address = a.config.RedisServer.Locate(c.Cluster)
	}

	isOnlyCopy := c.Backend == ""
	if disk.IsTorn() && isOnlyCopy && a.predecessor == nil { // a predecessor may have been writing
		a.log.WarnContext(ctx, "the last changes of keys or rules may be lost", "err", "the end of "+disk.Path()+" is cut off or damaged")
	}

	a.store, err = shared.Open(c, disk)

	return err
}

// hasState reports whether the peer has a state of its group from its previous run.
func (a *agent) hasState() bool {
	founded := false
	if a.raft != nil {
		a.raft.View(func(s *fsm.State) { _, founded = s.Cluster() })
	}

	return (founded || a.store.Tables().Len() > 0) && !a.store.HasMoved()
}

// startConfigs puts the shared configuration in force. Clients wait until the peer knows whether there
// is one; in a group, that takes place in the background.
func (a *agent) startConfigs(ctx context.Context, background func(task func() error)) error {
	const patience = time.Second // then a peer without a majority or Redis serves with the state that it has

	a.configs.Start(ctx)
	background(func() error { a.configs.Run(ctx); return nil })

	admitClients := sync.OnceFunc(func() { a.configs.CaughtUp(ctx) })
	join := func() error {
		err := a.store.Join(ctx)
		if err == nil && ctx.Err() == nil {
			admitClients()
		}

		return err
	}
	if a.group == nil {
		return join()
	}

	if a.startedWithState && a.predecessor != nil {
		admitClients()
	}
	background(func() error {
		if a.startedWithState {
			defer time.AfterFunc(patience, admitClients).Stop()
		}
		if !a.awaitState(ctx) {
			return nil
		}

		return join()
	})

	return nil
}

// awaitState waits until this peer has the state that its group had at the start. It returns false if ctx ends first.
func (a *agent) awaitState(ctx context.Context) bool {
	backoff := jobs.Backoff{Min: time.Millisecond, Max: 100 * time.Millisecond}

	// After a crash, Redis has the old lease for some seconds. The peer serves by then, and can read the log.
	readingIsEnough := a.raft == nil && a.startedWithState

	for ctx.Err() == nil {
		mayRead := readingIsEnough || a.group.Decisive() == nil
		if mayRead && a.group.Barrier(ctx) == nil {
			return true
		}
		backoff.Wait(ctx)
	}

	return false
}
