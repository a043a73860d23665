package recovery

import (
	"context"
	"errors"
	"fmt"

	"srsx/lb"
	"srsx/proxy"
)

var errStillUp = errors.New("origin not declared down")

// unreached finds another origin for a client whose dial has failed. Its caller bounds the time. If the caller
// can dial again, nil may also mean the same origin, which may be restarting.
func (m *Machine) unreached(s *Snapshot, result error) {
	if m.Step == entering {
		m.blame(s)
		return
	}

	canRedial := !m.DialedAt.IsZero() && !s.Canceled
	hasOnlyThisOrigin := m.Step == reacquiring || (m.Step == abandoning && s.Lease.Created)
	next, hasCopy := s.OtherCopy(s.From.ID)

	switch {
	case result != nil && m.Step != displacing:
		m.fail(result)
	case s.hasLeft() || (m.Step == abandoning && canRedial):
		m.finish(nil)
	case m.Step == takingCopy: // it has come back for a seat
		m.finish(lb.ErrNoRoom)
	case s.Canceled || hasOnlyThisOrigin:
		m.fail(errStillUp)
	case hasCopy && Spreads(s.Request):
		m.begin(takingCopy, Action{Kind: UseCopy, Origin: next})
	case s.Lease.Created && s.Bytes == 0:
		m.do(AwaitSweep)
		m.begin(abandoning, Action{Kind: Abandon})
	case s.isLeaseStale() || (m.Step == displacing && result == nil):
		m.begin(reacquiring, Action{Kind: Acquire})
	default:
		m.awaitVerdict(s, canRedial)
	}
}

// blame reports the origin, unless other origins had used up the client's time.
func (m *Machine) blame(s *Snapshot) {
	wasCutShort := s.Canceled && errors.Is(m.Cause, context.DeadlineExceeded) && s.since(m.DialedAt) < DialTimeout(s.PlaceTimeout)/3
	if wasCutShort {
		m.finish(m.Cause)
		return
	}

	m.begin(awaitingVerdict, Action{Kind: Eject})

	if s.Bytes > 0 && !s.Request.Movable {
		m.finish(fmt.Errorf("%w: %w", proxy.ErrUnreachable, m.Cause))
	}
}

// awaitVerdict waits for the balancer, because other sessions use the placement. Only their publisher may move it.
func (m *Machine) awaitVerdict(s *Snapshot, canRedial bool) {
	hasWaited := s.since(m.began) >= redialInterval

	switch {
	case hasWaited && s.Request.Publish && !m.displaced:
		m.displaced = true
		m.do(AwaitSweep)
		m.begin(displacing, Action{Kind: Displace})
	case hasWaited && canRedial:
		m.finish(nil)
	default:
		m.begin(awaitingVerdict, pause(s, pollInterval))
	}
}

func (m *Machine) fail(err error) {
	m.finish(fmt.Errorf("%w: %w: %w", err, proxy.ErrUnreachable, m.Cause))
}
