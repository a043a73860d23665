package failover

import (
	"errors"
	"io"
	"slices"

	"srsx/lb"
	"srsx/proxy"
)

// A player has at most two upstreams: the current one, and the next one in a planned move or after a silence.

// current is nil while the router looks for an origin.
func (m *Machine) current() *upstream {
	return m.find(func(u *upstream) bool { return !u.joining })
}

func (m *Machine) next() *upstream {
	return m.find(func(u *upstream) bool { return u.joining })
}

// replacementOf returns the second upstream that a player has at the same origin because u has been silent, or nil.
func (m *Machine) replacementOf(u *upstream) *upstream {
	next := m.next()
	if m.config.Publish || next == nil || u.phase != active || next.origin.ID != u.origin.ID {
		return nil
	}

	return next
}

// reviewInput makes the player's upstreams match its targets.
func (m *Machine) reviewInput(targets proxy.Targets) {
	current := m.current()
	if current == nil || len(m.recoveries) > 0 {
		return
	}

	if current.stall != nil {
		if targets.Role(current.origin.ID) != proxy.Live {
			current.stall.shorten(m.now)
		}

		return
	}

	if targets.Role(current.origin.ID) == proxy.Gone {
		if next := m.next(); next != nil && next.origin.ID == current.origin.ID {
			m.close(next)
		}

		m.doubt(current, proxy.ErrOriginLost)
		return
	}
	best := current.origin
	if i := slices.IndexFunc(targets, func(t proxy.Target) bool { return t.Role != proxy.Leaving }); i >= 0 {
		best = targets[i].Origin
	}
	if next := m.next(); next != nil && next.origin.ID != best.ID {
		m.close(next)
		m.backoff.Reset()
		m.refusals = 0
	}
	if best.ID != current.origin.ID && m.next() == nil {
		m.add(best, 0).joining = true
	}
	if next := m.next(); next != nil && current.phase != active { // there is no media to lose
		m.close(current)
		m.confirmJoin(next)
	}
}

// lacksStream reports whether an origin works, and only the publisher is missing.
func lacksStream(cause error) bool {
	return errors.Is(cause, io.EOF) || errors.Is(cause, lb.ErrNotFound)
}

// loseInput replaces a player's upstream, which is closed.
func (m *Machine) loseInput(u *upstream, cause error) {
	switch next := m.next(); {
	case u.joining: // the player stays where it is, and tries again
		if !lacksStream(cause) {
			m.refusals++
		}
		m.add(u.origin, m.backoff.Next()).joining = true
	case next != nil:
		m.confirmJoin(next)
	case lacksStream(cause):
		m.add(u.origin, m.backoff.Next())
		m.awaitPublisher(cause)
	default:
		m.recover(u, cause, 0)
	}
}

// unpublished keeps the end of the stream from a player while the publisher may come back.
func (m *Machine) unpublished(u *upstream, cause error) {
	switch {
	case m.config.Publish || u.phase != active:
	case m.next() != nil: // the publisher has gone there
		m.lose(u, cause)
	default:
		u.proven = false
		m.awaitPublisher(cause)
	}
}

// awaitPublisher bounds a player's wait for media. The first cause counts. While there is a fallback,
// its limit applies instead.
func (m *Machine) awaitPublisher(cause error) {
	if m.awaiting || m.fallback != nil {
		return
	}
	m.outage = cause
	m.awaiting = true
	m.waits++
	m.do(Await{m.waits})
}

func (m *Machine) endOutage() {
	if m.awaiting {
		m.do(StopAwait{})
	}
	m.awaiting = false
	m.outage = nil
	m.backoff.Reset()
	m.refusals = 0
}

func (m *Machine) expired(wait int) {
	if !m.awaiting || wait != m.waits {
		return
	}
	cause := m.outage
	current := m.current()
	if current == nil || current.phase != active {
		m.end(cause)
		return
	}
	current.proven = true
	m.endOutage()
	m.do(Idle{cause})
}
