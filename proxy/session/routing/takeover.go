package routing

import (
	"context"
	"fmt"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

// A guarded show has one encoder. If another took its place, the guests would get the next performer. SRS refuses a
// second encoder, but MediaMTX drops the first. So the peer decides:
//
//	the newcomer has                    the first still sends   the first is silent or lost
//	the same credentials                refused                 continues the show
//	others, which this peer has checked refused                 begins a new show
//	others, for the origin to check     refused                 refused until the grace is over
//
// The last row needs a first encoder that the origin has accepted. Until then, the newcomer begins a new show.

var errShowIsTaken = fmt.Errorf("%w: another encoder has this guarded show; stop that one, or run srsx stream end", proxy.ErrForbidden)

// isNewEncoder is false for a channel, and for an encoder that another peer or process has admitted.
func (s *session) isNewEncoder() bool { return s.Request.Publish && s.Request.Permit == nil }

// isOnAir reports whether a stream has a publisher. The placement does not say at which peer. So if another peer releases
// a refused encoder or a grace, the stream is unpublished until the first encoder's peer has corrected that.
func (r *Router) isOnAir(ctx context.Context, stream lb.Stream) bool {
	return r.gate.isPublished(stream) || r.isStillFed(ctx, stream)
}

// isStillFed reports whether a guarded show has its encoder, at a peer that answers within peerAnswerTime.
func (r *Router) isStillFed(ctx context.Context, stream lb.Stream) bool {
	return r.config.Shows.HasOpenFeed(stream) && r.hasSeenEncoder(context.WithoutCancel(ctx), stream)
}

// claimShow is for a publisher that this peer has authenticated, or that the origin has accepted.
func (s *session) claimShow(ctx context.Context) {
	shows := s.connector.config.Shows

	if s.isUndecided.Load() { // the origin has refused any encoder that has begun a show since
		s.joinLatestShow()
		s.isUndecided.Store(false)
	}

	if s.isNewEncoder() {
		shows.Claim(ctx, s.Request.Stream, s.encoder())
	} else if isResumed(&s.Request) { // only the other peer has seen its credentials
		shows.Claim(ctx, s.Request.Stream, "")
	}
}

// noteSending is for a publisher whose media flows. The monitor repeats it, because a stream may be locked on air.
func (s *session) noteSending() {
	if s.ctx.Err() != nil || s.checkShow() != nil {
		return
	}

	s.openFeed(s.ctx)

	if isAccepted := s.acceptAge == jobs.Never; isAccepted {
		s.claimShow(s.ctx)
	}
}

// AddLogin begins a new show if the last one had another password. The session has only the same address as its encoder.
func (s *session) AddLogin(ctx context.Context, login string) error {
	shows := s.connector.config.Shows
	stream := s.Request.Stream
	if !s.Request.Publish || !shows.IsGuarded(stream) || shows.HasLogin(stream, login) {
		return nil
	}

	if !s.hasBegunShow {
		waiting, cancel := s.bounded(ctx)
		defer cancel()

		err := s.router.awaitMajority(waiting, stream)
		if err != nil {
			return err
		}

		s.router.beginShow(ctx, s)
		s.arriveAt(ctx, s.Origin())
	}

	shows.NoteLogin(ctx, stream, login)

	return nil
}

// judgeRival reports whether an encoder that finds a show running begins its own. An error refuses it.
func (r *Router) judgeRival(ctx context.Context, s *session) (mayBegin bool, err error) {
	isOther, isOwner := r.config.Shows.HasOtherEncoder(s.Request.Stream, s.encoder())
	if r.config.Shows.HasUnknownEncoder(s.Request.Stream) {
		isOther = true
		isOwner = true
	}

	if isOther && (isOwner || s.Grant().IsAuthenticated()) {
		err = r.awaitTurn(ctx, s)
	}

	return isOther && err == nil, err
}

// awaitTurn returns nil when a rival may begin its own show. One that the origin may yet refuse must not end the
// show for its guests, so it waits only for a placement that lags.
func (r *Router) awaitTurn(ctx context.Context, s *session) error {
	stream := s.Request.Stream
	mayReplace := s.Grant().IsAuthenticated()

	patience := placementLag
	if mayReplace {
		patience += sessions.MaxSilence
	}

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	for r.isOnAir(ctx, stream) {
		if err := s.checkHandover(); err != nil { // this process would not hear that the first has left
			return err
		}
		if mayReplace && r.evictPublishers(ctx, stream) {
			return nil
		}

		if !jobs.Sleep(ctx, turnPoll) {
			return errShowIsTaken
		}
	}

	return nil
}

// evictPublishers ends the silent publishers of a stream at each peer that answers. It reports whether none is left
// that has sent media.
func (r *Router) evictPublishers(ctx context.Context, stream lb.Stream) (isClear bool) {
	silence := r.EvictSilent(stream, sessions.AnyCredentials)
	if silence == 0 && r.config.EvictElsewhere != nil {
		silence = r.config.EvictElsewhere(ctx, stream, sessions.AnyCredentials)
	}

	return silence == 0 && ctx.Err() == nil
}
