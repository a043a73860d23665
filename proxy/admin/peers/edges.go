package peers

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"sync"

	"srsx/lb/group"
	"srsx/proxy/edgelink"
	"srsx/proxy/session/sessions"
)

// Edges lists the edges with a token at all peers; see [edgelink.Hub.Edges]. Their answers are only shown to
// operators: no placement, drain or eviction depends on them.
type Edges func(ctx context.Context) iter.Seq[edgelink.Edge]

// Edges returns the edges with a token, by name.
func (g *Group) Edges(ctx context.Context) []edgelink.Edge {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	return slices.SortedFunc(g.edges(ctx), func(a, b edgelink.Edge) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
}

// FailedEdges names the edges that have lost their link or do not answer, and may still serve their clients.
func (g *Group) FailedEdges(ctx context.Context) (names []string) {
	var asking sync.WaitGroup
	asking.Go(func() { _, names = collectEdges(ctx, g.edges, callSessions, "", sessionsQuestion{Limit: 1}) })
	edges := g.Edges(ctx)
	asking.Wait()

	for _, e := range edges {
		if e.State == group.Failed && !slices.Contains(names, e.Name) {
			names = append(names, e.Name)
		}
	}

	return names
}

// ViewersAt returns the players at some edges, in the form of the session table. It waits half a second at most.
func ViewersAt(ctx context.Context, edges Edges) (open []sessions.Info) {
	ctx, cancel := context.WithTimeout(ctx, timeout/2)
	defer cancel()

	replies, _ := collectEdges(ctx, edges, callSessions, "", sessionsQuestion{})
	for _, r := range replies {
		open = append(open, infosOf(firstOf(r.Answer.Listed, maxSessions))...)
	}

	return slices.DeleteFunc(open, func(s sessions.Info) bool { return s.Publish })
}

func noEdges(context.Context) iter.Seq[edgelink.Edge] { return slices.Values([]edgelink.Edge(nil)) }

// collectEdges is collect for the linked edges with a name, or for all if that is empty.
func collectEdges[Q, A any](ctx context.Context, edges Edges, call group.Call[Q, A], name string, question Q) (replies []group.Reply[A], silent []string) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var asked []*group.Reply[A]
	var asking sync.WaitGroup
	for edge := range edges(ctx) {
		if edge.State == group.Alive && (name == "" || name == edge.Name) {
			reply := &group.Reply[A]{Peer: edge.Name}
			asked = append(asked, reply)
			asking.Go(func() { reply.Answer, reply.Err = call.AskVia(ctx, edge.Send, question) })
		}
	}
	asking.Wait()

	slices.SortFunc(asked, func(a, b *group.Reply[A]) int { return cmp.Compare(a.Peer, b.Peer) })
	for _, reply := range asked {
		if reply.Err == nil {
			replies = append(replies, *reply)
		} else if !errors.Is(reply.Err, group.ErrNotMine) {
			silent = append(silent, reply.Peer)
		}
	}

	return replies, silent
}

// collectWithEdges asks peers and edges at once, and puts the edges last. confine removes from an edge's answer what
// only a peer may say.
func collectWithEdges[Q, A any](
	ctx context.Context, g *Group, call group.Call[Q, A], to group.Peers, question Q, confine func(answer *A, edge string),
) (replies []group.Reply[A], gaps group.Gaps) {
	var asking sync.WaitGroup
	asking.Go(func() { replies, gaps = collect(ctx, call, to, question) })
	ofEdges, silent := collectEdges(ctx, g.edges, call, "", question)
	asking.Wait()

	for _, reply := range ofEdges {
		confine(&reply.Answer, reply.Peer)
		replies = append(replies, reply)
	}
	gaps.Silent = append(gaps.Silent, silent...)
	slices.Sort(gaps.Silent)

	return replies, gaps
}

func firstOf[T any](list []T, n int) []T { return list[:min(len(list), n)] }
