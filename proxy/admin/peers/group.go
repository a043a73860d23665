// Package peers has the calls about what only each peer knows, above all its sessions. Each file has the types
// of a call, this peer's answer, and how the answers add up.
package peers

import (
	"cmp"
	"context"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/session/quality"
	"srsx/proxy/session/sessions"
)

// timeout is how long a question waits for the slowest peer.
const timeout = time.Second

// These limits keep an answer at about 5 MB.
const (
	maxStreams  = 50_000
	maxSessions = 20_000
	maxClients  = 10_000
)

// Table is the part of the session table that answers questions.
type Table interface {
	Oldest(of lb.Stream, limit int) (oldest []sessions.Info, total int)
	All() []*sessions.Entry
	OfStream(s lb.Stream) []*sessions.Entry
	Traffic() []sessions.StreamTraffic
	Rates() []sessions.Rate
	Cuts(from lb.OriginID, within time.Duration) (cuts []sessions.Cut, pending int)
	Kick(id uint64) bool
	EvictSilent(s lb.Stream, newcomer sessions.Credentials) time.Duration
}

// Own is what this peer answers from.
type Own struct {
	Table    Table
	Keys     streamkey.Keys
	Problems func() Problems
	Health   func(quality.Question) quality.Answer
	Edges    Edges // default: none
}

// Group asks all peers.
type Group struct {
	peers *group.Group
	edges Edges
}

// New lets this peer answer, and returns the asking side.
func New(g *group.Group, own Own) *Group {
	callTraffic.Serve(g, own.traffic)
	callRates.Serve(g, own.rates)
	callSessions.Serve(g, own.sessions)
	callKick.Serve(g, func(q kickQuestion) kickAnswer { return own.kick(q, g.Self().Name) })
	callUsage.Serve(g, own.usage)
	callPublisher.Serve(g, own.publisher)
	callRelayed.Serve(g, own.relayed)
	callEvict.Serve(g, own.evict)
	callFixed.Serve(g, own.fixed)
	callCuts.Serve(g, own.cuts)
	callHasKey.Serve(g, own.hasKey)
	callProblems.Serve(g, func(group.Nothing) Problems { return own.Problems() })
	callHealth.Serve(g, own.Health)

	if own.Edges == nil {
		own.Edges = noEdges
	}

	return &Group{g, own.Edges}
}

// collect is [group.Call.Collect] with the timeout.
func collect[Q, A any](ctx context.Context, call group.Call[Q, A], to group.Peers, question Q) ([]group.Reply[A], group.Gaps) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	return call.Collect(ctx, to, question)
}

// holders returns the other peers that may have sessions of some streams.
func (g *Group) holders(streams ...lb.Stream) group.Peers {
	return g.peers.Holders(group.SessionMemory, streams...)
}

// limitUpTo reads the limit of a question, where 0 means the most.
func limitUpTo(limit, most int) int { return min(cmp.Or(max(limit, 0), most), most) }
