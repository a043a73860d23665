package routing

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/recovery"
)

// Notify implements sessions.Owner.
func (s *session) Notify(event lb.Event) { s.reconcile(&event) }

// Reconcile implements sessions.Owner.
func (s *session) Reconcile() { s.reconcile(nil) }

func (s *session) reconcile(command *lb.Event) {
	if s.Request.Shared || s.ctx.Err() != nil {
		return
	}

	reason := s.router.Gate.CheckEncoder(&s.Entry) // first, or the encoder of a past show could reclaim the stream
	var targets proxy.Targets
	var mayReclaim bool
	s.look(func(now *recovery.Snapshot) {
		if command != nil {
			reason = cmp.Or(reason, now.Obey(*command))
		}

		reason = cmp.Or(reason, now.Ending())
		targets = now.Targets()
		mayReclaim = now.MayReclaim()
	})

	if reason != nil {
		s.Cancel(reason)
		return
	}

	if mayReclaim {
		s.startReclaim()
	}

	if s.Request.Movable {
		s.announce(targets)
	}
}

func (s *session) startReclaim() {
	isRunning := s.reclaiming.Swap(true)
	if isRunning {
		return
	}

	go func() {
		s.runState(s.ctx, recovery.Stranded)
		s.reclaiming.Store(false)
		s.Reconcile()
	}()
}

// announce tells the session's follower of targets that give it work, and once more when they no longer do.
func (s *session) announce(targets proxy.Targets) {
	if len(targets) > 0 {
		s.leaveSeats(targets)
	}

	unsettled := len(targets) != 1 || targets.Role(s.Origin().ID) != proxy.Live

	s.mu.Lock()
	changed := s.changed
	hasWork := unsettled || s.unsettled
	s.unsettled = unsettled
	s.mu.Unlock()

	if hasWork && changed != nil {
		changed()
	}
}

func (s *session) Watch(changed func()) {
	s.mu.Lock()
	s.changed = changed
	s.mu.Unlock()

	s.Reconcile()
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
		s.noteUnreached(origin, err) //nolint:contextcheck // sessions share a sweep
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
	_, avoided := s.connector.health.Avoid(s.Request.Stream, s.Request.Protocol)
	if errors.Is(err, lb.ErrPassphrase) {
		cause = lb.ErrPassphrase
	} else if errors.Is(err, proxy.ErrRefused) && !slices.Contains(avoided, origin.ID) { // otherwise the next try may go elsewhere
		cause = lb.ErrRefused
	}
	s.warnNotTaken(origin, cause)
	s.connector.Balancer().FeedEnded(lease, origin.ID, cause)
}

// completeMove is for a session that ends. If an encoder has come and gone during one move, its sessions may all be too
// short for a move. So the next origin takes over without a key frame, and the encoder's next session starts there.
func (s *session) completeMove(lease lb.Lease, end error) {
	hasLeft := proxy.IsNormalEnd(end) || errors.Is(end, proxy.ErrPublisherLost)
	if !s.Request.Publish || !hasLeft || s.Bytes() == 0 {
		return
	}

	for _, c := range lease.Placement.Copies { // as the session found them
		if c.State == lb.Joining && c.Replaces != "" {
			s.connector.Balancer().FeedStarted(lease, c.Origin)
		}
	}
}

func (s *session) Left(origin lb.Origin) {
	if lease, held := s.Lease(); held && s.Request.Publish {
		if s.switchToCopy(origin.ID) {
			s.record(planned, origin)
		}
		s.connector.Balancer().FeedEnded(lease, origin.ID, nil)
	}
}

// switchToCopy makes another live origin the session's, if there is one.
func (s *session) switchToCopy(from lb.OriginID) (found bool) {
	var next lb.Origin
	s.look(func(now *recovery.Snapshot) { next, found = now.OtherCopy(from) })

	if found {
		s.SetOrigin(next)
	}

	return found
}
