package failover

import (
	"slices"
	"time"

	"srsx/lb"
)

const (
	// maxRefusals is how often a healthy origin may refuse a player that has come from another. SRS
	// does so while it clears away a stream that has ended.
	maxRefusals = 4
	// stallRetry is the time between two searches for an origin, while a stalled one is kept.
	stallRetry = time.Second
	// probationTime is how long a kept upstream has to pass media once its origin is healthy.
	probationTime = time.Second
	// stallMemory is how soon a second stall at a healthy origin must come to end a publisher.
	stallMemory = time.Minute
)

// NoOriginError ends a session for which the router has found no origin.
type NoOriginError struct {
	Cause error // why it left the last origin
	Err   error // the router's
}

func (e NoOriginError) Error() string { return e.Cause.Error() + ": " + e.Err.Error() }

func (e NoOriginError) Unwrap() []error { return []error{e.Cause, e.Err} }

// recovery is the question to the router where a session goes on without an upstream.
type recovery struct {
	id     ID
	from   lb.Origin
	cause  error
	proven bool // the upstream had brought media
	began  time.Time
	due    time.Time // zero while the router is asked
}

// dueAt brings the next question forward, unless one is open.
func (r *recovery) dueAt(at time.Time) {
	if !r.due.IsZero() {
		r.due = at
	}
}

// probation is the time in which an upstream shows that it has survived its origin's stall.
type probation struct {
	cause  error
	ends   time.Time
	passed bool
}

func (m *Machine) recoveryOf(id ID) *recovery {
	if i := slices.IndexFunc(m.recoveries, func(r *recovery) bool { return r.id == id }); i >= 0 {
		return m.recoveries[i]
	}
	return nil
}

// recover plans to ask the router after a delay.
func (m *Machine) recover(u *upstream, cause error, delay time.Duration) {
	r := &recovery{id: u.id, from: u.origin, cause: cause, proven: u.proven, began: m.now, due: m.now.Add(delay)}
	m.recoveries = append(m.recoveries, r)
}

func (m *Machine) startRecoveries() {
	for _, r := range m.recoveries {
		if !r.due.IsZero() && !m.now.Before(r.due) {
			r.due = time.Time{}
			m.do(Recover{r.id, r.from, r.cause})
		}
	}
}

// doubt handles an upstream that is still connected, although it has stalled or its origin is gone.
// It is kept until there is a better one: without a proxy, the client would wait for that origin.
func (m *Machine) doubt(u *upstream, cause error) {
	hasBetter := m.hasActiveBesides(u) || (!m.config.Publish && m.next() != nil)
	switch {
	case m.recoveryOf(u.id) != nil, u.probation != nil:
	case u.phase != active, hasBetter, m.config.StallLimit == 0:
		m.lose(u, cause)
	default:
		m.recover(u, cause, 0)
	}
}

func (m *Machine) recovered(e Recovered) {
	r := m.recoveryOf(e.ID)
	if r == nil {
		return
	}
	kept := m.byID(e.ID)
	foundNone := e.Err != nil && !e.Dismissed
	if foundNone && kept != nil && m.now.Sub(r.began) < m.config.StallLimit {
		r.due = m.now.Add(stallRetry)
		return
	}
	m.recoveries = slices.DeleteFunc(m.recoveries, func(other *recovery) bool { return other == r })
	sameOrigin := e.Origin.ID == r.from.ID
	sameProcess := sameOrigin && e.Origin.Incarnation == r.from.Incarnation
	switch {
	case foundNone:
		m.end(NoOriginError{r.cause, e.Err})
	case e.Dismissed:
		m.dismissed(r)
	case kept != nil && sameProcess:
		kept.probation = &probation{cause: r.cause, ends: m.now.Add(probationTime)}
	default:
		m.with(e.ID, m.close)
		m.resume(r, e.Origin)
	}
}

// resume goes on at the origin that the router has found.
func (m *Machine) resume(r *recovery, origin lb.Origin) {
	if u := m.at(origin.ID); u != nil && u.phase != waiting {
		return // a publisher's copy
	} else if u != nil {
		m.close(u)
	}
	// A player that returns to its origin waits for the publisher, so it need not hurry.
	atOnce := m.failures == 0 && (m.config.Publish || origin.ID != r.from.ID)
	delay := m.backoff()
	if atOnce {
		delay = 0
	}
	m.add(origin, delay)
	if !m.config.Publish {
		m.awaitPublisher(r.cause)
	}
}

// dismissed handles an upstream that a healthy origin has closed. That is final, except for the
// first attempts of a player at a further origin.
func (m *Machine) dismissed(r *recovery) {
	m.refusals++
	if m.config.Publish || r.proven || m.refusals >= maxRefusals {
		m.end(r.cause)
		return
	}
	m.with(r.id, m.close)
	m.add(r.from, m.backoff())
	m.awaitPublisher(r.cause)
}

// endProbation replaces an upstream that has passed no media, although its origin is healthy.
func (m *Machine) endProbation(u *upstream) {
	p := u.probation
	u.probation = nil
	switch {
	case p.passed:
	case m.config.Publish && u.replacesStall && m.now.Sub(u.openedAt) < stallMemory:
		m.end(p.cause) // this origin accepts the stream but never reads it
	default:
		m.close(u)
		m.add(u.origin, 0).replacesStall = true
	}
}
