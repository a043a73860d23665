package peers

import (
	"context"
	"strconv"

	"srsx/lb"
	"srsx/proxy/session/sessions"
)

// OpenSessions returns the sessions of a stream, or all for the zero stream, at the peers that answer.
func (g *Group) OpenSessions(ctx context.Context, of lb.Stream) (open []sessions.Info) {
	question := Question{Kind: Sessions}
	if !of.IsZero() {
		question.Stream = of.String()
	}

	answers, _ := g.Ask(ctx, question)
	for _, answer := range answers {
		for _, s := range answer.Listed {
			info := sessions.Info{Kind: s.Kind, Publish: s.Publish, Client: s.Client}
			info.ID, _ = strconv.ParseUint(s.ID, 10, 64) // viewSession has written these
			info.Stream, _ = lb.ParseStream(s.Stream)
			info.Grant.By = s.AdmittedBy
			open = append(open, info)
		}
	}
	return open
}
