package routing

import (
	"cmp"
	"context"
	"net/netip"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/access"
	"srsx/proxy/session/identify"
	"srsx/proxy/session/show"
)

// An edge without a token has no link on which it could hear of a show. So it asks upstream for each new viewer of a
// guarded stream, and before each pull. Upstream ends its pulls when a show begins.

// remoteShow returns zero, except at such an edge for a stream that its rules guard.
func (g *gate) remoteShow(ctx context.Context, stream lb.Stream) show.Show {
	if g.remote == nil || g.rules.Audience(stream) == access.Everyone {
		return show.Show{}
	}

	return g.remote.Latest(ctx, stream, g.rules.SignPull(stream, ""))
}

// NameShow answers a request for [show.Path]. Only a client that the rules admit as an edge learns the show.
func (r *Router) NameShow(ctx context.Context, client netip.AddrPort, query string) (show.Show, error) {
	stream, err := lb.ParseStream(identify.Parameter(query, "stream"))
	if err != nil {
		return show.Show{}, proxy.ErrStreamName
	}

	grant, _ := r.gate.rules.Explain(proxy.Request{Stream: stream, Client: client, Query: query}) //nolint:contextcheck // it waits a second at most
	if grant.By != proxy.ByEdge {
		return show.Show{}, proxy.ErrForbidden
	}

	return cmp.Or(r.gate.remoteShow(ctx, stream), r.gate.showOf(stream)), nil
}
