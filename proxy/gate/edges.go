package gate

import (
	"context"
	"fmt"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/show"
)

// Upstream admits the clients of an edge with a token. See package edgelink.
type Upstream interface {
	// Admit returns upstream's decision. Left needs its Hooked when the session ends, and must not block.
	Admit(ctx context.Context, id uint64, r proxy.Request) (proxy.Admitted, error)
	Left(id uint64, r proxy.Request, hooked []lb.Stream, used proxy.Usage)
	// Explain is Admit without a session and without hooks.
	Explain(r proxy.Request) (proxy.Grant, error)
	// IsInDoubt reports what upstream has last said about one of [Gate.GuardedStreams].
	IsInDoubt(stream lb.Stream) bool
}

// decideWithUpstream admits a client only if both upstream, if any, and this peer do.
func (g *Gate) decideWithUpstream(ctx context.Context, id uint64, req proxy.Request) (verdict, error) {
	if g.upstream == nil || req.Permit.IsComplete() {
		return g.decide(ctx, id, req)
	}

	admitted, err := g.upstream.Admit(ctx, id, req)
	if err != nil {
		return verdict{}, err
	}

	grant := admitted.Grant

	p, err := g.decide(ctx, id, req)
	if err != nil {
		g.upstream.Left(id, g.forHooks(req, grant), admitted.Hooked, proxy.Usage{})
		return verdict{}, err
	}

	p.hookedUpstream = admitted.Hooked
	p.show = show.Parse(admitted.Show)
	if grant.IsAuthenticated() || !p.grant.IsAuthenticated() {
		p.grant = grant
	}

	return p, nil
}

// AdmitAtEdge applies the rules and hooks to a viewer of an edge. It keeps nothing: the edge passes Hooked to
// [Gate.LeaveAtEdge] of any peer. The error names no hook, because the edge gets it.
func (g *Gate) AdmitAtEdge(ctx context.Context, id uint64, req proxy.Request) (proxy.Admitted, error) {
	ctx, cancel := context.WithTimeout(ctx, g.config.PlaceTimeout)
	defer cancel()

	p, err := g.decide(ctx, id, g.describeClient(identify.Resolve(req, g.host.Balancer())))

	hasReachedHooks := p.grant.By != ""
	if err != nil && hasReachedHooks {
		err = withRemedy(&req, fmt.Errorf("%w: the hooks have not agreed", proxy.RefusalOf(err)))
	}
	if err != nil {
		return proxy.Admitted{}, err
	}

	return proxy.Admitted{Grant: p.grant, Show: p.show.String(), Hooked: p.hooked}, nil
}

// LeaveAtEdge tells the hooks that a viewer of an edge has left.
func (g *Gate) LeaveAtEdge(id uint64, req proxy.Request, hooked []lb.Stream, used proxy.Usage) {
	req = g.forHooks(g.describeClient(req), proxy.Grant{KeyID: req.KeyID})
	g.notifyHooks(id, req, hooked, used)
}
