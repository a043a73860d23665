package routing

import (
	"context"
	"errors"
	"fmt"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate/show"
	"srsx/proxy/session/sessions"
	"srsx/proxy/transport/freeze"
)

// An encoder belongs to one show, as a viewer does. While its peer is frozen or cut off, the next show may begin at
// another peer. If the encoder then connected to its origin again, it would take over, and the new guests would get it.
// So its permit names its show, and its peer catches up with the others before each connection to an origin.

var errShowIsPast = fmt.Errorf("%w (another encoder has begun that)", proxy.ErrNextShow)

// successor is the balancer of an old process, which hears of no show after a hot restart.
type successor interface {
	// ConfirmShow calls [Router.ConfirmShow] in the new process.
	ConfirmShow(ctx context.Context, stream lb.Stream, id show.ID) error
}

// checkHandover refuses a new client of a guarded show at such a process. It could not begin an encoder's show, and may
// admit a viewer to one that is over. The client's next try reaches the new process. HLS checks each response instead.
func (s *session) checkHandover() error {
	_, isHandedOver := s.connector.Balancer().(successor)
	if !isHandedOver || s.Request.Permit != nil || s.Request.Kind.IsPolled() {
		return nil
	}

	shows := s.connector.config.Shows
	if shows.IsGuarded(s.Request.Stream) || shows.Latest(s.Request.Stream).ID != "" {
		return proxy.ErrShutdown
	}

	return nil
}

// joinLatestShow makes a publisher the encoder of the show that this peer knows.
func (s *session) joinLatestShow() {
	if !s.Request.Publish {
		return
	}

	if latest := s.connector.config.Shows.Latest(s.Request.Stream).ID; latest != "" {
		s.SetPermit(proxy.IssuePermit(s.Grant(), true, string(latest)))
	}
}

// isOfferedElsewhere reports whether WebRTC media has come before the log says that its offer has published the stream.
// It must not begin another show, because that would end the session of its own offer.
func (s *session) isOfferedElsewhere(ctx context.Context) bool {
	ask := s.connector.config.PublishedElsewhere

	return isResumed(&s.Request) && s.feedsGuardedShow() && ask != nil && ask(ctx, s.Request.Stream).Any()
}

// feedsGuardedShow is false for a channel, whose runners have their own fence.
func (r *route) feedsGuardedShow() bool {
	return r.Request.Publish && !isOfChannel(&r.Request) && r.connector.config.Shows.IsGuarded(r.Request.Stream)
}

func (r *route) ownShow() show.ID { return show.Parse(r.Permit().Show()).ID }

// checkShow returns why an encoder may no longer send, or nil. It reads only local state.
func (r *route) checkShow() error {
	if !r.feedsGuardedShow() {
		return nil
	}
	if r.hasStoodStill() {
		return errStoodStill
	}

	return r.connector.checkShowOf(r.Request.Stream, r.ownShow())
}

// checkShow spares an encoder that still competes with a later one: the origin may refuse that.
func (s *session) checkShow() error {
	err := s.route.checkShow()
	if !errors.Is(err, errShowIsPast) || !s.isUndecided.Load() {
		return err
	}

	isOther, isOwner := s.connector.config.Shows.HasOtherEncoder(s.Request.Stream, s.encoder())
	if isOther && isOwner {
		return err
	}

	return nil
}

func (c *connector) checkShowOf(stream lb.Stream, own show.ID) error {
	latest := c.config.Shows.Latest(stream).ID

	switch {
	case c.config.Shows.IsClosed(stream):
		return proxy.ErrShowEnded
	case own.Start() < latest.Start():
		return errShowIsPast
	default:
		return nil
	}
}

// checkEncoder is checkShow for a session or a mirror.
func checkEncoder(e *sessions.Entry) error {
	return e.Owner.(interface{ checkShow() error }).checkShow() //nolint:errcheck // the table holds nothing else
}

// endPastEncoders ends the encoders whose show is over.
func (r *Router) endPastEncoders(among []*sessions.Entry) {
	for _, e := range among {
		err := checkEncoder(e)
		if err != nil {
			r.End(e.ID, err)
		}
	}
}

// ConfirmShow implements [proxy.Follower].
func (s *session) ConfirmShow(ctx context.Context) error {
	if !s.feedsGuardedShow() {
		return nil
	}

	freeze.Await()

	s.confirming.Add(1)
	defer s.confirming.Add(-1)

	ctx, cancel := s.bounded(ctx)
	defer cancel()

	var unconfirmed error
	if next, isHandedOver := s.connector.Balancer().(successor); isHandedOver {
		unconfirmed = next.ConfirmShow(ctx, s.Request.Stream, s.ownShow())
	} else {
		unconfirmed = s.router.catchUpOnShows(ctx)
	}

	err := s.checkShow()
	if err != nil {
		s.Cancel(err)
		return err
	}

	return unconfirmed
}

// ConfirmShow returns nil if a show is still the latest, for a session of the old process. It waits like [proxy.Follower.ConfirmShow].
func (r *Router) ConfirmShow(ctx context.Context, stream lb.Stream, id show.ID) error {
	freeze.Await()

	err := r.catchUpOnShows(ctx)
	if err != nil {
		return err
	}

	return r.checkShowOf(stream, id)
}

// catchUpOnShows returns nil when this peer knows each show that has begun so far: from the log, or from all members.
func (r *Router) catchUpOnShows(ctx context.Context) error {
	if r.config.PublishersAt == nil { // there is no other peer
		return nil
	}

	for !r.hasReadLog(ctx) {
		hasMissedNothing := r.gate.fence.Load() == nil // the members name only the shows that are on air
		if hasMissedNothing && r.hasAskedAll(ctx) {
			return nil
		}

		if !jobs.Sleep(ctx, turnPoll) {
			return errFenced
		}
	}

	return nil
}

func (r *Router) hasReadLog(ctx context.Context) bool {
	return r.isLogWorking() && jobs.Attempt(ctx, fenceDelay, r.config.Group.Barrier) == nil
}

// hasAskedAll takes fenceTimeout at most. The encoders that wait share one question.
func (r *Router) hasAskedAll(ctx context.Context) bool {
	_, err, _ := r.showQuestions.Do("", func() (any, error) {
		asking, cancel := context.WithTimeout(context.WithoutCancel(ctx), fenceTimeout)
		defer cancel()

		if r.askForShows(asking, &showFence{}) < len(r.config.Group.Names()) {
			return nil, errFenced
		}

		return nil, nil
	})

	return err == nil
}
