package gate

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate/show"
	"srsx/proxy/panics"
)

// A peer without the log hears of no revocation, and operators revoke the keys of one show before the next. So if such
// a peer sees another publisher, it holds back the viewers with stream keys until the log is back. With
// Config.ServesAlone, the operator has chosen the last known keys instead.

var errKeyInDoubt = fmt.Errorf("%w: this peer is cut off and sees another publisher, so the stream key may be revoked", proxy.ErrUnknownShow)

// publishersSeen has the publishers of each origin that has an API, since the log was lost. It does not change.
type publishersSeen struct {
	first, last map[lb.OriginID]map[lb.Stream]string
}

// checkStreamKey returns why a viewer is held back, or nil.
func (g *Gate) checkStreamKey(stream lb.Stream, grant proxy.Grant) error {
	seen := g.publishers.Load()
	if seen == nil || grant.By != proxy.ByStreamKey {
		return nil
	}

	lostAt := g.contact.lostAt()
	if lostAt.IsZero() || time.Since(lostAt) < show.DoubtTime { // an election takes less
		return nil
	}

	placement, _, _ := g.host.Balancer().Lookup(stream)
	now := seen.last[placement.Origin][stream]
	hasChanged := now != "" && now != seen.first[placement.Origin][stream]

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
			g.publishers.Store(nil)
			return
		}

		g.publishers.Store(g.lookAtOrigins(ctx, g.publishers.Load()))

		for _, e := range g.table.All() {
			err := g.checkStreamKey(e.Request.Stream, e.Grant())
			if err != nil && g.isConnectedViewer(e) {
				g.table.End(e.ID, err)
			}
		}
	}

	return jobs.Job{Name: "shows.publishers", Every: show.AskInterval, Do: jobs.Func(review)}
}

// lookAtOrigins keeps the last list of an origin that does not answer. before may be nil.
func (g *Gate) lookAtOrigins(ctx context.Context, before *publishersSeen) *publishersSeen {
	next := &publishersSeen{first: make(map[lb.OriginID]map[lb.Stream]string), last: make(map[lb.OriginID]map[lb.Stream]string)}
	if before != nil {
		maps.Copy(next.first, before.first)
		maps.Copy(next.last, before.last)
	}

	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	var asking sync.WaitGroup
	var adding sync.Mutex

	for _, o := range g.host.Balancer().Origins() {
		asking.Go(func() {
			defer panics.Recover(nil)

			ids, err := g.config.PublishersAt(ctx, o.Origin)
			if err != nil {
				return
			}

			adding.Lock()
			defer adding.Unlock()

			next.last[o.ID] = ids
			if _, isKnown := next.first[o.ID]; !isKnown {
				next.first[o.ID] = ids
			}
		})
	}
	asking.Wait()

	return next
}
