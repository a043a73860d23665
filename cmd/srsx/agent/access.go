package agent

import (
	"context"
	"time"

	"srsx/lb"
	"srsx/proxy/session/access"
	"srsx/proxy/session/sessions"
	"srsx/proxy/session/streamkey"
)

func (a *agent) newGuard() *access.Guard {
	const purpose = "access of pulls"
	const previews = "operators' previews"
	peers := access.Peers{Group: a.peers}
	if a.group != nil {
		peers.Key = signingKey(a.group, purpose, deriveKey(a.localKey, purpose))
	}
	peers.StreamKeys = streamkey.In(a.store)
	peers.PreviewKey = signingKey(a.group, previews, deriveKey(a.localKey, previews))
	peers.PullQuery = a.config.UpstreamQuery
	guard := access.New(a.config.ClientAccess, peers)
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
	placement, _, _ := a.balancer.Lookup(s)
	return placement.Publishing
}
