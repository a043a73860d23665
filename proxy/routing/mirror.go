package routing

import (
	"context"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/sessions"
)

// Running is an open session as the hot restart protocol encodes it. Do not rename its fields.
type Running struct {
	sessions.Info
	Placement lb.Placement // zero if the session holds none
}

// Running returns the open sessions, including mirrors.
func (r *Router) Running() []Running {
	all := r.All()
	running := make([]Running, len(all))
	for i, e := range all {
		running[i].Info = e.Info()
		if lease, held := e.Lease(); held {
			running[i].Placement = lease.Placement
		}
	}
	return running
}

// Mirror stands for a session that the old process still serves after a hot restart. It is listed,
// counted and canceled under the same id, and holds the placement. The old process does the rest.
type Mirror struct {
	sessions.Entry
	ctx    context.Context //nolint:containedctx // returned by Context
	router *Router
}

// Mirror adds a mirror, which the caller must close, or returns [proxy.ErrShutdown].
func (r *Router) Mirror(s Running) (*Mirror, error) {
	held := !s.Placement.Stream.IsZero()
	lease := lb.Lease{Placement: s.Placement, Origin: lb.Origin{ID: s.Origin}, Publish: s.Publish}
	req := proxy.Request{Stream: s.Stream, Kind: s.Kind, Publish: s.Publish, Client: s.Client, Shared: !held}
	ctx, cancel := context.WithCancelCause(context.Background())
	m := &Mirror{Entry: sessions.Entry{ID: s.ID, Request: req, Started: s.Started, Cancel: cancel}, ctx: ctx, router: r}
	m.Count(s.BytesIn, s.BytesOut)
	m.SetLease(lease, held)
	if held {
		r.Balancer().Inherit(lease)
	}
	if m.takesSlot() {
		r.gate.sessions.Inherit(s.Client.Addr())
	}
	if err := r.Add(&m.Entry); err != nil {
		m.Close()
		return nil, err
	}
	return m, nil
}

// takesSlot is false for HLS, because the viewer's next request opens a session in this process.
func (m *Mirror) takesSlot() bool { return m.Request.Kind != "hls" }

// Context is canceled, with the reason as its cause, when the old process must end the session.
func (m *Mirror) Context() context.Context { return m.ctx }

// Close removes the mirror. Call it once.
func (m *Mirror) Close() {
	m.Cancel(context.Canceled)
	m.router.release(&m.Entry)
	m.router.Remove(&m.Entry)
	if m.takesSlot() {
		m.router.gate.sessions.Release(m.Request.Client.Addr())
	}
}
