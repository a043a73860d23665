package agent

import (
	"context"
	"time"

	"srsx/proxy/gate/show"
	"srsx/proxy/transport/freeze"
)

func (a *agent) newShows() *show.Register {
	shows := show.NewRegister(a.store, a.policy, a.log)
	shows.SetBreak(a.config.ShowBreak)

	return shows
}

// watchFreezes has nothing to do at an edge outside the cluster. Upstream ends its pulls if it misses a show.
func (a *agent) watchFreezes(ctx context.Context) error {
	if a.shows != nil {
		freeze.Watch(ctx, func(length time.Duration) { a.router.Gate.ReviewAfterFreeze(ctx, length) })
	}

	return nil
}
