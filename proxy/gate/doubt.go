package gate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/internal/mint"
	"srsx/proxy/gate/show"
	"srsx/proxy/session/sessions"
	"srsx/proxy/transport/freeze"
)

// While this peer is in doubt about a stream (see [show.Watch]), the next show may begin at any moment. So an admission
// to the last show counts for nothing. The viewers stay for as long as they would pass as new ones, and no other is refused.

// errAskAgain means that a doubt has ended. The show may be another one by now.
var errAskAgain = errors.New("the show is known again")

var errExpiredInDoubt = fmt.Errorf("%w: the key or address has expired, and this peer cannot tell whether its show is still on air", proxy.ErrForbidden)

// findGround returns the show for a new viewer that the rules have admitted. known is the one in this peer's register.
// A viewer whose credentials have expired may only reconnect to its own show. In doubt, it waits a little: its
// encoder may have lost the same peer, and be about to return.
func (g *Gate) findGround(ctx context.Context, req *proxy.Request, grant proxy.Grant, known show.Show) (show.Show, error) {
	err := g.checkStreamKey(req.Stream, grant)
	if err != nil {
		return known, err
	}

	if req.Permit == nil && req.Show == "" {
		named, silence := g.remoteShow(ctx, req.Stream)
		if silence != nil && grant.HasExpired() {
			return known, errExpiredInDoubt
		}

		known = cmp.Or(named.Show, known)
	}

	if !grant.HasExpired() {
		return known, nil
	}
	if g.isHandedOver() { // the next try reaches the new process
		return known, proxy.ErrShutdown
	}
	if g.watch.DoubtSince(ctx, req.Stream).IsZero() {
		return known, known.ID.CheckExpiry(grant)
	}

	if g.watch.Await(ctx, req.Stream) {
		return known, errAskAgain
	}

	return known, errExpiredInDoubt
}

// Watch returns the streams about which this peer is in doubt.
func (g *Gate) Watch() *show.Watch { return g.watch }

// IsInDoubt answers an edge that keeps asking. It does not wait.
func (g *Gate) IsInDoubt(stream lb.Stream) bool {
	return g.isGuarded(stream) && !g.watch.Follow(stream).IsZero()
}

// GuardedStreams returns those that viewers or pulls get here, in no order.
func (g *Gate) GuardedStreams() []lb.Stream {
	if !g.GuardsPlaying() {
		return nil
	}

	return slices.Collect(maps.Keys(g.byGuardedStream(g.table.All())))
}

func (g *Gate) isGuarded(stream lb.Stream) bool {
	return g.hooksGuardPlaying() || g.rules.Audience(stream) != access.Everyone
}

// byGuardedStream groups the sessions that play. One with aliases is in several groups.
func (g *Gate) byGuardedStream(among []*sessions.Entry) map[lb.Stream][]*sessions.Entry {
	players := make(map[lb.Stream][]*sessions.Entry)

	for _, e := range among {
		if e.Request.Publish || isOfChannel(&e.Request) {
			continue
		}

		players[e.Request.Stream] = append(players[e.Request.Stream], e)

		for _, alias := range e.Request.Aliases {
			if g.shows.Latest(alias).ID != "" {
				players[alias] = append(players[alias], e)
			}
		}
	}

	maps.DeleteFunc(players, func(stream lb.Stream, _ []*sessions.Entry) bool { return !g.isGuarded(stream) })

	return players
}

// showJobs make the sessions match what this peer knows of the shows. A slow hook must not delay the questions.
func (g *Gate) showJobs() []jobs.Job {
	answered := make(chan struct{}, 1)

	ask := func(ctx context.Context) {
		g.contact.lostAt()

		if g.GuardsPlaying() {
			g.watch.Refresh(ctx)
			jobs.Signal(answered)
		}
	}

	review := func(ctx context.Context) {
		freeze.Await() // a question that a freeze has interrupted proves nothing

		all := g.table.All()
		g.endPastEncoders(all)
		g.renewAll(ctx, g.overdue(all), renewalTime)

		hasJoined := time.Since(g.contact.started) > settleTime // after a hot restart, it has viewers at once
		if due := g.dueInDoubt(all); hasJoined {
			g.renewAll(ctx, due, renewalTime)
		}
	}

	keepAlive := func(ctx context.Context) {
		for _, stream := range g.table.Published() {
			g.shows.KeepAlive(ctx, stream)
		}
	}

	return []jobs.Job{
		{Name: "shows.ask", Every: show.AskInterval, Do: jobs.Func(ask)},
		{Name: "shows.review", Wake: answered, Do: jobs.Func(review)},
		{Name: "shows.keep", Every: time.Hour, Do: jobs.Func(keepAlive)},
	}
}

// dueInDoubt returns the viewers that must show now that they would pass as new ones.
func (g *Gate) dueInDoubt(among []*sessions.Entry) (due []renewal) {
	for stream, players := range g.byGuardedStream(among) {
		if since := g.watch.Follow(stream); !since.IsZero() {
			due = append(due, g.dueSince(players, since)...)
		}
	}

	return due
}

// dueSince is dueInDoubt for a doubt that began at some time. An edge checks the viewers of its pull itself.
func (g *Gate) dueSince(players []*sessions.Entry, since time.Time) (due []renewal) {
	unheard := show.Unheard()

	for _, e := range players {
		terms := mint.TermsOf(e.Permit())
		if !g.isConnectedViewer(e) || terms.Grant.By == proxy.ByEdge {
			continue
		}

		isChecked := !terms.Checked.Before(since) && time.Since(terms.Checked) < show.RecheckInterval
		if !isChecked || terms.Grant.HasExpired() {
			due = append(due, renewal{Entry: e, show: unheard})
		}
	}

	return due
}

// renewInDoubt keeps the show in the permit, since that may well be the one on air.
func (g *Gate) renewInDoubt(ctx context.Context, viewer renewal) error {
	if viewer.Grant().HasExpired() {
		return errExpiredInDoubt
	}

	grant, err := g.checkAgain(ctx, viewer)
	if err != nil {
		return fmt.Errorf("this peer cannot tell which show is on air: %w", err)
	}

	amend(viewer.Entry, func(t *mint.Terms) {
		t.Grant = grant
		t.Checked = time.Now()
	})

	return nil
}

// ConfirmShow implements [proxy.Follower.ConfirmShow]. The error is also the reason to end the session.
//
// An encoder does not wait for a member that is missing, and may just have pushed the last one out of the origin. So a
// viewer that comes back to its origin does not go by the last answer then.
func (c *Client) ConfirmShow(ctx context.Context) error {
	g := c.gate
	stream := c.entry.Request.Stream

	freeze.Await()

	if c.entry.Request.Publish {
		return g.CheckEncoder(c.entry)
	}
	if !g.shows.IsGuarded(stream) || !g.members.IsAnyMissing() {
		return nil
	}

	_, _, _ = g.reviews.Do(stream.String(), func() (any, error) { // it has no result
		shared := context.WithoutCancel(ctx)
		g.watch.Ask(shared, stream)

		viewers := g.table.OfStream(stream)
		g.renewAll(shared, append(g.overdue(viewers), g.dueInDoubt(viewers)...), renewalTime)

		return true, nil
	})

	return c.entry.Owner.EndCause()
}

// unknownShows is the [show.Source] of each kind of peer.
func (g *Gate) unknownShows(ctx context.Context, streams []lb.Stream) (unknown []lb.Stream, isUrgent bool) {
	switch {
	case g.isHandedOver():
		return nil, false
	case g.upstream != nil:
		return slices.DeleteFunc(slices.Clone(streams), func(s lb.Stream) bool { return !g.upstream.IsInDoubt(s) }), true
	case g.remote != nil:
		return g.unknownUpstream(ctx, streams)
	}

	unknown, isUrgent = g.members.Unknown(ctx, slices.DeleteFunc(slices.Clone(streams), g.bypassesPeers))
	if g.isHandedOver() { // a hot restart has cut the question off
		return nil, false
	}

	return unknown, isUrgent
}

// bypassesPeers reports whether a stream has always reached its origin without srsx.
func (g *Gate) bypassesPeers(stream lb.Stream) bool {
	placement, _, _ := g.host.Balancer().Lookup(stream)

	return placement.Found() && g.shows.Latest(stream) == show.Show{}
}
