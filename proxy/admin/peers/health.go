package peers

import (
	"context"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy/session/quality"
)

const callHealth = group.Call[quality.Question, quality.Answer](group.Health)

// AskHealth is the function Ask of a [quality.Config].
func (g *Group) AskHealth(ctx context.Context, q quality.Question, about ...lb.Stream) (found []quality.Answer, _ quality.Gaps) {
	var replies []group.Reply[quality.Answer]
	var gaps group.Gaps
	if q.WithEdges {
		replies, gaps = collectWithEdges(ctx, g, callHealth, g.holders(about...), q, (*quality.Answer).ConfineToEdge)
	} else {
		replies, gaps = collect(ctx, callHealth, g.holders(about...), q)
	}

	for _, r := range replies {
		r.Answer.Peer = r.Peer
		found = append(found, r.Answer)
	}

	return found, quality.Gaps{Silent: gaps.Silent}
}
