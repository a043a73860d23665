package proxy

import (
	"context"
	"slices"

	"srsx/lb"
)

// admit asks the limits and then the admission about a client, and completes the aliases of
// its request. left must follow unless it fails.
func (r *Router) admit(ctx context.Context, id uint64, req *Request) error {
	if err := r.limiter.admit(ctx, req.Client.Addr()); err != nil {
		return err
	}
	if !r.isAsked(*req) {
		return nil
	}
	for _, alias := range possibleAliases(*req) {
		if !req.Publish && r.isPublished(alias) && !r.isPublished(req.Stream) {
			req.Aliases = append(slices.Clip(req.Aliases), alias)
		}
	}
	asked := req.trail.step("hooks")
	err := r.admitAll(ctx, id, req.readings())
	asked(err)
	if err != nil {
		r.limiter.leave(req.Client.Addr())
	}
	return err
}

// admitAll admits each reading of a request, or none.
func (r *Router) admitAll(ctx context.Context, id uint64, readings []Request) error {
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
func (r *Router) left(id uint64, req Request) {
	if r.isAsked(req) {
		for _, reading := range req.readings() {
			r.admission.Left(id, reading)
		}
	}
	r.limiter.leave(req.Client.Addr())
}

// Authorize asks about a request that is served within another session. The admission hears
// of its end at once. Errors are [LimitError] and those of [Admission].
func (r *Router) Authorize(ctx context.Context, req Request) error {
	ctx, cancel := context.WithTimeout(ctx, r.placeTimeout)
	defer cancel()
	id := r.sessions.newID()
	if err := r.admit(ctx, id, &req); err != nil {
		r.metrics.refused(req, err)
		return &openError{id: id, stream: req.Stream, err: err}
	}
	r.left(id, req)
	return nil
}

// readings returns the request, and each other one that an origin may take it for.
func (r Request) readings() []Request {
	all := []Request{r}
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
func (r *Router) isAsked(req Request) bool { return r.admission != nil && !req.Admitted }

func (r *Router) isNew(s lb.Stream) bool {
	_, _, placed := r.Balancer().Lookup(s)
	return !placed
}

func (r *Router) isPublished(s lb.Stream) bool {
	placement, _, placed := r.Balancer().Lookup(s)
	return placed && placement.Publishing
}
