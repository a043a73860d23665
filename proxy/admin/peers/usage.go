package peers

import (
	"cmp"
	"context"

	"srsx/lb"
	"srsx/lb/group"
)

const callUsage = group.Call[selection, usageAnswer](group.Usage)

type usageAnswer struct {
	Counts map[string]int   `json:"counts,omitempty"` // sessions by stream
	Fixed  map[string]Usage `json:"fixed,omitempty"`  // the streams of Counts that have fixed sessions
}

// Usage describes the sessions of a stream. A fixed session cannot follow it to another origin.
type Usage struct {
	Sessions       int    `json:"-"`                   // travels in usageAnswer.Counts
	FixedPublisher string `json:"publisher,omitempty"` // its kind
	FixedPlayers   int    `json:"players,omitempty"`
}

// usage counts this peer's sessions that match q, by stream.
func (o Own) usage(q selection) usageAnswer {
	counts := make(map[string]int)
	fixed := make(map[string]Usage)

	for _, e := range q.sessionsIn(o.Table) {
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
			u.FixedPublisher = string(e.Request.Kind)
		} else {
			u.FixedPlayers++
		}
		fixed[name] = u
	}

	return usageAnswer{counts, fixed}
}

// UsageOf sums the sessions of one stream over all peers that answer.
func (g *Group) UsageOf(ctx context.Context, stream lb.Stream) Usage {
	return g.usage(ctx, selection{Stream: stream.String()})[stream.String()]
}

// Usage is UsageOf for streams that share a prefix, by their names. For a short list, peers look up
// each stream. For a long one they scan their sessions for the prefix.
func (g *Group) Usage(ctx context.Context, prefix string, streams []lb.Stream) map[string]Usage {
	return g.usage(ctx, selection{Prefix: prefix, Streams: streamNames(streams)})
}

func (g *Group) usage(ctx context.Context, q selection) map[string]Usage {
	replies, _ := collect(ctx, callUsage, g.peers.All(), q)

	sums := make(map[string]Usage)
	for _, r := range replies {
		a := r.Answer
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
