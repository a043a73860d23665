package failover

import (
	"errors"
	"slices"
	"time"

	"srsx/proxy"
)

// reviewOutputs makes the publisher's upstreams match its targets.
func (m *Machine) reviewOutputs(targets proxy.Targets) {
	for _, u := range slices.Clone(m.upstreams) {
		if !m.ended && u.stall == nil {
			m.reviewOutput(u, targets.Role(u.origin.ID))
		}
	}
	if m.ended || m.fallback != nil || len(m.recoveries) > 0 || len(m.actions) > 0 {
		return // an origin may have dismissed the publisher
	}
	for _, t := range targets {
		if t.Role != proxy.Leaving && m.at(t.Origin.ID) == nil {
			m.add(t.Origin, 0).joining = true
		}
	}
}

func (m *Machine) reviewOutput(u *upstream, role proxy.Role) {
	isWanted := role == proxy.Joining || role == proxy.Live
	switch {
	case u.phase == waiting && u.joining && !isWanted:
		m.close(u)
	case role == proxy.Gone:
		m.doubt(u, proxy.ErrOriginLost)
	case u.phase != active:
	case isWanted: // also after a move was undone
		u.leavingAt = time.Time{}
		u.due = time.Time{}
	case u.leavingAt.IsZero():
		u.leavingAt = m.now
		u.due = m.now.Add(maxOverlap)
	case !m.now.Before(u.due) && m.hasActiveBesides(u):
		m.close(u)
		m.do(Left{u.origin})
	}
}

// keyFrame ends an overlap soon after a key frame that the players can get from both origins.
func (m *Machine) keyFrame(u *upstream) {
	elapsed := m.now.Sub(u.leavingAt)
	if u.leavingAt.IsZero() || elapsed <= overlapMargin {
		return
	}

	var rampUp time.Duration // of the players' connections
	least := m.config.MinOverlap
	for _, other := range m.upstreams {
		rampUp = max(rampUp, other.rampUp())
		least = max(least, other.lateRefusalWait(u.leavingAt))
	}
	u.dueBy(u.leavingAt.Add(max(elapsed+overlapMargin, least) + rampUp))
}

// lateRefusalWait returns how long an origin may still refuse a publisher after it took over at some time.
// MediaMTX first reads media for the time that it takes to join, and then pauses as long before it closes.
func (u *upstream) lateRefusalWait(tookOver time.Time) time.Duration {
	if u.openedAt.IsZero() || !u.leavingAt.IsZero() {
		return 0
	}
	return min(tookOver.Sub(u.openedAt)*3/2, refusalWait)
}

// rampUp estimates how long a new connection to the origin lags behind the stream. TCP's slow start takes
// about ten round trips (RFC 5681 section 3.1), and opening an RTMP stream has taken about five. It is 0
// if that time is not known.
func (u *upstream) rampUp() time.Duration {
	if u.openedAt.IsZero() {
		return 0
	}
	return min(2*u.openedAt.Sub(u.askedAt), maxRampUp)
}

// loseOutput replaces a publisher's upstream, which is closed.
func (m *Machine) loseOutput(u *upstream, cause error) {
	hasSpare := m.hasActiveBesides(u)
	hasOthers := len(m.recoveries) > 0 || m.find(func(other *upstream) bool { return other.phase != waiting || !other.joining }) != nil
	wasRefused := errors.Is(cause, proxy.ErrRefused) || m.now.Sub(u.openedAt) < refusalWait
	// MediaMTX refuses later, after it has read the tracks. While the old origin is fed, the move can be undone.
	isMoving := m.find(func(other *upstream) bool { return other.phase == active && !other.leavingAt.IsZero() }) != nil

	switch {
	case hasSpare && !u.leavingAt.IsZero():
		m.do(Left{u.origin})
	case hasOthers && u.joining, hasSpare && wasRefused, hasSpare && isMoving:
		m.do(Joined{u.origin, cause})
		m.add(u.origin, rejoinDelay).joining = true
	case hasSpare:
		m.recover(u, cause, proxy.PlayersFirst)
	default:
		m.recover(u, cause, 0)
	}
}

// retryOutput asks a further origin again after a refusal. Two proxies lead to the same server, which refuses
// a publisher until its old connection has ended.
func (m *Machine) retryOutput(r *recovery) {
	if r.proven || !m.mayLinger || !errors.Is(r.cause, proxy.ErrRefused) || m.refusals >= maxRefusals {
		m.end(r.cause)
		return
	}

	m.dropFallback()
	if m.at(r.from.ID) == nil {
		m.add(r.from, minBackoff<<m.refusals)
	}
}
