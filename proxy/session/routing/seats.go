package routing

import (
	"context"
	"errors"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/recovery"
)

// A player has a seat at each origin that it is connected to, so that origins stay within their stated limits.
// A publisher's seat is its placement, once that is published.

// takeSeat returns [lb.ErrNoRoom] if a player may not connect to an origin.
func (s *session) takeSeat(ctx context.Context, o lb.Origin) error {
	if !s.Request.NeedsSeat() || s.hasSeat(o.ID) {
		return nil
	}

	if isConnected := s.Request.Origin != ""; isConnected {
		s.countSeat(o.ID)
		return nil
	}

	err := s.connector.Balancer().TakeSeat(ctx, o)
	if err == nil {
		s.keepSeat(o.ID)
	}

	return err
}

// takeOwnSeat is takeSeat for a new lease. If its origin is full, the player tries another copy.
func (s *session) takeOwnSeat(ctx context.Context) error {
	if s.Request.Indirect { // it takes one if it ever dials
		return nil
	}

	own := s.Origin()
	s.leaveSeats(proxy.Targets{{Origin: own, Role: proxy.Live}})

	err := s.takeSeat(ctx, own)
	if !errors.Is(err, lb.ErrNoRoom) || !recovery.Spreads(&s.Request) {
		return err
	}

	switched := s.switchToCopy(own.ID)
	if !switched {
		return err
	}

	return s.takeSeat(ctx, s.Origin())
}

// findRoomToPublish is for a new publisher. If players have placed its stream, or the placement is left from an
// earlier show, the leader has kept no room for it. It then borrows a seat, or takes the stream to another origin.
func (s *session) findRoomToPublish(ctx context.Context) error {
	lease, _ := s.Lease()
	if s.Request.Origin == "" && s.shouldLeave(lease.Origin) {
		notMoved := s.displace(ctx)
		if notMoved == nil {
			return s.reacquire(ctx)
		}
	}

	if lease.Placement.Publishing || s.Request.Origin != "" {
		return nil
	}

	balancer := s.connector.Balancer()
	err := balancer.TakeSeat(ctx, lease.Origin)
	if err == nil {
		time.AfterFunc(borrowTime, func() { balancer.AddSeats(lease.Origin.ID, -1) })
		return nil
	}

	notMoved := s.displace(ctx)
	if notMoved != nil {
		return err
	}

	return s.reacquire(ctx)
}

// BorrowSeat is for a player's second connection to an origin. The seat is free again when ctx ends.
func (s *session) BorrowSeat(ctx context.Context, o lb.Origin) error {
	balancer := s.connector.Balancer()

	err := balancer.TakeSeat(ctx, o)
	if err == nil {
		context.AfterFunc(ctx, func() { balancer.AddSeats(o.ID, -1) })
	}

	return err
}

// SetFallback counts a stalled connection while the session tries other origins. Its origin may be the first to
// return, and must not then be filled as if it were empty.
func (r *route) SetFallback(id lb.OriginID) {
	r.mu.Lock()
	if r.Request.Publish || r.fallback != r.Origin().ID {
		r.leaveSeatLocked(r.fallback)
	}
	r.fallback = id
	r.mu.Unlock()

	r.countFallback()
}

// countFallback gives the fallback a seat, unless a publisher's placement counts for it.
func (r *route) countFallback() {
	r.mu.Lock()
	defer r.mu.Unlock()

	lease, held := r.Lease()
	if r.Request.Publish && r.fallback == lease.Origin.ID {
		r.leaveSeatLocked(r.fallback)
		return
	}

	if held && r.fallback != "" && !r.Request.Indirect && !slices.Contains(r.seats, r.fallback) {
		r.connector.Balancer().AddSeats(r.fallback, 1)
		r.seats = append(r.seats, r.fallback)
	}
}

func (r *route) leaveSeatLocked(id lb.OriginID) {
	if i := slices.Index(r.seats, id); i >= 0 {
		r.connector.Balancer().AddSeats(id, -1)
		r.seats = slices.Delete(r.seats, i, i+1)
	}
}

func (r *route) isFallback(id lb.OriginID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	return r.fallback == id
}

func (r *route) hasSeat(id lb.OriginID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	return slices.Contains(r.seats, id)
}

// countSeat is for a player that is connected already, so it ignores the limits.
func (r *route) countSeat(id lb.OriginID) {
	if r.Request.NeedsSeat() && !r.Request.Indirect {
		r.connector.Balancer().AddSeats(id, 1)
		r.keepSeat(id)
	}
}

// keepSeat gives a new seat back if the session has one there, or has released its lease meanwhile.
func (r *route) keepSeat(id lb.OriginID) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if _, held := r.Lease(); !held || slices.Contains(r.seats, id) {
		r.connector.Balancer().AddSeats(id, -1)
		return
	}

	r.seats = append(r.seats, id)
}

// leaveSeats gives back the seats at all origins but some, and that of the fallback.
func (r *route) leaveSeats(except proxy.Targets) {
	r.mu.Lock()
	defer r.mu.Unlock()

	kept := r.seats[:0]
	for _, id := range r.seats {
		if except.Role(id) == proxy.Gone && id != r.fallback {
			r.connector.Balancer().AddSeats(id, -1)
		} else {
			kept = append(kept, id)
		}
	}

	r.seats = kept
}

// release gives back the lease, if the session holds it, and the seats. Calls for one session must not overlap.
func (r *route) release() {
	if lease, held := r.Lease(); held {
		r.SetLease(lease, false)
		r.connector.Balancer().Release(lease)
	}

	r.SetFallback("")
	r.leaveSeats(nil)
}
