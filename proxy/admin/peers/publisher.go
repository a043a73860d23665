package peers

import (
	"context"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy/session/identify"
	"srsx/proxy/session/sessions"
)

// Publisher describes a peer's oldest publisher of a stream. It has an age instead of a time, because
// the clocks of two hosts differ.
type Publisher struct {
	Present bool          `json:"present"`
	Age     time.Duration `json:"age,omitempty"`
}

// Publishers asks the other peers for their publishers of a stream.
func (g *Group) Publishers(ctx context.Context, stream lb.Stream) (found sessions.Publishers) {
	answers, silent := g.askOthers(ctx, Question{Kind: Sessions, Stream: stream.String(), OnlyPublisher: true}, stream)
	found.Incomplete = len(silent) > 0
	for _, a := range answers {
		if a.Publisher != nil && a.Publisher.Present {
			found.Add(a.received.Add(-a.Publisher.Age))
		}
		for _, s := range a.Listed { // an older release tells only the time of its own clock
			if s.Publish {
				found.Add(s.Started)
			}
		}
	}
	return found
}

func ownPublisher(table Table, stream lb.Stream) *Publisher {
	own := sessions.PublishersAmong(table.OfStream(stream))
	if !own.Any() {
		return &Publisher{}
	}
	return &Publisher{Present: true, Age: time.Since(own.Oldest)}
}

// EvictSilent calls [sessions.Table.EvictSilent] at the stream's holders, and returns the longest silence.
func (g *Group) EvictSilent(ctx context.Context, stream lb.Stream, newcomer sessions.Credentials) (longest time.Duration) {
	answers, _ := g.Ask(ctx, Question{Kind: evict, Stream: stream.String(), Credentials: newcomer}, stream)
	for _, a := range answers {
		longest = max(longest, a.Silence)
	}
	return longest
}

// Relayed returns those of the streams that have a publisher at some peer, and the other names that an
// origin may give to them.
func (g *Group) Relayed(ctx context.Context, streams []lb.Stream) (names []lb.Stream) {
	ctx, cancel := context.WithTimeout(ctx, timeout/4) // a silent peer must not delay discovery
	defer cancel()
	answers, _ := g.Ask(ctx, Question{Kind: relayed, Streams: streamNames(streams)}, streams...)
	for _, a := range answers {
		for _, name := range a.Relayed {
			if stream, err := lb.ParseStream(name); err == nil {
				names = append(names, stream)
			}
		}
	}
	return names
}

// ownRelayed returns every name that an origin may give to this peer's publishers that match q.
func ownRelayed(table Table, q Question) (names []string) {
	for _, e := range q.sessionsIn(table) {
		if r := &e.Request; r.Publish && len(names) < maxStreams {
			for _, s := range slices.Concat([]lb.Stream{r.Stream}, identify.OtherNames(*r)) {
				names = append(names, s.String())
			}
		}
	}
	return names
}
