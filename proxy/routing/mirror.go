package routing

import (
	"context"

	"srsx/lb"
	"srsx/proxy"
)

// Running is an open session as another process of this peer has to know it.
type Running struct {
	SessionInfo

	Placement lb.Placement // that it holds; the zero value: none
}

// Running returns the open sessions, mirrored ones among them.
func (r *Router) Running() []Running {
	sessions := r.sessions.all()
	running := make([]Running, len(sessions))
	for i, s := range sessions {
		running[i].SessionInfo = s.info()
		s.mu.Lock()
		if s.held {
			running[i].Placement = s.lease.Placement
		}
		s.mu.Unlock()
	}
	return running
}

// End ends one session for a reason, and reports whether there was one.
func (r *Router) End(id uint64, reason error) bool { return r.sessions.end(id, reason) }

// Mirror is a session that another process of this peer carries: the one before this,
// whose clients stay until they are done. Here it is seen, counted and ended as any
// other, under the same id, and holds its stream. Admission and logs are the other process's affair.
type Mirror struct{ session *session }

// Mirror registers a session of another process. Gone has to follow. The error is
// [proxy.ErrShutdown].
func (r *Router) Mirror(running Running) (*Mirror, error) {
	lease := lb.Lease{Placement: running.Placement, Origin: lb.Origin{ID: running.Origin}, Publish: running.Publish}
	holds := !running.Placement.Stream.IsZero()
	s := newSession(context.Background(), r, running.ID, proxy.Request{
		Stream: running.Stream, Kind: running.Kind, Publish: running.Publish, Client: running.Client, Shared: !holds,
	}, lease)
	s.started, s.mirrored = running.Started, true
	s.Count(running.BytesIn, running.BytesOut)
	if holds {
		r.Balancer().Inherit(lease)
	}
	if err := r.sessions.add(s); err != nil {
		s.cancel(err)
		s.release()
		return nil, err
	}
	if !s.comesAnew() {
		r.limiter.Join(running.Client.Addr())
	}
	return &Mirror{s}, nil
}

// comesAnew reports whether the client of a mirrored session is at this process already, and
// counted there: a viewer of HLS makes one request after the other.
func (s *session) comesAnew() bool { return s.request.Kind == "hls" }

// Context ends when the other process has to end the session; its cause says why.
func (m *Mirror) Context() context.Context { return m.session.ctx }

// Count adds what the other process has carried since.
func (m *Mirror) Count(in, out int64) { m.session.Count(in, out) }

// Close tells that the session has ended there.
func (m *Mirror) Close() {
	m.session.cancel(context.Canceled)
	m.session.release()
	m.session.router.sessions.remove(m.session)
	if !m.session.comesAnew() {
		m.session.router.limiter.Leave(m.session.request.Client.Addr())
	}
}
