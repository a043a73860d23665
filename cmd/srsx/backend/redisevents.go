package backend

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"srsx/cluster/redislog"
	"srsx/lb/jobs"
)

// redisAbsence is how many polls, one a second, may miss a peer. After a restart of Redis the list
// is incomplete until all peers have reconnected.
const redisAbsence = 3

// logPeers logs the peers that come, go and lead, until ctx ends.
func (g *Redis) logPeers(ctx context.Context) {
	events := redisEvents{log: g.log, self: g.id, missed: make(map[string]int)}
	polls := 0

	jobs.Run(ctx, jobs.Job{Name: "redis.log-peers", Every: time.Second, Do: jobs.Func(func(ctx context.Context) {
		polls++

		switch err := g.Ready(); {
		case g.Decisive() == nil:
			events.observe(ctx, g.Peers())
		case err != nil && polls == redisAbsence+1:
			g.log.WarnContext(ctx, "not among the peers yet", "err", err)
		}
	})})
}

// redisEvents is what the log has said about the peers.
type redisEvents struct {
	log    *slog.Logger
	self   string         // id
	leader string         // id
	missed map[string]int // polls since each peer was listed, by name
}

//nolint:sloglint // scripts match the event
func (e *redisEvents) observe(ctx context.Context, peers []redislog.Peer) {
	first := len(e.missed) == 0
	for name := range e.missed {
		e.missed[name]++
	}

	for _, p := range peers {
		_, known := e.missed[p.Name]
		joinedEarlier := first && p.ID != e.self
		if !known && !joinedEarlier {
			text := fmt.Sprintf("%s joined; peers alive: %d", p.Name, len(peers))
			e.log.InfoContext(ctx, text, "event", "peer-joined", "peer", p.Name)
		}

		e.missed[p.Name] = 0
		if p.Leads && p.ID != e.leader {
			e.leader = p.ID
			if p.ID != e.self { // the node logs its own leadership
				e.log.InfoContext(ctx, "leadership changed", "leader", p.Name, "leads", false, "reason", redislog.LeaseFree)
			}
		}
	}

	for name, polls := range e.missed {
		if polls > redisAbsence {
			delete(e.missed, name)
			text := fmt.Sprintf("%s failed or stopped; %d of %d peers left", name, len(e.missed), len(e.missed)+1)
			e.log.WarnContext(ctx, text, "event", "peer-failed", "peer", name)
		}
	}
}
