package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"srsx/proxy"
)

// startSearch gives the session the place timeout to find an origin. Searches share that time until media flows.
func (m *Machine) startSearch(s *Snapshot, count Kind) {
	// The origin passes its checks and has taken the connection, but then it was silent.
	isUnanswered := isTimeout(m.Cause) && !errors.Is(m.Cause, proxy.ErrUnreachable) && !s.From.IsFailing

	o := s.Memory.outage
	isSameOutage := o != nil && !o.givenUp && o.bytes == s.Bytes && m.began.Sub(o.deadline) <= failureMemory

	// An attempt that has used up the time gets it again, but only once.
	isExtended := isSameOutage && !o.extended && (isUnanswered || m.began.Sub(s.Memory.resumedAt) >= s.PlaceTimeout)
	if isExtended {
		o.extended = true
		o.deadline = m.deadline
	}

	if isSameOutage && o.origin == s.From.ID {
		m.deadline = o.deadline
		m.add(pause(s, pollInterval)) // the caller retries at once
	} else {
		s.Memory.outage = &outage{origin: s.From.ID, bytes: s.Bytes, deadline: m.deadline, extended: isSameOutage && o.extended}
		m.count = count
	}

	if isUnanswered && isExtended {
		m.do(CountFailure)
		m.displace(s)
	} else if m.lacksPassphrase(s) {
		m.displace(s)
	}

	if s.Request.Publish && s.Held && !m.isTimeUp(s) {
		m.do(EndFeed)
	}

	m.enter(Searching)
	if m.mayBeCutOff(s) {
		m.enter(CutOff)
	}
}

// searching takes another copy, or else the current placement. Every peer does the same, so players meet their publisher.
func (m *Machine) searching(s *Snapshot, result error) {
	switch {
	case m.Step == entering:
		m.pickOrigin(s)
	case result != nil:
		m.giveUp(s, result)
	case s.hasLeft():
		m.resume(s)
	default:
		m.holdingSince = cmp.Or(m.holdingSince, s.Now)
		m.enter(Holding)
	}
}

func (m *Machine) pickOrigin(s *Snapshot) {
	if m.isTimeUp(s) {
		m.giveUp(s, proxy.ErrUnreachable)
		return
	}

	next, hasCopy := s.OtherCopy(s.From.ID)
	if s.From.IsFailing && (s.Request.Publish || !hasCopy) { // see proxy.PlayersFirst
		m.do(Suspect)
	}

	if hasCopy {
		m.begin(gettingOrigin, Action{Kind: UseCopy, Origin: next})
		return
	}

	if s.isLeaseStale() { // there is a verdict, and the origin may return during the wait for another
		m.holdingSince = time.Time{}
	}

	if m.isVerdictOverdue(s) {
		m.displace(s)
	}

	m.begin(gettingOrigin, Action{Kind: Acquire})
}

// isVerdictOverdue reports whether only this peer has lost a publisher's origin. Otherwise the balancer would have
// declared it down by now.
func (m *Machine) isVerdictOverdue(s *Snapshot) bool {
	return s.Request.Publish && s.From.IsFailing && !m.holdingSince.IsZero() && s.since(m.holdingSince) >= min(s.PlaceTimeout/2, verdictTime)
}

// displace lets a publisher take its stream away from an origin that the cluster considers up.
func (m *Machine) displace(s *Snapshot) {
	m.displaced = true

	if s.Request.Publish && !s.hasLeft() {
		m.do(Displace)
	}
}

// holding returns to the origin if it passes a check, as after a quick restart. Otherwise it searches again,
// as soon as that may give another result.
func (m *Machine) holding(s *Snapshot, checkErr error) {
	if m.Step == entering {
		m.begin(checkingReturn, check(s, firstLook))
		return
	}

	if m.Step == checkingReturn && checkErr == nil {
		m.resume(s)
		return
	}

	if errors.Is(checkErr, ErrFailing) {
		m.due = s.Now.Add(recheckInterval)
	}

	mayDisplace := m.isVerdictOverdue(s) && !m.displaced

	switch {
	case s.isLeaseStale() || isDue(s, m.due) || m.isTimeUp(s) || mayDisplace:
		m.enter(Searching)
	case errors.Is(checkErr, ErrPending):
		m.begin(checkingReturn, check(s, pollInterval))
	default:
		m.begin(pausingBeforeSearch, pause(s, pollInterval))
	}
}

// resume ends the recovery at the origin of the lease.
func (m *Machine) resume(s *Snapshot) {
	s.Memory.resumedAt = s.Now

	if m.count != "" && (s.hasLeft() || !s.From.FailedAt.IsZero()) {
		m.do(m.count)
	}

	m.finish(nil)
}

func (m *Machine) giveUp(s *Snapshot, err error) {
	s.Memory.outage.givenUp = true
	m.finish(fmt.Errorf("%w: %s: %w", proxy.ErrOriginLost, s.From.Name(), err))
}
