package agent

import (
	"context"
	"sync"
	"time"

	"srsx/cluster/itemfile"
	"srsx/cmd/srsx/backend"
	"srsx/lb/shared"
)

// openStore puts the items of the previous run in force.
func (a *agent) openStore(ctx context.Context, disk *itemfile.Disk) (err error) {
	c := shared.Config{Schema: backend.Schema(), Cluster: a.config.ClusterName, Log: a.log}
	if a.config.Clustered() {
		c.Backend = shared.Raft
	} else if a.config.LB == "redis" {
		c.Backend = shared.Redis
		c.Address = a.config.RedisServer.Locate(c.Cluster)
	}

	isOnlyCopy := c.Backend == ""
	if disk.IsTorn() && isOnlyCopy && a.predecessor == nil { // a predecessor may have been writing
		a.log.WarnContext(ctx, "the last changes of keys or rules may be lost", "err", "the end of "+disk.Path()+" is cut off or damaged",
			"next", "check srsx key list and srsx config history, and repeat what is missing")
	}

	a.store, err = shared.Open(c, disk)

	return err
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
	if a.backend.Fleet == nil {
		return join()
	}

	if a.backend.StartedWithState() && a.predecessor != nil {
		admitClients()
	}
	background(func() error {
		if a.backend.StartedWithState() {
			defer time.AfterFunc(patience, admitClients).Stop()
		}
		if !a.backend.AwaitState(ctx) {
			return nil
		}

		return join()
	})

	return nil
}

// awaitRules waits until startConfigs admits clients, for -place-timeout at most.
func (a *agent) awaitRules(ctx context.Context) error {
	if a.configs.Held() == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, a.config.PlaceTimeout)
	defer cancel()

	return a.configs.AwaitCaughtUp(ctx)
}
