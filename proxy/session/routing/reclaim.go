package routing

import (
	"context"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
)

// A publisher is stranded when its stream is placed on an origin that no publisher feeds. That happens
// when viewers fail over from an origin that the publisher never lost. The publisher then reclaims the
// placement, which interrupts no media. If it cannot do so in time, it follows the placement instead.

// stranding is the placement that has stranded a publisher, and when the publisher first saw it.
type stranding struct {
	generation uint64
	since      time.Time
}

// strands reports whether a placement sends viewers away from the publisher of a lease.
func strands(p *lb.Placement, l *lb.Lease) bool {
	return p.Generation > l.Placement.Generation && !covers(p, l) && !p.Publishing
}

// reclaimDeadline returns when a stranded publisher must follow a placement.
func (r *route) reclaimDeadline(p *lb.Placement) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.stranded.generation != p.Generation {
		r.stranded = stranding{p.Generation, time.Now()}
	}

	return r.stranded.since.Add(reclaimTime)
}

// notifyMisplaced notifies each session whose origin is not a live one of its placement. Events only
// make a session react sooner, so it does not matter which of them it has missed.
func (r *Router) notifyMisplaced() {
	for _, e := range r.All() {
		if e.Request.Shared {
			continue
		}

		p, _, placed := r.Balancer().Lookup(e.Request.Stream)
		if placed && p.StateOn(e.Origin().ID) != lb.Live {
			e.Owner.Notify(lb.Event{})
		}
	}
}

// mayReclaim reports whether the session is a stranded publisher that still has time, and whose origin works.
func (s *session) mayReclaim() (deadline time.Time, ok bool) {
	if !s.Request.Publish || s.Bytes() == 0 || s.ctx.Err() != nil {
		return time.Time{}, false
	}

	lease, held := s.Lease()
	p, _, _ := s.connector.Balancer().Lookup(s.Request.Stream)
	if !held || !strands(&p, &lease) || s.hasDisplaced(&lease) {
		return time.Time{}, false
	}

	return s.reclaimDeadline(&p), !s.isSuperseded(&p, &lease)
}

// reclaimIfStranded tries in the background, until the deadline. The origin may not be declared up yet.
func (s *session) reclaimIfStranded() {
	deadline, ok := s.mayReclaim()
	if !ok || s.reclaiming.Swap(true) {
		return
	}

	go func() {
		ctx, cancel := context.WithDeadline(s.ctx, deadline)
		defer cancel()

		for ctx.Err() == nil && !s.reclaim(ctx) {
			jobs.Sleep(ctx, recheckInterval)
		}

		s.reclaiming.Store(false)
		s.Notify(lb.Event{})
	}()
}

// reclaim moves the placement to the publisher's origin. It returns false if another attempt may help.
func (s *session) reclaim(ctx context.Context) (done bool) {
	// This peer may be catching up with the log, so ask the leader whether another publisher has come.
	balancer := s.connector.Balancer()
	current, err := balancer.Explain(ctx, lb.Want{Stream: s.Request.Stream, Protocol: s.Request.Protocol})
	if err != nil || current.Placed == nil || current.Placed.Publishing {
		return false
	}

	s.leaseMu.Lock()
	defer s.leaseMu.Unlock()

	if _, ok := s.mayReclaim(); !ok {
		return true
	}

	old, _ := s.Lease()
	origin, _ := balancer.Origin(old.Origin.ID)
	if origin.State != lb.Up || balancer.Move(ctx, s.Request.Stream, origin.ID) != nil {
		return false
	}

	lease, err := s.connector.acquire(ctx, s.Request)
	if err != nil {
		return false
	}

	if lease.Origin.ID != origin.ID { // it has moved again
		balancer.Release(lease)
		return false
	}

	s.SetLease(lease, true)
	balancer.Release(old)
	s.connector.config.Log.InfoContext(ctx, "failover called off: the encoder still feeds its origin",
		"stream", s.connector.config.Access.RedactStream(s.Request.Stream), "origin_name", origin.Name(), "origin", origin.ID)

	return true
}
