package routing

import (
	"context"
	"fmt"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/identify"
)

// Upstream admits the clients of an edge with a token. See package edgelink.
type Upstream interface {
	// Admit returns a grant, and what Left needs when the session ends. Left must not block.
	Admit(ctx context.Context, id uint64, r proxy.Request) (grant proxy.Grant, hooked []lb.Stream, err error)
	Left(id uint64, r proxy.Request, hooked []lb.Stream, used proxy.Usage)
	// Explain is Admit without a session and without hooks.
	Explain(r proxy.Request) (proxy.Grant, error)
}

// decideWithUpstream admits a client only if both upstream, if any, and this peer do.
func (g *gate) decideWithUpstream(ctx context.Context, id uint64, req proxy.Request) (permit, error) {
	isNoNewClient := req.Resumes != nil || (req.Admitted && req.Kind != "hls")
	if g.upstream == nil || isNoNewClient {
		return g.decide(ctx, id, req)
	}

	grant, hooked, err := g.upstream.Admit(ctx, id, req)
	if err != nil {
		return permit{}, err
	}

	p, err := g.decide(ctx, id, req)
	if err != nil {
		g.upstream.Left(id, g.forHooks(req, grant), hooked, proxy.Usage{})
		return permit{}, err
	}

	p.hookedUpstream = hooked
	if grant.IsAuthenticated() || !p.grant.IsAuthenticated() {
		p.grant = grant
	}

	return p, nil
}

// AdmitAtEdge applies the rules and hooks to a viewer of an edge. It keeps nothing: the edge passes hooked to
// [Router.LeaveAtEdge] of any peer. The error names no hook, because the edge gets it.
func (r *Router) AdmitAtEdge(ctx context.Context, id uint64, req proxy.Request) (grant proxy.Grant, hooked []lb.Stream, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.config.PlaceTimeout)
	defer cancel()

	p, err := r.gate.decide(ctx, id, r.config.describeClient(identify.Resolve(req, r.Balancer())))

	hasPassedRules := p.grant.By != ""
	if err != nil && hasPassedRules {
		err = fmt.Errorf("%w: the hooks have not agreed", proxy.RefusalOf(err))
	}

	return p.grant, p.hooked, err
}

// LeaveAtEdge tells the hooks that a viewer of an edge has left.
func (r *Router) LeaveAtEdge(id uint64, req proxy.Request, hooked []lb.Stream, used proxy.Usage) {
	req = r.gate.forHooks(r.config.describeClient(req), proxy.Grant{KeyID: req.KeyID})
	r.gate.notifyHooks(id, req, hooked, used)
}
