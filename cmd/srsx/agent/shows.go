package agent

import (
	"context"
	"errors"
	"os"

	"srsx/cmd/srsx/agent/identity"
	"srsx/lb"
	"srsx/proxy/gate/show"
	"srsx/proxy/origin/kind"
	"srsx/proxy/session/routing"
	"srsx/proxy/transport/freeze"
)

var errUnknownKind = errors.New("the kind of the origin is not known")

func (a *agent) newShows() *show.Register {
	shows := show.NewRegister(a.store, a.peers, a.policy, a.log)
	shows.SetBreak(a.config.ShowBreak)

	if a.backend.Fleet != nil {
		saved, _ := os.ReadFile(a.dir.Path(identity.ShowsFile)) // most peers never have one
		shows.Restore(string(saved), func(text string) error { return a.dir.WriteFile(identity.ShowsFile, []byte(text)) })
	}

	return shows
}

// publishersAt returns nil for a single peer, which misses no show.
func (a *agent) publishersAt() routing.ListPublishers {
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

func (a *agent) hasMediaAt(ctx context.Context, origin lb.Origin, stream lb.Stream) bool {
	return a.kinds.Client(origin).HasMedia(ctx, kind.Stream{VHost: stream.VHost, Path: stream.App + "/" + stream.Name})
}

// watchFreezes has nothing to do at a single peer, where no show can begin while it stands still.
func (a *agent) watchFreezes(ctx context.Context) error {
	if a.backend.Fleet != nil {
		freeze.Watch(ctx, func() { a.router.ReviewAfterFreeze(ctx) })
	}

	return nil
}

func (a *agent) isLogSilent() bool { return a.backend.Redis != nil && a.backend.Redis.IsSilent() }
