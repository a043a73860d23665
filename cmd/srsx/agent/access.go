package agent

import (
	"context"
	"time"

	"srsx/lb"
	"srsx/proxy/session/access"
	"srsx/proxy/session/sessions"
)

func (a *agent) newGuard() *access.Guard {
	const purpose = "access of pulls"
	var peers access.Peers
	if a.group != nil {
		peers = access.Peers{
			Key: signingKey(a.group, purpose, deriveKey(a.localKey, purpose)),
			Ask: a.group.AskEach, AskOne: a.group.AskOne, Keepers: a.group.VisitKeepers,
		}
	}
	guard := access.New(a.config.ClientAccess, peers)
	guard.Answer(a.inherited.Visits)
	return guard
}

func (a *agent) publishedElsewhere(ctx context.Context, stream lb.Stream, before time.Time) bool {
	return a.group != nil && a.admin.HasPublisher(ctx, stream, before)
}

func (a *agent) evictElsewhere(ctx context.Context, stream lb.Stream, newcomer sessions.Credentials) time.Duration {
	return a.admin.EvictSilent(ctx, stream, newcomer)
}

// guardsPublishing reports whether a publisher needs this peer's permission.
func (a *agent) guardsPublishing() bool { return a.router.Guards(true) }

// guardsPlaying reports whether a player needs this peer's permission.
func (a *agent) guardsPlaying() bool { return a.router.Guards(false) }

func (a *agent) guardsAny() bool { return a.guardsPublishing() || a.guardsPlaying() }
