package routing

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/show"
	"srsx/proxy/session/sessions"
)

// A permit ends with its show, but origins and edges keep their viewers connected from one publisher to the next. So the
// encoder of a new show waits until each peer has renewed the permits of its viewers, or has disconnected them:
//
//	encoder's peer --next-show--> each peer --next-show--> each edge with a token that pulls there
//
// A peer that misses the call finds the show in the log, or has a fence.
// HLS has no connection, and checks each response instead.

const callNextShow = group.Call[nextShow, bool](group.NextShow)

// nextShow asks a peer or an edge to check its viewers. It answers true when none is left without a permit.
type nextShow struct {
	Stream lb.Stream     `json:"stream"`
	Show   show.ID       `json:"show"`
	Within time.Duration `json:"within"`
}

// awaitShowStart reports whether a session may begin a show, and waits until it can. An error refuses it.
func (r *Router) awaitShowStart(ctx context.Context, s *session) (mayBegin bool, err error) {
	err = s.checkHandover()
	if err != nil {
		return false, err
	}

	mayBegin = r.mayBeginShow(ctx, s)
	if !mayBegin && s.isNewEncoder() {
		mayBegin, err = r.judgeRival(ctx, s)
	}
	if !mayBegin {
		return false, err
	}

	err = r.awaitMajority(ctx, s.Request.Stream)
	if err != nil || !s.isNewEncoder() {
		return true, err
	}

	r.noteMissedBreak(context.WithoutCancel(ctx), s)

	return true, r.awaitUnseenEncoder(ctx, s.Request.Stream, s.isLastEncoder())
}

// noteMissedBreak is for an encoder that is back before the event of its end.
func (r *Router) noteMissedBreak(ctx context.Context, s *session) {
	stream := s.Request.Stream
	if r.config.Shows.BreakFor(stream, s.encoder()) == 0 {
		return
	}

	if left := r.config.Shows.FeedEnd(stream); !left.IsZero() {
		r.noteShowEnd(ctx, stream, left)
	}
}

// confirmShowStart repeats the checks of a new encoder before it reaches its origin, because it may have waited for seconds.
// The stream may have had no origin before, or one that was down.
func (r *Router) confirmShowStart(ctx context.Context, s *session) error {
	if s.foundNoShow {
		if err := r.checkUnseenEncoder(ctx, s.Request.Stream, s.isLastEncoder()); err != nil {
			return err
		}
	}

	return s.ConfirmShow(ctx)
}

// mayBeginShow reports whether a session is a publisher that finds no show running.
func (r *Router) mayBeginShow(ctx context.Context, s *session) bool {
	stream := s.Request.Stream
	if !s.Request.Publish || !s.contested {
		return s.Request.Publish
	}

	wasInterrupted := r.config.Shows.HasOpenFeed(stream) && r.gate.mayHaveOrphan(stream) && !r.isStillFed(ctx, stream)
	if wasInterrupted || r.config.Shows.IsClosed(stream) {
		return true
	}

	if s.isNewEncoder() && (r.mayHaveSleptThroughEnd(ctx, stream) || r.isGivenUp(stream)) {
		return true
	}

	patience := max(r.config.graceOf(stream), r.config.Shows.BreakFor(stream, s.encoder()))

	return r.gate.hasLostShow(stream, patience)
}

// isGivenUp reports whether the peers have stopped waiting for the encoder of a show. Its stream can be published
// again for a moment, when that encoder's peer wakes.
func (r *Router) isGivenUp(stream lb.Stream) bool {
	placement, _, _ := r.Balancer().Lookup(stream)

	return !placement.Found() && r.config.Shows.IsBreakOver(stream, r.config.graceOf(stream))
}

// encoder returns what a publisher must bring to return from a break.
func (s *session) encoder() string {
	if isOfChannel(&s.Request) { // it may come back with another input
		return strconv.FormatUint(s.ID, 10)
	}

	return string(s.Credentials) + s.Grant().KeyID
}

// isLastEncoder reports whether a publisher has the credentials of the stream's last one.
func (s *session) isLastEncoder() bool {
	last := s.connector.config.Shows.LastEncoder(s.Request.Stream)

	return last != "" && last == s.encoder()
}

// beginShow starts a show, unless the publisher returns from a break. It reports whether it did.
func (r *Router) beginShow(ctx context.Context, s *session) bool {
	stream := s.Request.Stream
	_, _, isPlaced := r.Balancer().Lookup(stream)
	followsAnother := isPlaced && r.config.Shows.Latest(stream).ID != ""
	mayBeCutOff := r.mayHaveCutOffPeer(stream)

	s.isUndecided.Store(true) // first, so that its own show does not end it
	next := nextShow{Stream: stream, Show: r.config.Shows.Begin(ctx, stream, s.encoder()), Within: renewalTime}
	s.joinLatestShow()

	if s.Grant().IsAuthenticated() {
		s.claimShow(ctx)
	}

	if next.Show == "" {
		return false
	}
	if s.Request.MaxWait > 0 {
		next.Within = min(next.Within, s.Request.MaxWait/2)
	}

	began := time.Now()
	gaps := r.announceShow(ctx, next)
	if followsAnother {
		jobs.Sleep(ctx, timeForFences(gaps, mayBeCutOff, next.Within)-time.Since(began))
	}

	return true
}

// announceShow waits for the peers that hold the stream. The others seldom have a viewer, and one of them may be dead.
func (r *Router) announceShow(ctx context.Context, next nextShow) group.Gaps {
	holders := r.config.Group.Holders(0, next.Stream)
	others := r.config.Group.Others()
	others.Members = slices.DeleteFunc(slices.Clone(others.Members), func(m group.Member) bool { return slices.Contains(holders.Members, m) })

	tell := func(to group.Peers, wait time.Duration) group.Gaps {
		waiting, cancel := context.WithTimeout(ctx, wait)
		defer cancel()

		_, gaps := callNextShow.Collect(waiting, to, next)

		return gaps
	}

	var telling sync.WaitGroup
	telling.Go(func() { tell(others, renewalMargin) })
	gaps := tell(holders.AndSelf(), next.Within+renewalMargin)
	telling.Wait()

	return gaps
}

// answerNextShow also finds the viewers that wait under another spelling of the stream.
func (r *Router) answerNextShow(ctx context.Context, next nextShow) (bool, error) {
	r.config.Shows.Hear(next.Show)
	r.endPastEncoders(r.OfStream(next.Stream))

	stream := identify.Canonical(next.Stream)
	isStream := func(s lb.Stream) bool { return identify.Canonical(s) == stream }

	var due []renewal
	for _, e := range r.All() {
		req := &e.Request
		maySpellIt := slices.ContainsFunc(req.Aliases, isStream) || slices.ContainsFunc(req.Forms, isStream)
		mayGetIt := isStream(req.Stream) || (maySpellIt && !r.gate.isPublished(req.Stream))

		viewer := renewal{Entry: e, show: next.Show}
		if r.mayWaitAtMountOf(e, stream) {
			viewer.aliases = []lb.Stream{stream}
			mayGetIt = true
		}

		if mayGetIt && r.needsRenewal(e, next.Show) {
			due = append(due, viewer)
		}
	}

	r.renewAll(context.WithoutCancel(ctx), due, min(next.Within, renewalTime))

	return true, nil
}

// mayWaitAtMountOf reports whether a viewer by HTTP has no media, and names a stream in another vhost. SRS may have
// attached it to that stream, because a mount without a vhost answers any host.
func (r *Router) mayWaitAtMountOf(e *sessions.Entry, stream lb.Stream) bool {
	if e.Request.Protocol != lb.HTTP || e.Request.Stream.VHost == stream.VHost {
		return false
	}

	own := identify.Canonical(e.Request.Stream)

	return own.App == stream.App && own.Name == stream.Name && (e.Bytes() < minMediaBytes || !r.gate.isPublished(e.Request.Stream))
}

// showJob makes the sessions match the shows in the log.
func (r *Router) showJob() jobs.Job {
	check := func(ctx context.Context) {
		if r.config.Shows.HasShows() {
			r.endPastEncoders(r.All())
			r.renewAll(ctx, r.overdue(r.All()), renewalTime)
		}
	}

	return jobs.Job{
		Name: "sessions.shows", AtStart: true, Watch: r.config.Shows.Changed, Every: reviewInterval, Pause: revokeInterval,
		Do: jobs.Func(check),
	}
}

// overdue returns the sessions whose stream has begun another show since their admission.
func (r *Router) overdue(among []*sessions.Entry) (due []renewal) {
	shows := make(map[lb.Stream]show.Show)

	for _, e := range among {
		latest, isKnown := shows[e.Request.Stream]
		if !isKnown {
			latest = r.config.Shows.Latest(e.Request.Stream)
			shows[e.Request.Stream] = latest
		}

		if r.needsRenewal(e, latest.ID) {
			due = append(due, renewal{Entry: e, show: latest.ID})
		}
	}

	return due
}
