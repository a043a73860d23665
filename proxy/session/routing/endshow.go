package routing

import (
	"context"
	"fmt"
	"slices"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate/show"
	"srsx/proxy/session/sessions"
)

const callEndShow = group.Call[lb.Stream, bool](group.EndShow)

// EndShow ends the show of a stream now, and disconnects its encoder. Whichever comes next begins a new show. The error
// is that of the log, or says that the encoder is out of reach. The peers that this one reaches have ended the show even then.
func (r *Router) EndShow(ctx context.Context, stream lb.Stream) (hadEncoder bool, gaps group.Gaps, err error) {
	if r.config.Shows.Latest(stream) == (show.Show{}) && !r.gate.isPublished(stream) { // a mistyped name must not look like a success
		return false, gaps, fmt.Errorf("%w: this peer knows no show of %s", lb.ErrNotFound, r.config.Access.RedactStream(stream).Short())
	}

	mayBeCutOff := r.mayHaveCutOffPeer(stream) && r.config.Shows.HasOpenFeed(stream) // the leader then finds the stream at its origin
	if placement, _, _ := r.Balancer().Lookup(stream); placement.Found() && !mayBeCutOff {
		return false, gaps, fmt.Errorf("%w: this stream reaches its origin without srsx, so it has no shows; publish it to a peer", lb.ErrNotFound)
	}

	wasPublished := r.gate.isPublished(stream) // its peer may end the encoder as soon as it hears of the row
	err = r.config.Shows.Close(ctx, stream)

	asking, cancel := context.WithTimeout(ctx, renewalTime)
	defer cancel()

	replies, gaps := callEndShow.Collect(asking, r.config.Group.All(), stream)

	hadEncoder = wasPublished || slices.ContainsFunc(replies, func(reply group.Reply[bool]) bool { return reply.Answer })

	if err == nil && (len(gaps.Silent) > 0 || r.mayHaveCutOffPeer(stream)) {
		err = r.awaitEndElsewhere(ctx, stream)
	}

	return hadEncoder, gaps, err
}

// awaitEndElsewhere returns nil when the peers that are cut off have seen the end of a show at its origin.
func (r *Router) awaitEndElsewhere(ctx context.Context, stream lb.Stream) error {
	waiting, cancel := context.WithTimeout(ctx, renewalTime)
	defer cancel()

	err := r.awaitUnseenEncoder(waiting, stream, false)
	if err != nil {
		return err
	}

	jobs.Sleep(ctx, fenceDelay)

	return nil
}

// answerEndShow waits until the encoder is gone. Until then, its origin gives the last pictures to a new viewer.
func (r *Router) answerEndShow(ctx context.Context, stream lb.Stream) (hadEncoder bool, _ error) {
	encoders := slices.DeleteFunc(r.OfStream(stream), func(e *sessions.Entry) bool { return !e.Request.Publish })
	for _, e := range encoders {
		r.End(e.ID, proxy.ErrShowEnded)
	}

	defer r.endGrace(stream, func(*Grace) bool { return true }) // last, because an encoder may be lost just now

	for _, e := range encoders {
		err := r.AwaitEnd(ctx, e.ID)
		if err != nil {
			return false, err
		}
	}

	return len(encoders) > 0, nil
}
