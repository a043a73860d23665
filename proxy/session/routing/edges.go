package routing

import (
	"context"
	"errors"
	"fmt"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/show"
)

// Upstream admits the clients of an edge with a token. See package edgelink.
type Upstream interface {
	// Admit returns upstream's permit, and what Left needs when the session ends. Left must not block.
	Admit(ctx context.Context, id uint64, r proxy.Request) (permit *proxy.Permit, hooked []lb.Stream, err error)
	Left(id uint64, r proxy.Request, hooked []lb.Stream, used proxy.Usage)
	// Explain is Admit without a session and without hooks.
	Explain(r proxy.Request) (proxy.Grant, error)
}

// decideWithUpstream admits a client only if both upstream, if any, and this peer do.
func (g *gate) decideWithUpstream(ctx context.Context, id uint64, req proxy.Request) (verdict, error) {
	if g.upstream == nil || req.Permit.IsComplete() {
		return g.decide(ctx, id, req)
	}

	permit, hooked, err := g.upstream.Admit(ctx, id, req)
	if err != nil {
		return verdict{}, err
	}

	grant := permit.Grant()

	p, err := g.decide(ctx, id, req)
	if err != nil {
		g.upstream.Left(id, g.forHooks(req, grant), hooked, proxy.Usage{})
		return verdict{}, err
	}

	p.hookedUpstream = hooked
	p.show = show.Parse(permit.Show())
	if grant.IsAuthenticated() || !p.grant.IsAuthenticated() {
		p.grant = grant
	}

	return p, nil
}

// AdmitAtEdge applies the rules and hooks to a viewer of an edge. It keeps nothing: the edge passes hooked to
// [Router.LeaveAtEdge] of any peer. The error names no hook, because the edge gets it.
func (r *Router) AdmitAtEdge(ctx context.Context, id uint64, req proxy.Request) (permit *proxy.Permit, hooked []lb.Stream, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.config.PlaceTimeout)
	defer cancel()

	p, err := r.gate.decide(ctx, id, r.config.describeClient(identify.Resolve(req, r.Balancer())))

	hasReachedHooks := p.grant.By != "" && !errors.Is(err, proxy.ErrUnknownShow)
	if err != nil && hasReachedHooks {
		err = withRemedy(&req, fmt.Errorf("%w: the hooks have not agreed", proxy.RefusalOf(err)))
	}
	if err != nil {
		return nil, nil, err
	}

	return p.permit(&req), p.hooked, nil
}

// LeaveAtEdge tells the hooks that a viewer of an edge has left.
func (r *Router) LeaveAtEdge(id uint64, req proxy.Request, hooked []lb.Stream, used proxy.Usage) {
	req = r.gate.forHooks(r.config.describeClient(req), proxy.Grant{KeyID: req.KeyID})
	r.gate.notifyHooks(id, req, hooked, used)
}
