package agent

import (
	"context"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
)

// startEdge starts an edge for one source. It returns nil for role proxy.
func (a *agent) startEdge(ctx context.Context, protocol lb.Protocol, kind string, source edge.Source) *edge.Edge {
	if a.config.Role == "proxy" {
		return nil
	}
	e := edge.NewEdge(edge.Config{
		Opener: a.upstreamOpener(), Source: source, Protocol: protocol, Merge: a.config.EdgeMerge,
		Query: a.config.UpstreamQuery, Kind: kind, Monitor: &a.board,
		Fleet: a.kinds.Fleet,
	})
	a.tasks.Go(func() error { return e.Run(ctx) })
	return e
}

// upstreamOpener returns the opener for pulls. An edge in a cluster pulls through the other peers.
func (a *agent) upstreamOpener() proxy.Opener {
	if !a.pullsViaPeers() {
		return a.router
	}
	return edge.NewVia(a.router, a.upstreams.List)
}

func (a *agent) pullsViaPeers() bool { return a.backend.Raft != nil && a.config.Role == "edge" }
