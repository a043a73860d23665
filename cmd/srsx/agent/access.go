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

// guardsPublishing reports whether a publisher needs this peer's permission.
func (a *agent) guardsPublishing() bool { return a.router.Guards(true) }

// guardsPlaying reports whether a player needs this peer's permission.
func (a *agent) guardsPlaying() bool { return a.router.Guards(false) }

func (a *agent) guardsAny() bool { return a.guardsPublishing() || a.guardsPlaying() }

// accessView returns what decides on clients now.
func (a *agent) accessView() access.View {
	c := a.current()
	view := a.guard.View(c.Hooks.Config(), c.VHosts)
	view.Channels = c.ChannelStreams()

	return view
}
