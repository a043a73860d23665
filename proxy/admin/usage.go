package admin

import (
	"cmp"
	"context"
	"slices"

	"srsx/lb"
	"srsx/proxy/session/sessions"
)

// usage describes the sessions of a stream. A fixed session cannot follow it to another origin.
type usage struct {
	Sessions       int    `json:"-"`                   // travels in peerAnswer.Counts, as in older releases
	FixedPublisher string `json:"publisher,omitempty"` // its kind
	FixedPlayers   int    `json:"players,omitempty"`
}

// namesForQuery returns peerQuery.Streams. It is nil for a list that is too long, so that peers scan
// all their sessions.
func namesForQuery(streams []lb.Stream) (names []string) {
	const maxNamed = 700 << 10 // bytes: keeps a query below 1 MB
	size := 0
	for _, s := range streams {
		name := s.String()
		size += len(name)
		if size > maxNamed {
			return nil
		}
		names = append(names, name)
	}
	return names
}

// sessionsIn returns the sessions of the named streams, or else of those with the prefix.
func (q peerQuery) sessionsIn(table Sessions) (entries []*sessions.Entry) {
	if q.Stream == "" && len(q.Streams) == 0 {
		return slices.DeleteFunc(table.All(), func(e *sessions.Entry) bool { return !e.Request.Stream.HasPrefix(q.Prefix) })
	}
	for _, name := range append([]string{q.Stream}, q.Streams...) {
		if stream, err := lb.ParseStream(name); err == nil {
			entries = append(entries, table.OfStream(stream)...)
		}
	}
	return entries
}

// countOwn counts this peer's sessions that match q, by stream.
func countOwn(table Sessions, q peerQuery) (counts map[string]int, fixed map[string]usage) {
	counts = make(map[string]int)
	fixed = make(map[string]usage)
	for _, e := range q.sessionsIn(table) {
		name := e.Request.Stream.String()
		if counts[name] == 0 && len(counts) >= maxTrafficListed {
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

// usageOf sums the sessions of each stream over all peers that answer.
func (s *Server) usageOf(ctx context.Context, of peerQuery) map[string]usage {
	of.Ask = "count"
	answers, _ := s.askPeers(ctx, of)
	sums := make(map[string]usage)
	for _, a := range answers {
		for stream, n := range a.Counts {
			sum := sums[stream]
			fixed := a.Fixed[stream]
			sums[stream] = usage{sum.Sessions + n, cmp.Or(sum.FixedPublisher, fixed.FixedPublisher), sum.FixedPlayers + fixed.FixedPlayers}
		}
	}
	return sums
}
