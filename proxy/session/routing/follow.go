package routing

import (
	"context"
	"errors"
	"net"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// Notify implements sessions.Owner.
func (s *session) Notify(event lb.Event) {
	s.endIfDisplaced(event)
	s.reclaimIfStranded()

	if !s.Request.Movable || s.ctx.Err() != nil {
		return
	}
	if !s.Request.Publish {
		s.observePublication()
	}
	targets := s.Targets()
	if len(targets) > 0 {
		s.leaveSeats(targets)
	}
	unsettled := len(targets) != 1 || targets.Role(s.Origin().ID) != proxy.Live
	s.mu.Lock()
	changed := s.changed
	hasWork := unsettled || s.unsettled
	s.unsettled = unsettled
	if event.Kind == lb.OriginUp {
		s.originUpAt = time.Now()
	}
	if event.Kind == lb.StreamUnpublish && s.outage != nil {
		s.outage.unpublished = true
	}
	s.mu.Unlock()
	if hasWork && changed != nil {
		changed()
	}
}

func (s *session) Watch(changed func()) {
	s.mu.Lock()
	s.changed = changed
	s.mu.Unlock()
	s.Notify(lb.Event{})
}

func (s *session) DialOrigin(ctx context.Context, origin lb.Origin) (net.Conn, error) {
	ctx, cancel := s.bounded(ctx)
	defer cancel()

	if s.Request.Publish {
		origin = s.connector.confirmed(ctx, origin)
	}

	s.dialled.Store(true)
	conn, err := s.dial(ctx, origin)
	if errors.Is(err, proxy.ErrUnreachable) && ctx.Err() == nil {
		s.connector.suspect(origin, s.Request.Protocol, err) //nolint:contextcheck // sessions share a sweep
	}
	return conn, err
}

func (s *session) Joined(origin lb.Origin, err error) {
	lease, held := s.Lease()
	if !held {
		return
	}

	if !s.Request.Publish {
		if err == nil && lease.Origin.ID != origin.ID {
			s.SetOrigin(origin)
			s.record(planned, lease.Origin)
		}
		if err == nil && s.Request.Protocol == lb.SRT { // it does not dial through the session
			s.countSeat(origin.ID)
		}
		return
	}
	if err == nil {
		s.connector.Balancer().FeedStarted(lease, origin.ID)
		return
	}

	cause := errors.New(proxy.ReasonText(err)) // operators see the text, which must not have the client's parameters
	if errors.Is(err, proxy.ErrRefused) {
		cause = lb.ErrRefused
	}
	s.connector.config.Log.Warn("origin did not take a moved or copied stream",
		"origin_name", origin.Name(), "origin", origin.ID, "stream", s.connector.config.Access.RedactStream(s.Request.Stream), "reason", cause)
	s.connector.Balancer().FeedEnded(lease, origin.ID, cause)
}

func (s *session) Left(origin lb.Origin) {
	if lease, held := s.Lease(); held && s.Request.Publish {
		if s.switchToCopy(origin.ID) {
			s.record(planned, origin)
		}
		s.connector.Balancer().FeedEnded(lease, origin.ID, nil)
	}
}

// switchToCopy makes another live origin the session's. The lease covers all copies, so this needs
// no consensus.
func (s *session) switchToCopy(from lb.OriginID) bool {
	lease, held := s.Lease()
	p, primary, placed := s.connector.Balancer().Lookup(s.Request.Stream)
	if !held || !placed || !covers(&p, &lease) {
		return false
	}
	next, found := s.pickLive(s.connector.originsOf(&p, primary), from)
	if found {
		s.SetOrigin(next)
	}
	return found
}
