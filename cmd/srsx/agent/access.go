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
	var peers access.Peers
	if a.group != nil {
		visits := a.asker(topicAccess, 0)
		peers = access.Peers{
			Key: signingKey(a.group, purpose, deriveKey(a.localKey, purpose)),
			Ask: visits.all, AskOne: visits.one, Keepers: a.group.VisitKeepers,
		}
	}
	peers.StreamKeys = streamkey.In(a.store)
	peers.PreviewKey = signingKey(a.group, previews, deriveKey(a.localKey, previews))
	peers.PullQuery = a.config.UpstreamQuery
	guard := access.New(a.config.ClientAccess, peers)
	guard.SetTokens(a.config.Access().Secrets())
	guard.Answer(a.inherited.Visits)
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
