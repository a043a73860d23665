package peers

import (
	"context"
	"maps"
	"slices"
	"time"

	"srsx/proxy/session/streamkey"
)

// AwaitKeyChange waits about a second at most until the live peers have saved a change of the stream
// keys. It returns the names of all members that have not confirmed it, which may include this peer.
func (g *Group) AwaitKeyChange(ctx context.Context, change streamkey.Change) (unconfirmed []string) {
	confirmed := make(map[string]bool)
	if g.Members != nil {
		for _, name := range g.Members() {
			confirmed[name] = false
		}
	}

	deadline := time.Now().Add(timeout)
	for pause := 2 * time.Millisecond; ; pause *= 2 {
		answers, silent := g.Ask(ctx, Question{Kind: hasKey, KeyChange: change})
		for _, a := range answers {
			confirmed[a.Peer] = a.HasKey
		}
		for _, name := range silent {
			confirmed[name] = false
		}

		isAnyBehind := slices.ContainsFunc(answers, func(a Answer) bool { return !a.HasKey })
		if !isAnyBehind || time.Until(deadline) < pause || ctx.Err() != nil {
			break
		}
		time.Sleep(pause)
	}

	maps.DeleteFunc(confirmed, func(_ string, has bool) bool { return has })

	return slices.Sorted(maps.Keys(confirmed))
}
