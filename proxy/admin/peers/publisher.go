package peers

import (
	"context"
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy/gate/identify"
	"srsx/proxy/session/sessions"
)

const (
	callPublisher = group.Call[selection, publisherAnswer](group.Publisher)
	callEvict     = group.Call[evictQuestion, evictAnswer](group.Evict)
	callRelayed   = group.Call[selection, relayedAnswer](group.Relayed)
)

type publisherAnswer struct {
	Publisher Publisher `json:"publisher"`
}

// Publisher describes a peer's oldest publisher of a stream. It has an age instead of a time, because
// the clocks of two hosts differ.
type Publisher struct {
	Present bool          `json:"present"`
	Age     time.Duration `json:"age,omitempty"`
}

// Publishers asks the other live peers for their publishers of a stream. It takes at most half a second, because
// the viewers of a dead peer's encoder wait for it.
func (g *Group) Publishers(ctx context.Context, stream lb.Stream) (found sessions.Publishers) {
	ctx, cancel := context.WithTimeout(ctx, timeout/2)
	defer cancel()

	replies, gaps := callPublisher.Collect(ctx, g.holders(stream), selection{Stream: stream.String()})
	found.Incomplete = len(gaps.Silent) > 0

	for _, r := range replies {
		if r.Answer.Publisher.Present {
			found.Add(r.Received.Add(-r.Answer.Publisher.Age))
		}
	}

	return found
}

// MayBeOrphaned reports whether a stream's publisher may have died with its peer: a holder of the placement does not
// answer, and no other has a publisher. It takes at most half a second.
func (g *Group) MayBeOrphaned(ctx context.Context, p lb.Placement) bool {
	holds := make(map[string]bool) // by node id
	for _, h := range p.Holders {
		if h.Peer != g.peers.Self().ID && h != lb.FoundHolder {
			holds[h.Peer] = true
		}
	}

	if len(holds) == 0 || g.peers.IsSingle() {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, timeout/2)
	defer cancel()

	holders := slices.DeleteFunc(g.peers.Others().Members, func(m group.Member) bool { return !holds[m.ID] })
	replies, _ := callPublisher.Collect(ctx, g.peers.Only(holders...).AndSelf(), selection{Stream: p.Stream.String()})
	for _, r := range replies {
		if r.Answer.Publisher.Present {
			return false
		}
	}

	return len(replies) < len(holds)+1
}

func (o Own) publisher(q selection) publisherAnswer {
	own := sessions.PublishersAmong(q.sessionsIn(o.Table))
	if !own.Any() {
		return publisherAnswer{}
	}

	return publisherAnswer{Publisher: Publisher{Present: true, Age: time.Since(own.Oldest)}}
}

type evictQuestion struct {
	Stream   string               `json:"stream"`
	Newcomer sessions.Credentials `json:"credentials,omitempty"`
}

type evictAnswer struct {
	Silence time.Duration `json:"silence,omitempty"`
}

// EvictSilent calls [sessions.Table.EvictSilent] at the stream's holders, and returns the longest silence.
func (g *Group) EvictSilent(ctx context.Context, stream lb.Stream, newcomer sessions.Credentials) (longest time.Duration) {
	replies, _ := collect(ctx, callEvict, g.holders(stream).AndSelf(), evictQuestion{stream.String(), newcomer})
	for _, r := range replies {
		longest = max(longest, r.Answer.Silence)
	}

	return longest
}

func (o Own) evict(q evictQuestion) evictAnswer {
	stream, err := lb.ParseStream(q.Stream)
	if err != nil {
		return evictAnswer{}
	}

	return evictAnswer{o.Table.EvictSilent(stream, q.Newcomer)}
}

type relayedAnswer struct {
	Names []string `json:"relayed,omitempty"`
}

// Relayed returns those of the streams that have a publisher at some peer, and the other names that an
// origin may give to them.
func (g *Group) Relayed(ctx context.Context, streams []lb.Stream) (names []lb.Stream) {
	ctx, cancel := context.WithTimeout(ctx, timeout/4) // a silent peer must not delay discovery
	defer cancel()

	replies, _ := callRelayed.Collect(ctx, g.holders(streams...).AndSelf(), selection{Streams: streamNames(streams)})
	for _, r := range replies {
		for _, name := range r.Answer.Names {
			if stream, err := lb.ParseStream(name); err == nil {
				names = append(names, stream)
			}
		}
	}

	return names
}

// relayed returns every name that an origin may give to this peer's publishers that match q.
func (o Own) relayed(q selection) (a relayedAnswer) {
	for _, e := range q.sessionsIn(o.Table) {
		if r := &e.Request; r.Publish && len(a.Names) < maxStreams {
			for _, s := range slices.Concat([]lb.Stream{r.Stream}, identify.OtherNames(*r)) {
				a.Names = append(a.Names, s.String())
			}
		}
	}

	return a
}
