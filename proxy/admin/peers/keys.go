package peers

import (
	"context"
	"slices"
	"time"

	"srsx/proxy/session/streamkey"
)

// AwaitKeyChange waits about a second at most until the other live peers have a change of the stream
// keys. It returns the names of those that have not confirmed it.
func (g *Group) AwaitKeyChange(ctx context.Context, change streamkey.Change) (unconfirmed []string) {
	deadline := time.Now().Add(timeout)
	for pause := 2 * time.Millisecond; ; pause *= 2 {
		answers, silent := g.askOthers(ctx, Question{Kind: hasKey, KeyChange: change})
		var behind []string
		for _, a := range answers {
			if !a.HasKey {
				behind = append(behind, a.Peer)
			}
		}
		if len(behind) == 0 || time.Until(deadline) < pause || ctx.Err() != nil {
			return slices.Concat(behind, silent)
		}
		time.Sleep(pause)
	}
}
