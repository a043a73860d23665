package routing

import (
	"context"
	"fmt"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/session/sessions"
)

// A peer that is cut off may still have the encoder of the last show. Its fence goes up only some time after the origin
// has lost that encoder. So the next show must not take its place at once, as MediaMTX would allow. It begins when the
// origin lists no publisher, and then waits for the fences.

var errUnseenEncoder = fmt.Errorf("%w: the origin may still have the last encoder, at a peer that is cut off; stop that encoder", lb.ErrUndecided)

// awaitUnseenEncoder returns nil when a guarded stream has no encoder but those at the peers that answer.
func (r *Router) awaitUnseenEncoder(ctx context.Context, stream lb.Stream) error {
	if !r.mayHaveUnseenEncoder(ctx, stream) {
		return nil
	}

	if placement, origin, isPlaced := r.Balancer().Lookup(stream); isPlaced && r.config.DropOrphan != nil {
		r.config.DropOrphan(ctx, lb.Lease{Placement: placement, Origin: origin})
	}

	for r.mayHaveUnseenEncoder(ctx, stream) {
		if !jobs.Sleep(ctx, fenceInterval) {
			return errUnseenEncoder
		}
	}

	return nil
}

// mayHaveUnseenEncoder asks the stream's origin only while a member is missing, or has not reported its encoder's end.
func (r *Router) mayHaveUnseenEncoder(ctx context.Context, stream lb.Stream) bool {
	_, origin, isPlaced := r.Balancer().Lookup(stream)
	if !isPlaced || r.config.PublishersAt == nil || !r.config.Shows.IsGuarded(stream) {
		return false
	}

	if !r.isMemberMissing() && !r.config.Shows.HasOpenFeed(stream) {
		return false
	}

	return r.mayListPublisher(ctx, origin, stream) && !r.hasSeenEncoder(ctx, stream)
}

func (r *Router) isMemberMissing() bool { return r.config.Group.Size() < len(r.config.Group.Names()) }

// mayListPublisher is true for a silent API, if no peer has reported the last encoder's end. An API that is off or
// refuses this peer does not count, because it would keep the stream closed for ever.
func (r *Router) mayListPublisher(ctx context.Context, origin lb.Origin, stream lb.Stream) bool {
	if status, _ := r.Balancer().Origin(origin.ID); status.State == lb.Down {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, fenceTimeout)
	defer cancel()

	ids, err := r.config.PublishersAt(ctx, origin)
	isSilent := err != nil && (ctx.Err() != nil || isNoAnswer(err))

	return ids[stream] != "" || (isSilent && r.config.Shows.HasOpenFeed(stream))
}

// hasSeenEncoder reports whether a peer that answers has an encoder. The origin then decides between the two.
func (r *Router) hasSeenEncoder(ctx context.Context, stream lb.Stream) bool {
	if sessions.PublishersAmong(r.OfStream(stream)).Any() {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, peerAnswerTime)
	defer cancel()

	return r.config.PublishedElsewhere != nil && r.config.PublishedElsewhere(ctx, stream).Any()
}
