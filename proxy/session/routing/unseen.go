package routing

import (
	"context"
	"fmt"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

// A peer that is cut off may still have the encoder of the last show. Its fence goes up only some time after the origin
// has lost that encoder. So the next show must not take its place at once, as MediaMTX would allow. It begins when the
// origin lists no publisher, and then waits for the fences.
//
// If the origin's API is off or refuses this peer, only the last encoder itself may begin a show. It has left the other peer.
// Two performers may share credentials, and a removed peer may be alive. So no show begins while the origin plays the stream.

var (
	errUnseenEncoder = fmt.Errorf("%w: the origin may still have the last encoder, at a peer that is cut off; stop that encoder", proxy.ErrUnknownShow)
	errCannotAsk     = fmt.Errorf("%w: a missing peer may have an encoder of this stream, and this peer cannot ask the origin; "+
		"give the peers the origin's API, or run srsx force-leave for a dead peer", proxy.ErrUnknownShow)
	errStillPlays = fmt.Errorf("%w: the origin still plays this stream; stop its last encoder, or give the peers the origin's API", proxy.ErrUnknownShow)
)

// awaitUnseenEncoder is checkUnseenEncoder, but waits until ctx ends.
func (r *Router) awaitUnseenEncoder(ctx context.Context, stream lb.Stream, isLastEncoder bool) error {
	err := r.checkUnseenEncoder(ctx, stream, isLastEncoder)
	if err == nil {
		return nil
	}

	if placement, origin, isPlaced := r.Balancer().Lookup(stream); isPlaced && r.config.DropOrphan != nil {
		r.config.DropOrphan(ctx, lb.Lease{Placement: placement, Origin: origin})
	}

	for {
		err = r.checkUnseenEncoder(ctx, stream, isLastEncoder)
		if err == nil || !jobs.Sleep(ctx, fenceInterval) {
			return err
		}
	}
}

// checkUnseenEncoder returns nil if a guarded stream has no encoder but those at the peers that answer. It asks the
// stream's origin only while a member is out of reach, or has not reported its encoder's end.
func (r *Router) checkUnseenEncoder(ctx context.Context, stream lb.Stream, isLastEncoder bool) error {
	_, origin, isPlaced := r.Balancer().Lookup(stream)
	if !isPlaced || r.config.PublishersAt == nil || !r.config.Shows.IsGuarded(stream) {
		return nil
	}

	isInDoubt := r.isMemberMissing() || r.config.Shows.HasOpenFeed(stream)
	if !isInDoubt {
		return nil
	}

	err := r.checkNoPublisherAt(ctx, origin, stream, isLastEncoder)
	if err == nil || r.hasSeenEncoder(ctx, stream) {
		return nil
	}

	return err
}

func (r *Router) isMemberMissing() bool { return r.config.Group.Size() < len(r.config.Group.Names()) }

// mayHaveCutOffPeer reports whether a peer may serve the last show of a stream without hearing of its end. That need not
// be a member: the operator may have taken it for dead, and removed it.
func (r *Router) mayHaveCutOffPeer(stream lb.Stream) bool {
	last := r.config.Shows.LastFed(stream)

	return r.isMemberMissing() || (last != "" && r.missedAt.Load() > last.Began().UnixMilli())
}

// checkNoPublisherAt needs no answer from an origin's API if a peer has reported the last encoder's end.
func (r *Router) checkNoPublisherAt(ctx context.Context, origin lb.Origin, stream lb.Stream, isLastEncoder bool) error {
	if status, _ := r.Balancer().Origin(origin.ID); status.State == lb.Down {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, fenceTimeout)
	defer cancel()

	ids, err := r.config.PublishersAt(ctx, origin)
	mayBeOnAir := r.config.Shows.HasOpenFeed(stream)

	switch {
	case ids[stream] != "":
		return errUnseenEncoder
	case err == nil:
		return nil
	case mayBeOnAir && (ctx.Err() != nil || isNoAnswer(err)):
		return errUnseenEncoder
	case mayBeOnAir && !isLastEncoder && !r.hasAskedAll(ctx):
		return errCannotAsk
	case r.hasMediaAt(context.WithoutCancel(ctx), origin, stream):
		return errStillPlays
	default:
		return nil
	}
}

// hasMediaAt takes fenceTimeout at most.
func (r *Router) hasMediaAt(ctx context.Context, origin lb.Origin, stream lb.Stream) bool {
	ctx, cancel := context.WithTimeout(ctx, fenceTimeout)
	defer cancel()

	return r.config.HasMediaAt != nil && r.config.HasMediaAt(ctx, origin, stream)
}

// hasSeenEncoder reports whether a peer that answers has an encoder. The origin then decides between the two.
func (r *Router) hasSeenEncoder(ctx context.Context, stream lb.Stream) bool {
	return sessions.PublishersAmong(r.OfStream(stream)).Any() || r.hasEncoderElsewhere(ctx, stream)
}

// hasEncoderElsewhere takes peerAnswerTime at most.
func (r *Router) hasEncoderElsewhere(ctx context.Context, stream lb.Stream) bool {
	ctx, cancel := context.WithTimeout(ctx, peerAnswerTime)
	defer cancel()

	return r.config.PublishedElsewhere != nil && r.config.PublishedElsewhere(ctx, stream).Any()
}
