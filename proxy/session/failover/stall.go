package failover

import (
	"time"

	"srsx/lb"
)

// An upstream may stall and recover: a slow disk, or a virtual machine that is being moved. Without
// a proxy its client would only wait. So a session's last working upstream becomes its fallback, and
// stays connected until another origin has accepted the session.

// stall is why an upstream is the fallback, or is on probation after that.
type stall struct {
	cause  error
	began  time.Time
	ends   time.Time
	passed bool // media has passed during the probation
}

// shorten leaves at most probationTime of a probation.
func (s *stall) shorten(now time.Time) {
	if latest := now.Add(probationTime); latest.Before(s.ends) {
		s.ends = latest
	}
}

// doubt handles an upstream that is still connected, although it has stalled or its origin is gone.
func (m *Machine) doubt(u *upstream, cause error) {
	hasBetter := m.hasActiveBesides(u) || (!m.config.Publish && m.next() != nil)
	switch {
	case u.stall != nil:
	case u.phase != active, hasBetter, m.config.StallLimit == 0:
		m.lose(u, cause)
	default:
		m.remove(u)
		u.stall = &stall{cause: cause, began: m.now, ends: m.now.Add(m.config.StallLimit)}
		u.leavingAt = time.Time{}
		u.due = time.Time{}
		m.fallback = u
		m.recover(u, cause, 0)
	}
}

// dropFallback closes the fallback, if there is one. A player now waits for its publisher.
func (m *Machine) dropFallback() {
	u := m.fallback
	if u == nil {
		return
	}
	m.fallback = nil
	m.do(Close{u.id})
	for _, r := range m.recoveries {
		r.dueAt(m.now)
	}
	if !m.config.Publish && len(m.recoveries) == 0 {
		m.awaitPublisher(u.stall.cause)
	}
}

// restoreFallback goes on with the fallback, because its origin is healthy again. Its connection
// may not have survived, so it is on probation. from is the origin that the session has tried last.
func (m *Machine) restoreFallback(from lb.OriginID) {
	u := m.fallback

	probation := probationTime
	if !m.config.Publish {
		outage := m.now.Sub(u.stall.began)
		if outage > probationTime { // an origin that answers at once was not away
			outage += noticeTime
		}

		probation = min(probationTime+outage, retransmitWait)
		if from != u.origin.ID {
			probation = retransmitWait
		}
	}

	m.fallback = nil
	m.backoff.Reset()
	u.stall = &stall{cause: u.stall.cause, ends: m.now.Add(probation)}
	m.upstreams = append([]*upstream{u}, m.upstreams...)
}

// endProbation replaces an upstream that has passed no media, although its origin is healthy.
func (m *Machine) endProbation(u *upstream) {
	s := u.stall
	u.stall = nil
	if s.passed {
		return
	}

	switch {
	case !m.config.Publish: // the media may only be late, so the player changes connections as in a move
		m.add(u.origin, 0).joining = true
	case u.replacesStall && m.now.Sub(u.openedAt) < stallMemory:
		m.end(s.cause) // this origin accepts the stream but never reads it
	default:
		m.close(u)
		m.add(u.origin, 0).replacesStall = true
	}
}

// Fallback returns the origin of the fallback, or "".
func (m *Machine) Fallback() lb.OriginID {
	if m.fallback == nil {
		return ""
	}

	return m.fallback.origin.ID
}
