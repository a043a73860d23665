package gate

import (
	"context"
	"slices"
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
// A peer that misses the call is in doubt, or finds the show in the log.
// HLS has no connection, and checks each response instead.

const callNextShow = group.Call[nextShow, bool](group.NextShow)

// nextShow asks a peer or an edge to check its viewers. It answers true when none is left without a permit.
type nextShow struct {
	Stream lb.Stream     `json:"stream"`
	Show   show.ID       `json:"show"`
	Within time.Duration `json:"within"`
}

// announceShow waits for the peers that hold the stream. The others seldom have a viewer, and one of them may be dead.
// If a holder is silent, it waits until that one is in doubt.
func (g *Gate) announceShow(ctx context.Context, next nextShow) {
	peers := g.config.Group
	holders := peers.Holders(0, next.Stream)
	others := peers.Others()
	others.Members = slices.DeleteFunc(slices.Clone(others.Members), func(m group.Member) bool { return slices.Contains(holders.Members, m) })

	tell := func(to group.Peers, wait time.Duration) group.Gaps {
		waiting, cancel := context.WithTimeout(ctx, wait)
		defer cancel()

		_, gaps := callNextShow.Collect(waiting, to, next)

		return gaps
	}

	began := time.Now()

	var telling sync.WaitGroup
	telling.Go(func() { tell(others, renewalMargin) })
	gaps := tell(holders.AndSelf(), next.Within+renewalMargin)
	telling.Wait()

	// After a long outage, the others have missed this peer, or have lost the log too. Their doubt then takes no time.
	lostAt := g.contact.lostAt()
	isMissed := !lostAt.IsZero() && time.Since(lostAt) > longOutage
	mayHaveViewers := !g.isNew(next.Stream)

	if len(gaps.Silent) > 0 && mayHaveViewers && !isMissed {
		jobs.Sleep(ctx, show.DoubtTime+renewalMargin-time.Since(began))
	}
}

func (g *Gate) answerNextShow(ctx context.Context, next nextShow) (bool, error) {
	g.shows.Hear(next.Show)
	g.endPastEncoders(g.table.Publishers(next.Stream))
	g.renewViewersOf(ctx, next)

	return true, nil
}

// renewViewersOf also finds the viewers that wait under another spelling of the stream.
func (g *Gate) renewViewersOf(ctx context.Context, next nextShow) {
	stream := identify.Canonical(next.Stream)
	isStream := func(s lb.Stream) bool { return identify.Canonical(s) == stream }

	var due []renewal
	for _, e := range g.table.ViewersNear(stream) {
		if !g.needsRenewal(e, next.Show) {
			continue
		}

		req := &e.Request
		maySpellIt := slices.ContainsFunc(req.Aliases, isStream) || slices.ContainsFunc(req.Forms, isStream)

		switch {
		case g.mayWaitAtMountOf(e, stream):
			due = append(due, renewal{Entry: e, show: next.Show, aliases: []lb.Stream{stream}})
		case isStream(req.Stream), maySpellIt && !g.isPublished(req.Stream):
			due = append(due, renewal{Entry: e, show: next.Show})
		}
	}

	g.renewAll(context.WithoutCancel(ctx), due, min(next.Within, renewalTime))
}

// mayWaitAtMountOf reports whether a viewer by HTTP has no media, and names a stream in another vhost. SRS may have
// attached it to that stream, because a mount without a vhost answers any host.
func (g *Gate) mayWaitAtMountOf(e *sessions.Entry, stream lb.Stream) bool {
	if e.Request.Protocol != lb.HTTP || e.Request.Stream.VHost == stream.VHost {
		return false
	}

	own := identify.Canonical(e.Request.Stream)

	return own.App == stream.App && own.Name == stream.Name && (e.Bytes() < MinMediaBytes || !g.isPublished(e.Request.Stream))
}

// overdue returns the sessions whose stream has begun another show since their admission.
func (g *Gate) overdue(among []*sessions.Entry) (due []renewal) {
	shows := make(map[lb.Stream]show.Show)

	for _, e := range among {
		latest, isKnown := shows[e.Request.Stream]
		if !isKnown {
			latest = g.shows.Latest(e.Request.Stream)
			shows[e.Request.Stream] = latest
		}

		if g.needsRenewal(e, latest.ID) {
			due = append(due, renewal{Entry: e, show: latest.ID})
		}
	}

	return due
}
