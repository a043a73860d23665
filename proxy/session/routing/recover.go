package routing

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/origin/health"
	"srsx/proxy/session/sessions"
)

// verdictTime is how long a running publisher waits for the balancer's probes, which take two seconds.
func (c *Config) verdictTime() time.Duration { return min(c.PlaceTimeout/2, 2500*time.Millisecond) }

var errBroken = errors.New("its connections broke")

func (s *session) Recover(ctx context.Context, from lb.Origin, cause error) error {
	if ended := s.endCause(); ended != nil {
		return ended
	}
	ctx, cancel := s.bounded(ctx)
	defer cancel()
	began := time.Now()
	reason, goesOn := s.judge(ctx, &from, cause)
	if !goesOn {
		if s.lostPublisher(ctx) {
			return nil
		}
		if s.Request.Publish && s.Bytes() > 0 && s.Silence(time.Now()) >= sessions.MaxSilence {
			s.End(fmt.Errorf("%w: silent until the origin gave up", proxy.ErrPublisherLost)) //nolint:contextcheck // the session has its own context
		}
		return cause
	}

	// The origin passes its checks and has taken the connection, but then it was silent.
	isUnanswered := isTimeout(cause) && !errors.Is(cause, proxy.ErrUnreachable) && !s.connector.isFailing(&from)
	isExtended := s.extendOutage(isUnanswered, began)

	deadline, first := s.noteOutage(from.ID, began)
	ctx, stop := context.WithDeadline(ctx, deadline)
	defer stop()
	if !first {
		jobs.Sleep(ctx, failoverPoll) // the caller retries at once
	}

	if isUnanswered && isExtended {
		s.leaveSilent(ctx, from, cause)
	}

	err := s.relocate(ctx, &from)
	if ended := s.endCause(); ended != nil {
		return ended
	}
	if err != nil {
		s.giveUpOutage()
		return fmt.Errorf("%w: %s: %w", proxy.ErrOriginLost, from.Name(), err)
	}
	s.mu.Lock()
	s.recovered = time.Now()
	s.mu.Unlock()
	s.watchOrigin(ctx)

	_, failedAt := s.connector.health.Status(&from)
	hasMoved := !s.isOn(from) || !failedAt.IsZero()
	if first && hasMoved {
		s.record(reason, from)
	}
	return nil
}

// judge says why a session leaves an origin, or returns false if the origin dismissed it.
func (s *session) judge(ctx context.Context, from *lb.Origin, cause error) (reason string, goesOn bool) {
	isWanted := func() bool {
		role := s.Targets().Role(from.ID)
		return role == proxy.Live || role == proxy.Joining
	}
	failing, failedAt := s.connector.health.Status(from)
	if failedAt.After(s.connected()) {
		return failover, true
	}
	wasWanted := isWanted() // a dead origin may lose its copy and get a new one before it is declared down
	if wasWanted {
		if isTimeout(cause) || errors.Is(cause, proxy.ErrOriginLost) || errors.Is(cause, proxy.ErrUnreachable) || errors.Is(cause, lb.ErrNoRoom) {
			return failover, true
		}
		failing, failedAt = s.connector.health.Check(ctx, from)
	}
	now, _ := s.connector.Balancer().Origin(from.ID)
	restarted := s.hasOriginJustComeUp() && now.Incarnation != from.Incarnation
	if failing || failedAt.After(s.connected()) || now.State == lb.Down || restarted {
		return failover, true
	}
	return planned, !wasWanted || !isWanted() || s.playsMovingStream()
}

func (s *session) hasOriginJustComeUp() bool {
	connected := s.connected()

	s.mu.Lock()
	defer s.mu.Unlock()

	return s.originUpAt.After(connected) && time.Since(s.originUpAt) < health.FailureMemory
}

// playsMovingStream reports whether an origin may have closed a player because a move has failed. The placement
// shows that only a moment later.
func (s *session) playsMovingStream() bool {
	p, _, _ := s.connector.Balancer().Lookup(s.Request.Stream)

	return !s.Request.Publish && slices.ContainsFunc(p.Copies, func(c lb.Copy) bool { return c.State == lb.Leaving })
}

func isTimeout(err error) bool {
	netErr, isNetErr := errors.AsType[net.Error](err)
	return isNetErr && netErr.Timeout()
}

// relocate returns nil once the session has an origin that may work. Every peer takes it from the
// placement, so players meet their publisher.
func (s *session) relocate(ctx context.Context, from *lb.Origin) error {
	if lease, held := s.Lease(); held && s.Request.Publish && ctx.Err() == nil {
		s.connector.Balancer().FeedEnded(lease, from.ID, proxy.ErrOriginLost)
	}
	verdictDue := time.Now().Add(s.connector.config.verdictTime())
	for ctx.Err() == nil {
		switched := s.switchToCopy(from.ID)
		mustReport := !switched || s.Request.Publish // see proxy.PlayersFirst
		if mustReport && s.connector.isFailing(from) {
			s.connector.Balancer().Suspect(from.ID, errBroken)
		}
		if switched {
			return s.takeOwnSeat(ctx)
		}
		s.leaseMu.Lock()
		err := s.endCause() // End has released the lease
		// By now the balancer would have declared the origin down, unless only this peer has lost it.
		isCutOff := !time.Now().Before(verdictDue) && s.isOn(*from) && s.connector.isFailing(from)
		if err == nil && isCutOff {
			s.displace(ctx)
		}
		if err == nil {
			err = s.reacquire(ctx)
		}
		s.leaseMu.Unlock()
		if err != nil || !s.isOn(*from) {
			return err
		}
		wait := ctx
		stop := context.CancelFunc(func() {})
		if s.Request.Publish && time.Now().Before(verdictDue) {
			wait, stop = context.WithDeadline(ctx, verdictDue)
		}
		works := s.awaitHealth(wait, from)
		stop()
		if works {
			return nil
		}
	}
	return proxy.ErrUnreachable
}

// awaitHealth reports whether the session's origin works. Otherwise it returns when the placement
// can change, or when another check is due.
func (s *session) awaitHealth(ctx context.Context, origin *lb.Origin) bool {
	lease, _ := s.Lease()
	undecided, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		jobs.Sleep(undecided, health.CheckDelay)
		s.connector.awaitFailover(undecided, lease)
	}()
	failing, _ := s.connector.health.Check(undecided, origin)
	if !failing {
		return true
	}
	jobs.Sleep(undecided, recheckInterval)
	return false
}
