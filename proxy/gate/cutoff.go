package gate

import (
	"context"
	"fmt"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate/show"
)

// A peer without the log hears of no revocation, and operators revoke the keys of one show before the next. So if such
// a peer sees another publisher, it holds back the viewers with stream keys until the log is back. With
// Config.ServesAlone, the operator has chosen the last known keys instead.

var errKeyInDoubt = fmt.Errorf("%w: this peer is cut off and sees another publisher, so the stream key may be revoked", proxy.ErrUnknownShow)

// publishersSeen has the first and the last list of an origin since the log was lost. It does not change.
type publishersSeen struct{ first, last map[lb.Stream]string }

// checkStreamKey returns why a viewer is held back, or nil.
func (g *Gate) checkStreamKey(stream lb.Stream, grant proxy.Grant) error {
	if g.config.ServesAlone || grant.By != proxy.ByStreamKey {
		return nil
	}

	lostAt := g.contact.lostAt()
	if lostAt.IsZero() || time.Since(lostAt) < show.DoubtTime { // an election takes less
		return nil
	}

	placement, _, _ := g.host.Balancer().Lookup(stream)
	seen := g.publishersAt(placement.Origin)
	hasChanged := seen.last[stream] != "" && seen.last[stream] != seen.first[stream]

	// A show that is only heard of does not count: such news comes first when Redis is back.
	isSeen := hasChanged || len(g.table.Publishers(stream)) > 0
	if isSeen && g.shows.HasUnloggedEncoder(stream) {
		return errKeyInDoubt
	}
	if hasChanged && g.IsInDoubt(stream) {
		return errKeyInDoubt
	}

	return nil
}

func (g *Gate) publishersJob() jobs.Job {
	review := func(ctx context.Context) {
		if g.contact.lostAt().IsZero() || !g.rules.Keys().HasLocks(false) {
			g.publishers.Clear()
			return
		}

		var looking sync.WaitGroup
		for _, o := range g.host.Balancer().Origins() {
			looking.Go(func() { g.lookAt(ctx, o.Origin) })
		}
		looking.Wait()

		for _, e := range g.table.All() {
			err := g.checkStreamKey(e.Request.Stream, e.Grant())
			if err != nil && g.isConnectedViewer(e) {
				g.table.End(e.ID, err)
			}
		}
	}

	return jobs.Job{Name: "shows.publishers", Every: show.AskInterval, Do: jobs.Func(review)}
}

// lookAt keeps the last list of an origin that does not answer within a second.
func (g *Gate) lookAt(ctx context.Context, origin lb.Origin) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	ids, err := g.config.PublishersAt(ctx, origin)
	if err != nil {
		return
	}

	seen := publishersSeen{first: g.publishersAt(origin.ID).first, last: ids}
	if seen.first == nil {
		seen.first = ids
	}

	g.publishers.Store(origin.ID, seen)
}

func (g *Gate) publishersAt(origin lb.OriginID) publishersSeen {
	stored, _ := g.publishers.Load(origin)
	seen, _ := stored.(publishersSeen)

	return seen
}
