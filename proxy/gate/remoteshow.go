package gate

import (
	"cmp"
	"context"
	"net/netip"
	"sync"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/show"
)

// An edge without a token has no link on which it could hear of a show. So it asks upstream for each new viewer of a
// guarded stream, before each pull, and while it has viewers. Upstream ends its pulls when a show begins.

// remoteShow returns zero, except at such an edge for a stream that its rules guard.
func (g *Gate) remoteShow(ctx context.Context, stream lb.Stream) (show.Answer, error) {
	if g.remote == nil || g.rules.Audience(stream) == access.Everyone {
		return show.Answer{}, nil
	}

	return g.remote.Latest(ctx, stream, g.rules.SignPull(stream, ""))
}

// unknownUpstream is the [show.Source] of such an edge. It also checks the viewers that upstream has not named the show for.
func (g *Gate) unknownUpstream(ctx context.Context, streams []lb.Stream) (unknown []lb.Stream, isUrgent bool) {
	var asking sync.WaitGroup
	var adding sync.Mutex

	for _, stream := range streams {
		asking.Go(func() {
			latest, err := g.remoteShow(ctx, stream)
			if err == nil && !latest.IsInDoubt {
				g.renewViewersOf(ctx, nextShow{Stream: stream, Show: latest.ID, Within: renewalTime})
				return
			}

			adding.Lock()
			defer adding.Unlock()

			unknown = append(unknown, stream)
			isUrgent = isUrgent || latest.IsInDoubt
		})
	}
	asking.Wait()

	return unknown, isUrgent
}

// NameShow answers a request for [show.Path]. Only a client that the rules admit as an edge learns the show.
func (g *Gate) NameShow(ctx context.Context, client netip.AddrPort, query string) (show.Answer, error) {
	stream, err := lb.ParseStream(identify.Parameter(query, "stream"))
	if err != nil {
		return show.Answer{}, proxy.ErrStreamName
	}

	grant, _ := g.rules.Explain(proxy.Request{Stream: stream, Client: client, Query: query}) //nolint:contextcheck // it waits a second at most
	if grant.By != proxy.ByEdge {
		return show.Answer{}, proxy.ErrForbidden
	}

	isInDoubt := g.IsInDoubt(stream)
	latest, err := g.remoteShow(ctx, stream)

	return show.Answer{Show: cmp.Or(latest.Show, g.showOf(stream)), IsInDoubt: isInDoubt}, err
}
