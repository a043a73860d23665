package routing

import (
	"cmp"
	"context"
	"net/netip"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/show"
)

// An edge without a token has no link on which it could hear of a show. So it asks upstream for each new viewer of a
// guarded stream, and before each pull. Upstream ends its pulls when a show begins.

// remoteShow returns zero, except at such an edge for a stream that its rules guard.
func (g *gate) remoteShow(ctx context.Context, stream lb.Stream) (show.Show, error) {
	if g.remote == nil || g.rules.Audience(stream) == access.Everyone {
		return show.Show{}, nil
	}

	return g.remote.Latest(ctx, stream, g.rules.SignPull(stream, ""))
}

// awaitRemoteShow lets a new viewer wait while upstream is silent, because a permit without a show would open each one.
// HLS need not wait, since upstream names the show in each response. Other files belong to no show.
func (g *gate) awaitRemoteShow(ctx context.Context, req *proxy.Request) (show.Show, error) {
	ctx, cancel := context.WithTimeout(ctx, remotePatience)
	defer cancel()

	for {
		latest, err := g.remoteShow(ctx, req.Stream)
		if err == nil || req.Kind.IsPolled() || req.File != "" {
			return latest, nil
		}

		if !jobs.Sleep(ctx, turnPoll) {
			return latest, err
		}
	}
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

	latest, err := r.gate.remoteShow(ctx, stream)

	return cmp.Or(latest, r.gate.showOf(stream)), err
}
