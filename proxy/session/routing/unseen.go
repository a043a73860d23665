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

var errShowIsUnseen = fmt.Errorf("%w: the origin still has an encoder for this guarded stream, which may be at a peer that is cut off", lb.ErrUndecided)

// awaitUnseenEncoder returns nil when a session may begin a show.
func (r *Router) awaitUnseenEncoder(ctx context.Context, s *session) error {
	stream := s.Request.Stream
	placement, origin, isPlaced := r.Balancer().Lookup(stream)
	if !isPlaced || r.config.PublishersAt == nil || !s.isNewEncoder() || !r.config.Shows.IsGuarded(stream) {
		return nil
	}

	isMemberMissing := r.config.Group.Size() < len(r.config.Group.Names())
	if !isMemberMissing && !r.config.Shows.HasOpenFeed(stream) {
		return nil
	}

	if !r.listsPublisher(ctx, origin, stream) || r.hasSeenEncoder(ctx, stream) {
		return nil
	}

	if r.config.DropOrphan != nil {
		r.config.DropOrphan(ctx, lb.Lease{Placement: placement, Origin: origin})
	}

	for r.listsPublisher(ctx, origin, stream) || ctx.Err() != nil {
		if !jobs.Sleep(ctx, fenceInterval) {
			return errShowIsUnseen
		}
	}

	return nil
}

// listsPublisher is false for an origin whose API does not answer. That gives no passage through a fence either.
func (r *Router) listsPublisher(ctx context.Context, origin lb.Origin, stream lb.Stream) bool {
	if status, _ := r.Balancer().Origin(origin.ID); status.State == lb.Down {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, fenceTimeout)
	defer cancel()

	ids, _ := r.config.PublishersAt(ctx, origin)

	return ids[stream] != ""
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
