package routing

import (
	"context"
	"errors"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/recovery"
	"srsx/proxy/session/sessions"
)

// Running is an open session as the hot restart protocol encodes it. Do not rename its fields.
type Running struct {
	sessions.Info
	Placement   lb.Placement         // zero if the session holds none
	Movable     bool                 `json:",omitempty"` // see proxy.Request
	Protocol    lb.Protocol          `json:",omitempty"`
	Credentials sessions.Credentials `json:",omitempty"`

	// To check a viewer again for the next show.
	Show, Host, Query, Bearer, Page, Authorization string `json:",omitempty"`
	LacksApp                                       bool   `json:",omitempty"`
}

func (s *Running) grant() proxy.Grant {
	grant := s.Grant
	grant.Stream = s.Stream
	return grant
}

// Running returns the open sessions, including mirrors.
func (r *Router) Running() []Running {
	all := r.All()
	running := make([]Running, len(all))
	for i, e := range all {
		running[i] = Running{
			Info: e.Info(), Movable: e.Request.Movable, Protocol: e.Request.Protocol, Credentials: e.Credentials,
			Show: e.Permit().Show(), Host: e.Request.Host, Query: e.Request.Query, Bearer: e.Request.Bearer, Page: e.Request.Page,
			Authorization: e.Request.Authorization, LacksApp: e.Request.LacksApp,
		}
		if lease, held := e.Lease(); held {
			running[i].Placement = lease.Placement
		}
	}
	return running
}

// Mirror stands for a session that the old process still serves after a hot restart. It is listed,
// counted and canceled under the same id, and holds the placement. The old process does the rest.
type Mirror struct {
	route
	ctx     context.Context //nolint:containedctx // returned by Context
	router  *Router
	forward func(lb.Event)

	releaseSlot func() // only if it takes one
}

// Mirror adds a mirror, which the caller must close, or returns [proxy.ErrShutdown]. The mirror
// of a movable session passes its events to forward, which must not block.
func (r *Router) Mirror(s Running, forward func(lb.Event)) (*Mirror, error) {
	held := !s.Placement.Stream.IsZero()
	req := proxy.Request{Stream: s.Stream, Kind: s.Kind, Publish: s.Publish, Client: s.Client, Shared: !held, Movable: s.Movable}
	req.Protocol = s.Protocol
	req.Host = s.Host
	req.Query = s.Query
	req.Bearer = s.Bearer
	req.Page = s.Page
	req.Authorization = s.Authorization
	req.LacksApp = s.LacksApp
	req.FromPeer = s.FromPeer
	req.WhyRelayed = s.WhyRelayed

	ctx, cancel := context.WithCancelCause(context.Background())
	m := &Mirror{
		route: route{
			Entry:     sessions.Entry{ID: s.ID, Request: req, Credentials: s.Credentials, Started: s.Started, Cancel: cancel},
			connector: &r.connector,
		},
		ctx: ctx, router: r, forward: forward,
	}
	m.Owner = m
	r.Gate.Inherit(&m.Entry, s.grant(), s.Show)
	m.Count(s.BytesIn, s.BytesOut)
	m.Update(s)
	if m.takesSlot() {
		m.releaseSlot = r.Gate.InheritSlot(s.Client.Addr())
	}
	err := r.Add(&m.Entry)
	if err != nil {
		m.Close()
		return nil, err
	}
	return m, nil
}

// Notify implements sessions.Owner.
func (m *Mirror) Notify(event lb.Event) {
	if m.Request.Movable {
		m.forward(event)
		return
	}

	m.endIf(func(s *recovery.Snapshot) error { return s.Obey(event) })
	m.Reconcile()
}

// Reconcile implements sessions.Owner.
func (m *Mirror) Reconcile() {
	if m.Request.Movable {
		m.forward(lb.Event{}) // the hot restart protocol has no other message for it
		return
	}

	m.endIf((*recovery.Snapshot).Ending)
}

// Update gives the mirror the session's current placement and origin.
func (m *Mirror) Update(s Running) {
	balancer := m.router.Balancer()
	origin, _ := balancer.Origin(s.Origin)
	origin.ID = s.Origin
	lease := lb.Lease{Placement: s.Placement, Origin: origin.Origin, Publish: s.Publish, Movable: s.Movable}
	if now, _, placed := balancer.Lookup(s.Stream); placed && now.Generation == s.Placement.Generation {
		lease.Placement = now // it may have another primary
	}
	held := !s.Placement.Stream.IsZero()
	if held {
		balancer.Inherit(lease)
	}
	m.release()
	m.SetLease(lease, held)
	m.countSeat(s.Origin)
}

// takesSlot is false for HLS, because the viewer's next request opens a session in this process.
func (m *Mirror) takesSlot() bool { return !m.Request.Kind.IsPolled() }

// Context is canceled, with the reason as its cause, when the old process must end the session.
func (m *Mirror) Context() context.Context { return m.ctx }

// EndCause implements sessions.Owner.
func (m *Mirror) EndCause() error { return context.Cause(m.ctx) }

// Close removes the mirror. Call it once.
func (m *Mirror) Close() {
	lease, held := m.Lease()
	if held && m.Request.Publish && errors.Is(context.Cause(m.ctx), proxy.ErrShutdown) {
		m.router.startGrace(lease, m.Credentials) // this process may exit before the old one reports the loss
	}
	if cause := context.Cause(m.ctx); cause != nil {
		m.router.NoteEnd(&m.Entry, cause)
	}

	m.Cancel(context.Canceled)
	m.release()
	m.router.Remove(&m.Entry)
	if m.takesSlot() {
		m.releaseSlot()
	}
}
