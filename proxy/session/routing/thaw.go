package routing

import (
	"context"
	"slices"
	"sync"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/gate/show"
	"srsx/proxy/session/sessions"
)

// ReviewAfterFreeze returns when no viewer is left that could get a show which has begun while this process stood still.
// That takes a round trip to the leader, or up to 9 s if a show has begun or the log is out of reach. See package freeze.
func (r *Router) ReviewAfterFreeze(ctx context.Context) {
	if !r.GuardsPlaying() {
		return
	}

	if next, isHandedOver := r.Balancer().(successor); isHandedOver {
		r.reviewAtSuccessor(ctx, next)
	} else {
		r.reviewShows(ctx)
	}

	closing, cancel := context.WithTimeout(ctx, renewalTime)
	defer cancel()

	for _, e := range r.connectedViewers() {
		if s, isOwn := e.Owner.(*session); isOwn && s.ctx.Err() != nil {
			_ = r.AwaitEnd(closing, e.ID) // it is canceled in any case
		}
	}
}

func (r *Router) reviewShows(ctx context.Context) {
	if !r.awaitLog(ctx) {
		r.raiseFence(ctx)
	}

	r.endPastEncoders(r.All())
	r.endRevoked(ctx)
	r.renewAll(ctx, r.overdue(r.All()), renewalTime)
}

// awaitLog reports whether this peer has read the log within fenceDelay. It may first have to find the leader again.
func (r *Router) awaitLog(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, fenceDelay)
	defer cancel()

	for !r.hasReadLog(ctx) {
		if !jobs.Sleep(ctx, watchInterval) {
			return false
		}
	}

	return true
}

// raiseFence lets only the shows pass whose encoder is at another peer that answers. fenceJob takes it down again.
//
// This peer's own encoders prove nothing, because they may have left long ago. So they must connect again.
func (r *Router) raiseFence(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, fenceTimeout)
	defer cancel()

	for _, e := range r.All() {
		if e.Request.Publish && !isOfChannel(&e.Request) && r.config.Shows.IsGuarded(e.Request.Stream) {
			r.End(e.ID, errFenced)
		}
	}

	next := &showFence{}
	r.askPeersForShows(ctx, r.config.Group.Others(), next)
	r.gate.noteSightings(next)
	r.gate.fence.Store(next)

	r.endFenced()
}

// reviewAtSuccessor ends the viewers of an old process, unless the new one confirms their show.
func (r *Router) reviewAtSuccessor(ctx context.Context, next successor) {
	type streamShow struct {
		stream lb.Stream
		id     show.ID
	}

	viewers := make(map[streamShow][]uint64)
	for _, e := range r.connectedViewers() {
		if r.config.Shows.IsGuarded(e.Request.Stream) {
			key := streamShow{e.Request.Stream, show.Parse(e.Permit().Show()).ID}
			viewers[key] = append(viewers[key], e.ID)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, fenceDelay+fenceTimeout)
	defer cancel()

	var asking sync.WaitGroup
	for of, ids := range viewers {
		asking.Go(func() {
			err := next.ConfirmShow(ctx, of.stream, of.id)
			if err == nil {
				return
			}

			for _, id := range ids {
				r.End(id, err)
			}
		})
	}
	asking.Wait()
}

// connectedViewers leaves out HLS, which checks each response, and this peer's pulls, whose viewers are sessions too.
func (r *Router) connectedViewers() []*sessions.Entry {
	return slices.DeleteFunc(r.All(), func(e *sessions.Entry) bool {
		return !isViewerOrPull(e) || e.IsPull() || e.Request.Kind.IsPolled()
	})
}
