package routing

import (
	"context"
	"slices"

	"srsx/lb"
	"srsx/proxy/session/sessions"
)

// displace takes a publisher's stream away from an origin that fails this peer, but that the cluster
// considers up. It reports whether the stream has moved; the caller then needs a new lease. A stream
// that may have another publisher stays, so two peers cannot pull it back and forth.
func (s *session) displace(ctx context.Context) bool {
	lease, held := s.Lease()
	if !held || !s.Request.Publish || ctx.Err() != nil || !s.isOnlyPublisher(ctx) {
		return false
	}
	s.setMovedFrom(lease.Placement.Generation) // before the event of the move, which would end the session
	avoid := s.connector.withOutliers(s.connector.ejected.avoid(s.Request.Protocol))
	err := s.connector.Balancer().Displace(ctx, lease, lb.Want{
		Stream: s.Request.Stream, Protocol: s.Request.Protocol, Publish: true, Avoid: avoid,
	})
	if err != nil {
		s.setMovedFrom(0)
		return false
	}
	s.connector.config.Log.WarnContext(ctx, "stream moved: its encoder's peer cannot use the origin",
		"stream", s.connector.config.Access.RedactStream(s.Request.Stream), "origin_name", lease.Origin.Name(), "origin", lease.Origin.ID)
	return true
}

func (s *session) isOnlyPublisher(ctx context.Context) bool {
	comesFirst := func(other *sessions.Entry) bool {
		isRival := other.ID != s.ID && other.Request.Publish
		return isRival && (other.Bytes() > 0 || (s.Bytes() == 0 && !other.Started.After(s.Started)))
	}
	if slices.ContainsFunc(s.router.OfStream(s.Request.Stream), comesFirst) {
		return false
	}
	ask := s.connector.config.PublishedElsewhere
	if ask == nil {
		return true
	}
	elsewhere := ask(ctx, s.Request.Stream)
	return !elsewhere.Any() && !elsewhere.Incomplete
}

func (r *route) setMovedFrom(generation uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.movedFrom = generation
}

// hasDisplaced reports whether a publisher itself has moved the stream away from its lease.
func (r *route) hasDisplaced(lease *lb.Lease) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.Request.Publish && r.movedFrom != 0 && r.movedFrom == lease.Placement.Generation
}

// leaveOutlier spares an encoder that calls again the origin at which its earlier calls have failed.
func (s *session) leaveOutlier(ctx context.Context) {
	if !s.Request.Publish || s.Bytes() > 0 || !s.connector.isOutlier(s.Origin().ID, s.Request.Protocol) {
		return
	}
	s.leaseMu.Lock()
	defer s.leaseMu.Unlock()
	displaced := s.displace(ctx)
	if displaced {
		_ = s.reacquire(ctx) // otherwise the session tries the outlier
	}
}

// leaveSilent takes a running publisher's stream away from an origin that has not answered its request.
// The caller then needs a new lease.
func (s *session) leaveSilent(ctx context.Context, origin lb.Origin, cause error) {
	s.noteFailure(origin, cause)

	s.leaseMu.Lock()
	defer s.leaseMu.Unlock()

	if s.isOn(origin) {
		s.displace(ctx)
	}
}
