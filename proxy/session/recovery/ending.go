package recovery

import (
	"errors"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// Ending returns why a session that cannot change origins must end now, or nil.
func (s *Snapshot) Ending() error {
	isMovingItself := s.Request.Publish && s.wasMoved()
	if s.Request.Movable || isMovingItself || s.Targets().Role(s.Own.ID) == proxy.Live {
		return nil
	}

	if s.hasSamePlacement() && !s.Own.IsFailing {
		return proxy.ErrMoved
	}

	// Before media, a failed dial finds another origin, but not for an offer of WebRTC that was sent.
	isOfferSent := s.Request.Protocol == lb.RTC && s.since(s.Started) > time.Second
	if s.Bytes > 0 || isOfferSent {
		return proxy.ErrOriginLost
	}

	return nil
}

func (s *Snapshot) hasSamePlacement() bool {
	return s.Placed && s.Placement.Generation == s.Lease.Placement.Generation
}

// Obey returns why an operator's command ends the session, or nil. The placement does not show such a command,
// so the balancer keeps a list of them for a peer that has missed the event.
func (s *Snapshot) Obey(command lb.Event) error {
	reason := s.endReason(command)

	if errors.Is(reason, proxy.ErrMoved) {
		return s.obeyMove()
	}

	hasNewID := s.Request.Movable && s.Own.IsReplaced && errors.Is(reason, proxy.ErrRemoved)
	if hasNewID || s.goesOnAtACopy() {
		return nil
	}

	return reason
}

// ObeyEarlierMove is [Snapshot.Obey] for a move that came while the session was getting its lease.
func (s *Snapshot) ObeyEarlierMove() error {
	if !s.Held || !s.isOvertaken() {
		return nil
	}

	return s.obeyMove()
}

// obeyMove handles a move without an overlap. Only players can follow that, and the publisher that asked for it.
func (s *Snapshot) obeyMove() error {
	if s.Request.Movable && !s.Request.Publish {
		s.Memory.MovedFrom = s.Lease.Placement.Generation
	}

	if s.wasMoved() || s.goesOnAtACopy() {
		return nil
	}

	return proxy.ErrMoved
}

func (s *Snapshot) goesOnAtACopy() bool {
	return s.Request.Movable && s.hasSamePlacement() && s.Placement.StateOn(s.Own.ID) == lb.Absent
}

// endReason returns why an event ends the lease, or nil if it does not.
func (s *Snapshot) endReason(event lb.Event) error {
	switch {
	case s.Lease.Placement.Generation > event.Generation: // placed after the event
		return nil
	case event.Kind == lb.StreamForgotten:
		return proxy.ErrForgotten
	case event.Kind == lb.StreamMoved && event.From == s.Own.ID:
		return proxy.ErrMoved
	case event.Kind == lb.OriginDrained && event.Origin == s.Own.ID:
		return proxy.ErrDrained
	case event.Kind == lb.OriginRemoved && event.Origin == s.Own.ID:
		return proxy.ErrRemoved
	default:
		return nil
	}
}

// DeservesGrace reports whether a publisher that ends with err did not mean to end its stream. An encoder
// may notice before this peer does that its origin has failed, and hang up.
func (s *Snapshot) DeservesGrace(err error) bool {
	if errors.Is(err, proxy.ErrPublisherLost) || errors.Is(err, proxy.ErrShutdown) {
		return true
	}

	if errors.Is(err, proxy.ErrKicked) {
		return false
	}

	return s.Bytes > 0 && (errors.Is(err, proxy.ErrOriginLost) || s.hasFailed(&s.Own))
}
