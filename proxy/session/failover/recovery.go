package failover

import (
	"errors"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// maxRefusals is how often a healthy origin may refuse a player that has come from another. SRS does
// so while it clears away a stream that has ended.
const maxRefusals = 4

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

func (m *Machine) recovered(e Recovered) {
	r := m.recoveryOf(e.ID)
	if r == nil {
		return
	}
	foundNone := e.Err != nil && !e.Dismissed
	if foundNone && errors.Is(e.Err, lb.ErrNoRoom) && m.now.Sub(r.began) < m.config.StallLimit {
		r.cause = proxy.ErrOriginLost // an origin that has come back since has not dismissed the session
		r.due = m.now.Add(minBackoff)
		return
	}
	if foundNone && m.fallback != nil {
		r.due = m.now.Add(stallRetry)
		return
	}
	m.recoveries = slices.DeleteFunc(m.recoveries, func(other *recovery) bool { return other == r })
	switch {
	case foundNone:
		m.end(NoOriginError{r.cause, e.Err})
	case e.Dismissed:
		m.dismissed(r)
	case m.fallback != nil && m.fallback.origin.IsSameProcess(&e.Origin):
		m.restoreFallback(r.from.ID)
	default:
		m.resume(r, e.Origin)
	}
}

// resume goes on at the origin that the router has found.
func (m *Machine) resume(r *recovery, origin lb.Origin) {
	u := m.at(origin.ID)
	if u != nil && u.phase != waiting {
		return // a publisher's copy
	}
	if u != nil {
		m.close(u)
	}

	if m.config.Publish {
		m.refusals = 0
		m.mayLinger = m.fallback != nil || errors.Is(r.cause, proxy.ErrUpstreamStops)
	}

	delay := m.backoff.Next()
	isFirstAttempt := delay == minBackoff

	// A player that returns to its origin waits for the publisher, so it need not hurry.
	if isFirstAttempt && (m.config.Publish || origin.ID != r.from.ID) {
		delay = 0
	}

	m.add(origin, delay)
	if !m.config.Publish {
		m.awaitPublisher(r.cause)
	}
}

// dismissed handles an upstream that a healthy origin has closed. That is final, except for the
// first attempts at a further origin.
func (m *Machine) dismissed(r *recovery) {
	m.refusals++
	if m.config.Publish {
		m.retryOutput(r)
		return
	}
	if r.proven || m.refusals >= maxRefusals {
		m.end(r.cause)
		return
	}
	m.add(r.from, m.backoff.Next())
	m.awaitPublisher(r.cause)
}
