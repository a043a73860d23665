package routing

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/health"
	"srsx/proxy/session/recovery"
	"srsx/proxy/session/sessions"
)

var errContested = errors.New("the stream may have another publisher")

// leaseChange is a request to the balancer that changes a session's lease or its placement.
type leaseChange func(context.Context) error

// changeLease makes one change at a time, because a session may have several connections.
func (s *session) changeLease(ctx context.Context, change leaseChange) error {
	s.leaseMu.Lock()
	defer s.leaseMu.Unlock()

	if ended := s.EndCause(); ended != nil { // End may have released the lease
		return ended
	}

	return change(ctx)
}

func (s *session) reacquire(ctx context.Context) error { return s.acquireAvoiding(ctx) }

func (s *session) acquireAvoiding(ctx context.Context, failed ...lb.OriginID) error {
	lease, err := s.connector.acquire(ctx, s.Request, failed...)
	if err != nil {
		return err
	}

	s.swapLease(lease)
	s.arriveAt(ctx, lease.Origin)

	if !s.Request.Movable { // the others follow the newer placement
		s.endIf((*recovery.Snapshot).ObeyEarlierMove)
	}

	return s.takeOwnSeat(ctx)
}

// swapLease releases the old lease last, so that the stream stays held.
func (s *session) swapLease(lease lb.Lease) {
	old, held := s.Lease()
	s.SetLease(lease, true)
	s.countFallback()

	if old.Origin.IsSameServer(&lease.Origin) && s.isFallback(old.Origin.ID) { // it may be connected to the new id already
		s.countSeat(lease.Origin.ID)
	}

	if held {
		s.connector.Balancer().Release(old)
	}
}

// abandon carries out [recovery.Abandon].
func (s *session) abandon(ctx context.Context) error {
	lease, _ := s.Lease()
	if !lease.Created { // another connection has tried it
		return nil
	}

	abandoned := lease
	abandoned.Created = false
	s.SetLease(abandoned, false)

	err := s.connector.Balancer().Abandon(ctx, lease)
	if err != nil {
		return fmt.Errorf("abandon placement: %w", err)
	}

	return s.acquireAvoiding(ctx, lease.Origin.ID)
}

// displace takes a publisher's stream away from an origin that fails this peer; the caller then needs a new lease.
// A stream that may have another publisher stays, so two peers cannot pull it back and forth.
func (s *session) displace(ctx context.Context) error {
	lease, held := s.Lease()
	if !held || ctx.Err() != nil || !s.isOnlyPublisher(ctx) {
		return errContested
	}

	s.setMovedFrom(lease.Placement.Generation) // before the event of the move, which would end the session

	_, avoid := s.connector.health.Avoid(s.Request.Stream, s.Request.Protocol)
	err := s.connector.Balancer().Displace(ctx, lease, lb.Want{Stream: s.Request.Stream, Protocol: s.Request.Protocol, Publish: true, Avoid: avoid})
	if err != nil {
		s.setMovedFrom(0)
		return err
	}

	log := s.connector.config.Log.With("stream", s.Request.Stream, "origin_name", lease.Origin.Name(), "origin", lease.Origin.ID)
	if s.troubleAt(lease.Origin) == health.RefusedStream {
		log.InfoContext(ctx, "stream moved: the origin has refused its encoder's last attempt")
	} else {
		log.WarnContext(ctx, "stream moved: its encoder's peer cannot use the origin")
	}

	return nil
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

	return !elsewhere.Any() && !elsewhere.Incomplete && !s.mayHaveUnseenRival(ctx)
}

// mayHaveUnseenRival reports whether a missing peer may still feed the origin of a new publisher. Only the origin can
// tell a dead peer from one that is cut off. A publisher that has sent media is that origin's only one.
func (s *session) mayHaveUnseenRival(ctx context.Context) bool {
	config := &s.connector.config
	if s.Bytes() > 0 || !config.Group.MissesHolder(s.Request.Stream) {
		return false
	}

	ctx, stop := s.untilOriginIsDown(ctx)
	defer stop()

	return config.IsUnfed == nil || !config.IsUnfed(ctx, s.Origin(), s.Request.Stream)
}

func (s *session) setMovedFrom(generation uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.memory.MovedFrom = generation
}

// confirmUnpublished carries out [recovery.AskLeader].
func (s *session) confirmUnpublished(ctx context.Context) error {
	current, err := s.connector.Balancer().Explain(ctx, lb.Want{Stream: s.Request.Stream, Protocol: s.Request.Protocol})
	if err == nil && (current.Placed == nil || current.Placed.Publishing) {
		return errContested
	}

	return err
}

// reclaim carries out [recovery.Reclaim].
func (s *session) reclaim(ctx context.Context) error {
	var isDue bool
	s.look(func(now *recovery.Snapshot) { isDue = now.MayReclaim() })
	if !isDue { // the lease has changed during the wait for its lock
		return nil
	}

	balancer := s.connector.Balancer()
	origin := s.Origin()
	err := balancer.Move(ctx, s.Request.Stream, origin.ID)
	if err != nil {
		return err
	}

	lease, err := s.connector.acquire(ctx, s.Request)
	if err != nil {
		return err
	}

	if lease.Origin.ID != origin.ID {
		balancer.Release(lease)
		return proxy.ErrMoved
	}

	s.swapLease(lease)
	s.connector.config.Log.InfoContext(ctx, "failover called off: the encoder still feeds its origin",
		"stream", s.Request.Stream, "origin_name", origin.Name(), "origin", origin.ID)

	return nil
}
