package replicated

import (
	"context"
	"sync"

	"srsx/lb"
)

// standalone is the extra state of a peer without a cluster. Its log never waits,
// so it places and reconciles synchronously and not in batches.
type standalone struct {
	running sync.WaitGroup
	placing sync.Mutex // lets each choice see the previous placement
}

// StartStandalone replaces Run and SetLeader for a peer that has the log to itself. Call
// it before b is shared. Close waits for the background work to end.
func (b *Balancer) StartStandalone(node Node) {
	b.standalone = &standalone{}
	b.node.Store(&node)
	node.View(b.publishRestored)
	node.View(b.Store().Restored)
	b.Store().Attach(node)
	signal(b.originLog.changed)
	b.startLeading(b.ctx, node)
	b.standalone.running.Go(func() { b.Run(b.ctx, node) })
}

func (b *Balancer) placeStandalone(ctx context.Context, w lb.Want) placeResult {
	b.standalone.placing.Lock()
	defer b.standalone.placing.Unlock()
	l := b.leader.Load()
	if l == nil {
		return placeResult{err: lb.ErrClosed}
	}
	results, err := l.place(ctx, b.config.Holder, []lb.Want{w})
	if err != nil {
		return placeResult{err: undecided(err)}
	}
	return results[0]
}

// syncStandalone brings a standalone peer's state up to date with its sessions.
func (b *Balancer) syncStandalone(ctx context.Context) {
	if b.standalone != nil {
		_ = b.reconcile(ctx, *b.node.Load()) // reconcileLoop retries
	}
}
