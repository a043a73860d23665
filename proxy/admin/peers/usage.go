package peers

import (
	"cmp"
	"context"

	"srsx/lb"
)

// Usage describes the sessions of a stream. A fixed session cannot follow it to another origin.
type Usage struct {
	Sessions       int    `json:"-"`                   // travels in Answer.Counts, as in older releases
	FixedPublisher string `json:"publisher,omitempty"` // its kind
	FixedPlayers   int    `json:"players,omitempty"`
}

// ownUsage counts this peer's sessions that match q, by stream.
func ownUsage(table Table, q Question) (counts map[string]int, fixed map[string]Usage) {
	counts = make(map[string]int)
	fixed = make(map[string]Usage)
	for _, e := range q.sessionsIn(table) {
		name := e.Request.Stream.String()
		if counts[name] == 0 && len(counts) >= maxStreams {
			continue
		}
		counts[name]++
		if lease, held := e.Lease(); !held || lease.Movable {
			continue
		}
		u := fixed[name]
		if e.Request.Publish {
			u.FixedPublisher = e.Request.Kind
		} else {
			u.FixedPlayers++
		}
		fixed[name] = u
	}
	return counts, fixed
}

// UsageOf sums the sessions of one stream over all peers that answer.
func (g *Group) UsageOf(ctx context.Context, stream lb.Stream) Usage {
	return g.usage(ctx, Question{Kind: count, Stream: stream.String()})[stream.String()]
}

// Usage is UsageOf for streams that share a prefix, by their names. For a short list, peers look up
// each stream. For a long one they scan their sessions for the prefix, as older releases always do.
func (g *Group) Usage(ctx context.Context, prefix string, streams []lb.Stream) map[string]Usage {
	return g.usage(ctx, Question{Kind: count, Prefix: prefix, Streams: streamNames(streams)})
}

func (g *Group) usage(ctx context.Context, q Question) map[string]Usage {
	answers, _ := g.Ask(ctx, q)
	sums := make(map[string]Usage)
	for _, a := range answers {
		for stream, n := range a.Counts {
			sum := sums[stream]
			sum.Sessions += n
			sum.FixedPublisher = cmp.Or(sum.FixedPublisher, a.Fixed[stream].FixedPublisher)
			sum.FixedPlayers += a.Fixed[stream].FixedPlayers
			sums[stream] = sum
		}
	}
	return sums
}
