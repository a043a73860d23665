package routing

import (
	"time"

	"srsx/lb"
	"srsx/proxy/origin/health"
)

// outage is a run of Recover calls for one origin without media in between.
type outage struct {
	origin      lb.OriginID
	bytes       int64 // of the session at the start
	deadline    time.Time
	unpublished bool // the stream has ended since
	givenUp     bool // Recover has found no origin, so a further call gets the whole timeout
	extended    bool // since the last media, at any origin
}

// noteOutage returns the deadline of the outage, and whether it is a new one.
func (s *session) noteOutage(origin lb.OriginID, now time.Time) (deadline time.Time, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	lasts := s.isInOutageLocked(now)
	if lasts && s.outage.origin == origin {
		return s.outage.deadline, false
	}

	deadline = now.Add(s.connector.config.PlaceTimeout)
	s.outage = &outage{origin: origin, bytes: s.Bytes(), deadline: deadline, extended: lasts && s.outage.extended}

	return deadline, true
}

func (s *session) isInOutageLocked(now time.Time) bool {
	o := s.outage
	return o != nil && !o.givenUp && o.bytes == s.Bytes() && now.Sub(o.deadline) <= health.FailureMemory
}

// extendOutage gives a session the place timeout again if its last attempt got no answer, or took all of
// that time. It does so only once until media flows, and reports whether it did.
func (s *session) extendOutage(isUnanswered bool, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	timeout := s.connector.config.PlaceTimeout
	wasKeptWaiting := isUnanswered || now.Sub(s.recovered) >= timeout
	if !wasKeptWaiting || !s.isInOutageLocked(now) || s.outage.extended {
		return false
	}

	s.outage.extended = true
	s.outage.deadline = now.Add(timeout)

	return true
}

func (s *session) giveUpOutage() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.outage.givenUp = true
}
