package peers

import (
	"context"

	"srsx/lb"
	"srsx/proxy/session/quality"
)

// AskHealth is the function Ask of a [quality.Config].
func (g *Group) AskHealth(ctx context.Context, q quality.Question, about ...lb.Stream) (found []quality.Answer, gaps quality.Gaps) {
	answers, silent := g.askOthers(ctx, Question{Kind: health, Health: &q}, about...)
	gaps.Silent = silent
	for _, a := range answers {
		if a.Health == nil {
			gaps.Outdated = append(gaps.Outdated, a.Peer)
			continue
		}
		a.Health.Peer = a.Peer
		found = append(found, *a.Health)
	}
	return found, gaps
}
