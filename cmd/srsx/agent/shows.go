package agent

import (
	"context"
	"errors"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/show"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/freeze"
)

var errUnknownKind = errors.New("the kind of the origin is not known")

func (a *agent) newShows() *show.Register {
	shows := show.NewRegister(a.store, a.policy, a.log)
	shows.SetBreak(a.config.ShowBreak)

	return shows
}

// publishersAt returns nil for a single peer, which misses no show.
func (a *agent) publishersAt() func(context.Context, lb.Origin) (map[lb.Stream]string, error) {
	if a.backend.Fleet == nil {
		return nil
	}

	return func(ctx context.Context, origin lb.Origin) (map[lb.Stream]string, error) {
		product := a.kinds.Await(ctx, origin).Kind
		if product == nil {
			return nil, errUnknownKind
		}

		ids := make(map[lb.Stream]string)
		_, err := product.Streams(ctx, a.kinds.Client(origin), func(s kind.Stream) {
			stream, _ := a.vhosts.StreamOf(s.VHost, s.Path)
			ids[stream] = s.Publisher
		})

		return ids, err
	}
}

// watchFreezes has nothing to do at an edge outside the cluster. Upstream ends its pulls if it misses a show.
func (a *agent) watchFreezes(ctx context.Context) error {
	if a.shows != nil {
		freeze.Watch(ctx, func(length time.Duration) { a.router.Gate.ReviewAfterFreeze(ctx, length) })
	}

	return nil
}
