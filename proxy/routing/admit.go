package routing

import (
	"context"
	"slices"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/identify"
)

// admit asks the limits and then the admission about a client, and completes the aliases of
// its request. left must follow unless it fails.
func (r *Router) admit(ctx context.Context, id uint64, req *proxy.Request) error {
	if err := r.limiter.Admit(ctx, req.Client.Addr()); err != nil {
		return err
	}
	if !r.isAsked(*req) {
		return nil
	}
	for _, alias := range identify.PossibleAliases(*req) {
		if !req.Publish && r.isPublished(alias) && !r.isPublished(req.Stream) {
			req.Aliases = append(slices.Clip(req.Aliases), alias)
		}
	}
	asked := req.Trace.Step("hooks")
	err := r.admitAll(ctx, id, readingsOf(*req))
	asked(err)
	if err != nil {
		r.limiter.Leave(req.Client.Addr())
	}
	return err
}

// admitAll admits each reading of a request, or none.
func (r *Router) admitAll(ctx context.Context, id uint64, readings []proxy.Request) error {
	for i, reading := range readings {
		if err := r.admission.Admit(ctx, id, reading); err != nil {
			for _, admitted := range readings[:i] {
				r.admission.Left(id, admitted)
			}
			return err
		}
	}
	return nil
}

// left gives back what an admitted client had besides its stream.
func (r *Router) left(id uint64, req proxy.Request) {
	if r.isAsked(req) {
		for _, reading := range readingsOf(req) {
			r.admission.Left(id, reading)
		}
	}
	r.limiter.Leave(req.Client.Addr())
}

// Authorize asks about a request that is served within another session. The admission hears
// of its end at once. Errors are [proxy.LimitError] and those of [proxy.Admission].
func (r *Router) Authorize(ctx context.Context, req proxy.Request) error {
	ctx, cancel := context.WithTimeout(ctx, r.placeTimeout)
	defer cancel()
	id := r.sessions.newID()
	if err := r.admit(ctx, id, &req); err != nil {
		r.metrics.refused(req, err)
		return &proxy.OpenError{ID: id, Stream: req.Stream, Err: err}
	}
	r.left(id, req)
	return nil
}

// readingsOf returns the request, and each other one that an origin may take it for.
func readingsOf(r proxy.Request) []proxy.Request {
	all := []proxy.Request{r}
	for _, r.Stream = range r.Aliases {
		all = append(all, r)
	}
	if r.MayPlay { // SRS's reading is the last
		r.Publish = false
		all = append(all, r)
	}
	return all
}

// isAsked reports whether the admission is concerned with a client.
func (r *Router) isAsked(req proxy.Request) bool { return r.admission != nil && !req.Admitted }

func (r *Router) isNew(s lb.Stream) bool {
	_, _, placed := r.Balancer().Lookup(s)
	return !placed
}

func (r *Router) isPublished(s lb.Stream) bool {
	placement, _, placed := r.Balancer().Lookup(s)
	return placed && placement.Publishing
}
