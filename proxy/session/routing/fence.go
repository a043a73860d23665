package routing

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate/show"
	"srsx/proxy/session/sessions"
	"srsx/proxy/transport/freeze"
)

// In a partition, the next show may begin on the other side, at an origin that both sides reach. So a peer that is out
// of contact puts up a fence. It then serves a guarded stream only while it sees that the show is still the same:
//
//   - a peer that it reaches has the encoder, or
//   - the origin has the publisher that it had when the contact was lost; see witness.go.
//
// Only a majority begins shows, so only the other side needs a fence. That holds with Config.ServesAlone too.

const callShowsOnAir = group.Call[group.Nothing, showsOnAir](group.ShowsOnAir)

var errFenced = fmt.Errorf("%w: this peer has lost contact with others, and cannot tell which show is on air", proxy.ErrUnknownShow)

// showsOnAir is what a peer knows better than the log.
type showsOnAir struct {
	Fed      []show.ID `json:"fed,omitempty"`      // by its own encoders
	Unlogged []show.ID `json:"unlogged,omitempty"` // begun without the log

	InContact time.Duration `json:"in_contact,omitempty"` // see outage.go
}

// showFence lists what may pass. It does not change.
type showFence struct {
	shows map[show.ID]bool
	feeds map[feed]bool

	since  time.Time             // zero: since before this peer's start
	seenAt map[show.ID]time.Time // when each could last pass

	contactSince time.Time // zero while it is up; see outage.go
}

// lastSaw returns the last time at which a show was surely on air.
func (f *showFence) lastSaw(id show.ID) time.Time {
	return slices.MaxFunc([]time.Time{f.since, f.seenAt[id], id.Began()}, time.Time.Compare)
}

// fenceKeeper is the state of fenceJob.
type fenceKeeper struct {
	router    *Router
	witness   witness
	decidedAt time.Time // when the log last worked
	dueAt     time.Time // from then on, a lack of contact ends sessions
}

// fenceJob puts the fence up and takes it down. A peer starts with one, since it may have missed any show.
func (r *Router) fenceJob() jobs.Job {
	k := &fenceKeeper{router: r, decidedAt: time.Now(), dueAt: time.Now().Add(settleTime)}
	k.witness.restart(func(s lb.Stream) bool { return len(r.OfStream(s)) > 0 }) // sessions from before a hot restart

	return jobs.Job{Name: "sessions.fence", AtStart: true, Every: fenceInterval, Do: jobs.Func(k.review)}
}

func (k *fenceKeeper) review(ctx context.Context) {
	freeze.Await() // the review after a freeze gives this peer the time to find the leader again

	r := k.router
	next := &showFence{}

	if r.isMemberMissing() {
		r.missedAt.Store(time.Now().UnixMilli())
	}

	before := r.gate.fence.Load()
	isInContact := k.look(ctx, next)

	freeze.Await()
	if r.gate.fence.Load() != before { // a freeze has interrupted the look, so its answers are old
		return
	}

	if isInContact {
		r.reviewOutage(ctx)
		k.dueAt = time.Now().Add(fenceDelay)
		k.witness.restart(func(lb.Stream) bool { return true })

		return
	}

	r.endPastEncoders(r.All()) // the other peers may have named a new show

	isDue := time.Now().After(k.dueAt)
	if isDue || r.gate.fence.Load() != nil {
		r.gate.noteSightings(next)
		r.gate.fence.Store(next)
	}
	if isDue {
		r.endFenced()
	}
}

// look reports whether this peer would hear of the next show. If not, it fills in a fence.
func (k *fenceKeeper) look(ctx context.Context, next *showFence) (isInContact bool) {
	r := k.router

	isDecisive := r.isLogWorking()
	if !r.config.Shows.HasShows() { // a peer that starts may not have read them yet
		return isDecisive
	}

	hasLog := isDecisive && (r.gate.fence.Load() == nil || jobs.Attempt(ctx, fenceDelay, r.config.Group.Barrier) == nil)
	if hasLog {
		k.decidedAt = time.Now()
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, fenceTimeout)
	defer cancel()

	var listing sync.WaitGroup
	defer listing.Wait()

	listing.Go(func() { next.feeds = k.witness.look(ctx, r.Balancer().Origins(), r.config.PublishersAt, k.dueAt) })

	reached := r.askForShows(ctx, next)
	members := len(r.config.Group.Names())
	isElecting := 2*reached > members && time.Since(k.decidedAt) < noticeTime
	hasMissedNothing := r.gate.fence.Load() == nil || members == 1

	return hasMissedNothing && (reached >= members || isElecting)
}

func (r *Router) isLogWorking() bool {
	return r.Decisive() == nil && (r.config.IsLogSilent == nil || !r.config.IsLogSilent())
}

// askForShows returns the number of peers that have answered, with this one.
func (r *Router) askForShows(ctx context.Context, into *showFence) (reached int) {
	return r.askPeersForShows(ctx, r.config.Group.All(), into)
}

func (r *Router) askPeersForShows(ctx context.Context, peers group.Peers, into *showFence) (reached int) {
	replies, _ := callShowsOnAir.Collect(ctx, peers, group.Nothing{})

	into.shows = make(map[show.ID]bool)
	for _, reply := range replies {
		into.noteContact(reply.Answer.InContact)

		for _, id := range slices.Concat(reply.Answer.Fed, reply.Answer.Unlogged) {
			r.config.Shows.Hear(id)
		}
		for _, id := range reply.Answer.Fed {
			into.shows[id] = true
		}
	}

	return len(replies)
}

// noteContact takes a peer's time in contact. It has no effect on a fence that is up.
func (f *showFence) noteContact(period time.Duration) {
	if since := time.Now().Add(-period); since.Before(f.contactSince) {
		f.contactSince = since
	}
}

func (r *Router) answerShowsOnAir(group.Nothing) showsOnAir {
	var streams []lb.Stream

	isInContact := r.gate.fence.Load() == nil
	if isInContact { // otherwise the other side may begin the next show during a grace
		streams = r.graces.streams()
	}

	for _, e := range r.All() {
		s, isOwn := e.Owner.(*session)
		hasLostOrigin := isOwn && !isInContact && s.confirming.Load() > 0
		hasEnded := !isInContact && isEnding(e)

		if e.Request.Publish && !hasLostOrigin && !hasEnded && e.Bytes() > 0 && checkEncoder(e) == nil { // without bytes, the origin may yet refuse it
			streams = append(streams, e.Request.Stream)
		}
	}

	answer := showsOnAir{Unlogged: r.config.Shows.Unlogged(), InContact: r.gate.timeInContact()}
	for _, stream := range streams {
		if id := r.config.Shows.Latest(stream).ID; id != "" {
			answer.Fed = append(answer.Fed, id)
		}
	}

	return answer
}

// isEnding reports whether a session or a mirror is canceled.
func isEnding(e *sessions.Entry) bool {
	return e.Owner.(interface{ Context() context.Context }).Context().Err() != nil //nolint:errcheck // the table holds nothing else
}

func (r *Router) endFenced() {
	for _, e := range r.All() {
		if err := r.checkFence(e); err != nil {
			r.End(e.ID, err)
		}
	}
}

func (r *Router) checkFence(e *sessions.Entry) error {
	if isViewerOrPull(e) && r.gate.isFenced(&e.Request) {
		return errFenced
	}

	return nil
}

func isViewerOrPull(e *sessions.Entry) bool { return !e.Request.Publish && !isOfChannel(&e.Request) }

// isFenced reports whether a request may lead to a show that this peer does not know.
func (g *gate) isFenced(req *proxy.Request) bool {
	f := g.lastFence()
	if f == nil {
		return false
	}

	isUnknown := func(stream lb.Stream) bool {
		isKnownToBeOver := !f.contactSince.IsZero() && !g.isPublished(stream)

		return !isKnownToBeOver && g.stops(f, stream)
	}

	return isUnknown(req.Stream) || slices.ContainsFunc(req.Aliases, isUnknown)
}

// stops reports whether a fence does not let the latest show of a stream pass.
func (g *gate) stops(f *showFence, stream lb.Stream) bool {
	id := g.showOf(stream).ID
	if id == "" {
		return false
	}
	if !f.contactSince.IsZero() {
		return f.contactSince.Sub(f.lastSaw(id)) > fenceDelay
	}

	placement, _, _ := g.balancer().Lookup(stream)
	awaitsViewer := g.channels.IsOnDemand(stream) && !placement.Publishing

	return !awaitsViewer && !f.shows[id] && !f.feeds[feed{placement.Origin, stream}]
}

// noteSightings gives a new fence the times of the last one, and adds the shows that pass now.
func (g *gate) noteSightings(next *showFence) {
	now := time.Now()
	next.since = now
	next.seenAt = make(map[show.ID]time.Time)

	if last := g.lastFence(); last != nil {
		next.since = last.since
		maps.Copy(next.seenAt, last.seenAt)
	}

	for id := range next.shows {
		next.seenAt[id] = now
	}
	for f, isSame := range next.feeds {
		if isSame {
			next.seenAt[g.shows.Latest(f.stream).ID] = now
		}
	}
}

// hasLostShow reports whether a guarded stream has been fenced for some time. Its show is over then, whatever the log says.
func (g *gate) hasLostShow(stream lb.Stream, atLeast time.Duration) bool {
	deadline := time.Now().Add(-atLeast)

	return g.lastOnAir(stream).Before(deadline)
}

// awaitPassage lets a viewer wait a little, because the encoder or the other peers may be about to come back.
func (g *gate) awaitPassage(ctx context.Context, req *proxy.Request) error {
	const step = 50 * time.Millisecond

	for waited := time.Duration(0); ; waited += step {
		err := g.checkPassage(req)
		if err == nil || waited >= renewalTime || !jobs.Sleep(ctx, step) {
			return err
		}
	}
}

// checkPassage returns why a new viewer might get another show than the one that it is admitted to, or nil.
func (g *gate) checkPassage(req *proxy.Request) error {
	if g.isFenced(req) {
		return errFenced
	}
	if !req.Publish && (g.mayHaveOrphan(req.Stream) || slices.ContainsFunc(req.Aliases, g.mayHaveOrphan)) {
		return errOrphaned
	}

	return nil
}

// awaitMajority keeps a guarded show from beginning where the majority, which has no fence, would not hear of it.
func (r *Router) awaitMajority(ctx context.Context, stream lb.Stream) error {
	wouldBeginAlone := r.config.ServesAlone && r.config.Shows.IsGuarded(stream) // otherwise a new stream gets no origin
	if r.config.PublishersAt == nil || (r.gate.showOf(stream).ID == "" && !wouldBeginAlone) {
		return nil
	}

	for {
		err := r.Decisive()
		if err == nil {
			return nil
		}

		if !jobs.Sleep(ctx, watchInterval) {
			return fmt.Errorf("%w; a guarded show needs the majority or Redis to begin", err)
		}
	}
}

// timeForFences returns how long the encoder of a new show waits, so that peers which are cut off see the end of the last.
func timeForFences(gaps group.Gaps, mayBeCutOff bool, wait time.Duration) time.Duration {
	switch {
	case len(gaps.Silent) > 0: // it has yet to notice that it is cut off
		return 2 * wait
	case mayBeCutOff:
		return wait
	default:
		return 0
	}
}
