package agent

import (
	"context"
	"time"

	"srsx/cmd/srsx/backend"
	"srsx/lb"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/session/sessions"
)

func (a *agent) newGuard() *access.Guard {
	const purpose = "access of pulls"
	const previews = "operators' previews"
	peers := access.Peers{Group: a.peers}
	if a.backend.Fleet != nil {
		peers.Key = backend.SigningKey(a.backend.Fleet, purpose, backend.DeriveKey(a.localKey, purpose))
	}
	peers.StreamKeys = streamkey.In(a.store)
	peers.PreviewKey = backend.SigningKey(a.backend.Fleet, previews, backend.DeriveKey(a.localKey, previews))
	peers.PullQuery = a.config.UpstreamQuery
	peers.ShowBegan = func(stream lb.Stream) time.Time { return a.shows.Latest(stream).Began }
	peers.HooksDecide = func() bool { return a.hooks.Decides(false) }
	if a.link != nil {
		peers.Upstream = a.link
		peers.StreamKeys = peers.StreamKeys.WithUpstream(a.link)
	}

	guard := access.New(a.config.ClientAccess, peers)
	guard.SetEdgeTokens(a.config.Access().EdgeTokens())
	guard.SetTokens(a.config.Access().Secrets())
	guard.Load(a.inherited.Visits)
	return guard
}

func (a *agent) publishedElsewhere(ctx context.Context, stream lb.Stream) sessions.Publishers {
	return a.admin.Peers().Publishers(ctx, stream)
}

func (a *agent) evictElsewhere(ctx context.Context, stream lb.Stream, newcomer sessions.Credentials) time.Duration {
	return a.admin.Peers().EvictSilent(ctx, stream, newcomer)
}

func (a *agent) isPublished(s lb.Stream) bool {
	placement, _, _ := a.router.Balancer().Lookup(s)
	return placement.Publishing
}
