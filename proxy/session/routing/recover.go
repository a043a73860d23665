package routing

import (
	"context"
	"errors"
	"fmt"
	"net"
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

// outage is a run of Recover calls for one origin without media in between.
type outage struct {
	origin      lb.OriginID
	bytes       int64 // of the session at the start
	deadline    time.Time
	unpublished bool // the stream has ended since
	givenUp     bool // Recover has found no origin, so a further call gets the whole timeout
}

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
	deadline, first := s.noteOutage(from.ID, began)
	ctx, stop := context.WithDeadline(ctx, deadline)
	defer stop()
	if !first {
		jobs.Sleep(ctx, failoverPoll) // the caller retries at once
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
		netErr, isNetErr := errors.AsType[net.Error](cause)
		timedOut := isNetErr && netErr.Timeout()
		if timedOut || errors.Is(cause, proxy.ErrOriginLost) || errors.Is(cause, proxy.ErrUnreachable) {
			return failover, true
		}
		failing, failedAt = s.connector.health.Check(ctx, from)
	}
	now, _ := s.connector.Balancer().Origin(from.ID)
	justCameUp := now.UpSince.After(s.connected()) && time.Since(now.UpSince) < health.FailureMemory
	restarted := justCameUp && now.Incarnation != from.Incarnation
	if failing || failedAt.After(s.connected()) || now.State == lb.Down || restarted {
		return failover, true
	}
	return planned, !wasWanted || !isWanted()
}

// noteOutage returns the deadline of the outage, and whether it is a new one.
func (s *session) noteOutage(origin lb.OriginID, now time.Time) (deadline time.Time, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := s.outage
	continues := o != nil && !o.givenUp && o.origin == origin && o.bytes == s.Bytes() && now.Sub(o.deadline) <= health.FailureMemory
	if !continues {
		s.outage = &outage{origin: origin, bytes: s.Bytes(), deadline: now.Add(s.connector.config.PlaceTimeout)}
	}
	return s.outage.deadline, s.outage != o
}

func (s *session) giveUpOutage() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.outage.givenUp = true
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
			return nil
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
