package gate

import (
	"context"
	"sync"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy/gate/show"
	"srsx/proxy/session/sessions"
)

// ReviewAfterFreeze returns when no viewer is left that could get a show which has begun while this process stood still
// for some time. That takes a round trip, or some seconds if a show has begun or other peers are out of reach. See package freeze.
func (g *Gate) ReviewAfterFreeze(ctx context.Context, length time.Duration) {
	if !g.GuardsPlaying() {
		return
	}

	g.isThawing.Store(true)
	defer g.isThawing.Store(false)

	all := g.table.All()
	if g.isHandedOver() { // it has nobody to ask
		for _, players := range g.byGuardedStream(all) {
			g.renewAll(ctx, g.dueSince(players, time.Now()), renewalTime)
		}
	} else {
		g.catchUp(ctx, length)
	}

	closing, cancel := context.WithTimeout(ctx, renewalTime)
	defer cancel()

	for _, e := range all {
		if g.isConnectedViewer(e) && e.Owner.EndCause() != nil {
			_ = g.table.AwaitEnd(closing, e.ID) // it is canceled in any case
		}
	}
}

func (g *Gate) catchUp(ctx context.Context, frozen time.Duration) {
	g.awaitLog(ctx)
	g.watch.Forget()
	g.watch.Ask(ctx, g.GuardedStreams()...)

	all := g.table.All()
	g.endRevoked(ctx)
	g.endPastEncoders(all)

	if frozen > max(longOutage, g.shows.Break()) {
		g.restartShows(ctx, all)
	}

	g.renewAll(ctx, append(g.overdue(all), g.dueInDoubt(all)...), renewalTime)
}

// awaitLog reads the log for the revocations, if it can within 2 s. This peer may first have to find the leader again.
func (g *Gate) awaitLog(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, show.DoubtTime-show.AskInterval)
	defer cancel()

	for g.config.Group.Barrier(ctx) != nil {
		if !jobs.Sleep(ctx, watchInterval) {
			return
		}
	}
}

// restartShows lets each encoder of a guarded stream begin a new show. It may have left long ago, and its grace would
// begin only now.
func (g *Gate) restartShows(ctx context.Context, among []*sessions.Entry) {
	var beginning sync.WaitGroup
	defer beginning.Wait()

	for _, e := range among {
		isEncoder := e.Request.Publish && !isOfChannel(&e.Request) && e.Owner.EndCause() == nil
		if isEncoder && g.shows.IsGuarded(e.Request.Stream) {
			beginning.Go(func() { g.beginShow(ctx, e) })
		}
	}
}
