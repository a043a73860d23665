package routing

import (
	"context"
	"slices"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/access"
	"srsx/proxy/panics"
	"srsx/proxy/ratelimit"
)

// gate admits clients by the limits, the access rules and the hooks.
type gate struct {
	sessions, placements *ratelimit.Limiter
	rules                *access.Guard
	admission            proxy.Admission // may be nil
	balancer             func() lb.Balancer
}

// admit checks a client. After success the caller must call leave.
func (g *gate) admit(ctx context.Context, id uint64, req proxy.Request) (err error) {
	if err = g.sessions.Acquire(ctx, req.Client.Addr()); err != nil {
		return err
	}
	defer panics.Unwind(func(error) { g.sessions.Release(req.Client.Addr()) })
	if err = g.rules.Check(req); err == nil && g.needsAdmission(req) { //nolint:contextcheck // it waits a second at most
		err = g.askHooks(ctx, id, req)
	}
	if err != nil {
		g.sessions.Release(req.Client.Addr())
	}
	return err
}

func (g *gate) askHooks(ctx context.Context, id uint64, req proxy.Request) (err error) {
	done := proxy.Step(ctx, "hooks")
	defer func() { done(err) }()
	variants := variantsOf(req)
	for i, variant := range variants {
		if err = g.admission.Admit(ctx, id, variant); err != nil {
			for _, admitted := range variants[:i] {
				admitted.NeverPublished = g.isPublished(admitted.Stream)
				g.admission.Left(id, admitted)
			}
			return err
		}
	}
	return nil
}

func (g *gate) leave(id uint64, req proxy.Request) {
	if g.needsAdmission(req) {
		for _, variant := range variantsOf(req) {
			g.admission.Left(id, variant)
		}
	}
	g.sessions.Release(req.Client.Addr())
}

// admitPlacement enforces the placement rates if the request may create a stream.
func (g *gate) admitPlacement(ctx context.Context, req proxy.Request) error {
	if g.isNew(req.Stream) || slices.ContainsFunc(req.Aliases, g.isNew) {
		return g.placements.Wait(ctx, req.Client.Addr())
	}
	return nil
}

// variantsOf returns the request and every other request that an origin may read it as.
func variantsOf(r proxy.Request) []proxy.Request {
	var all []proxy.Request
	for _, stream := range append([]lb.Stream{r.Stream}, r.Aliases...) {
		if !slices.Contains(r.Implied, stream) {
			r.Stream = stream
			all = append(all, r)
		}
	}
	if r.MayPlay { // of the last alias, which is the stream that SRS reads
		r.Publish = false
		all = append(all, r)
	}
	return all
}

func (g *gate) needsAdmission(req proxy.Request) bool { return g.admission != nil && !req.Admitted }

func (g *gate) isNew(s lb.Stream) bool {
	_, _, placed := g.balancer().Lookup(s)
	return !placed
}

func (g *gate) isPublished(s lb.Stream) bool {
	placement, _, placed := g.balancer().Lookup(s)
	return placed && placement.Publishing
}
