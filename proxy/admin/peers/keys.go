package peers

import (
	"context"
	"maps"
	"slices"
	"time"

	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/proxy/gate/streamkey"
)

const callHasKey = group.Call[keyQuestion, keyAnswer](group.HasKey)

type keyQuestion struct {
	Change streamkey.Change `json:"key_change,omitzero"`
}

type keyAnswer struct {
	IsSaved bool `json:"has_key,omitempty"`
}

func (o Own) hasKey(q keyQuestion) keyAnswer { return keyAnswer{o.Keys.Has(q.Change)} }

// AwaitKeyChange waits about a second at most until the live peers have saved a change of the stream
// keys. It returns the names of all members that have not confirmed it, which may include this peer.
func (g *Group) AwaitKeyChange(ctx context.Context, change streamkey.Change) (unconfirmed []string) {
	confirmed := make(map[string]bool)
	for _, name := range g.peers.Names() {
		confirmed[name] = false
	}

	repeating, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	backoff := jobs.Backoff{Min: 2 * time.Millisecond, Max: timeout}
	for {
		replies, gaps := collect(ctx, callHasKey, g.peers.All(), keyQuestion{change})
		for _, r := range replies {
			confirmed[r.Peer] = r.Answer.IsSaved
		}
		for _, name := range gaps.Silent {
			confirmed[name] = false
		}

		isAnyBehind := slices.ContainsFunc(replies, func(r group.Reply[keyAnswer]) bool { return !r.Answer.IsSaved })
		if !isAnyBehind || !jobs.Sleep(repeating, backoff.Next()) {
			break
		}
	}

	maps.DeleteFunc(confirmed, func(_ string, has bool) bool { return has })

	return slices.Sorted(maps.Keys(confirmed))
}
