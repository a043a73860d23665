package recovery

import (
	"errors"
	"slices"

	"srsx/lb"
	"srsx/proxy"
)

// lost tells a failure or a move from a close that the origin has meant. Both look the same on the connection.
func (m *Machine) lost(s *Snapshot, checkErr error) {
	m.deadline = m.began.Add(s.PlaceTimeout)

	role := s.Targets().Role(s.From.ID)
	isWanted := role == proxy.Live || role == proxy.Joining

	switch {
	case s.hasFailed(&s.From), isWanted && (isFailure(m.Cause) || m.lacksPassphrase(s)):
		m.startSearch(s, CountFailover)
	case isWanted && m.Step == entering:
		m.begin(checkingOrigin, Action{Kind: Check})
	case checkErr != nil, s.From.IsFailing, s.From.IsKnown && s.From.IsDown, s.hasJustRestarted():
		m.startSearch(s, CountFailover)
	case !isWanted, s.playsMovingStream():
		m.startSearch(s, CountMove)
	default:
		m.enter(Closed)
	}
}

// lacksPassphrase reports whether an origin has refused a running publisher's SRT passphrase, which another may have.
func (m *Machine) lacksPassphrase(s *Snapshot) bool {
	return s.Request.Publish && errors.Is(m.Cause, lb.ErrPassphrase)
}

// isFailure reports whether an origin cannot have meant this end of a connection.
func isFailure(cause error) bool {
	return isSilence(cause) || errors.Is(cause, proxy.ErrUnreachable) || errors.Is(cause, lb.ErrNoRoom) || errors.Is(cause, lb.ErrLimit)
}

// isSilence reports whether this peer has given up a connection that the origin has not closed.
func isSilence(cause error) bool { return isTimeout(cause) || errors.Is(cause, proxy.ErrOriginLost) }

type timeoutError interface {
	error
	Timeout() bool
}

func isTimeout(err error) bool {
	timeout, ok := errors.AsType[timeoutError](err)

	return ok && timeout.Timeout()
}

// hasJustRestarted reports whether a restart that the checks have missed explains the close. An older restart
// does not: the session may have returned to the origin before the balancer heard of the new run.
func (s *Snapshot) hasJustRestarted() bool {
	if !s.From.IsKnown || !s.From.hasRestarted() {
		return false
	}

	r := s.Memory.restart

	return r == nil || r.run != s.From.Current || (r.seenAt.After(s.connected()) && s.since(r.seenAt) < failureMemory)
}

// playsMovingStream reports whether an origin may have closed a player because a move has failed. The placement
// shows that only a moment later.
func (s *Snapshot) playsMovingStream() bool {
	return !s.Request.Publish && slices.ContainsFunc(s.Copies, func(o Origin) bool { return o.Role == proxy.Leaving })
}

// mayBeCutOff reports whether the session is an edge's pull whose upstream has gone silent, for the checks too.
func (m *Machine) mayBeCutOff(s *Snapshot) bool {
	return s.WaitsForUpstream && s.Request.Kind == proxy.KindPull && s.Bytes > 0 && isSilence(m.Cause) && !s.From.FailedAt.IsZero()
}

// cutOff keeps a pull where it is while no upstream answers. When the line is back, TCP delivers all that was
// sent meanwhile. A new connection would start at the live picture, and the viewers would lose that time.
func (m *Machine) cutOff(s *Snapshot, result error) {
	switch {
	case m.isTimeUp(s):
		m.giveUp(s, proxy.ErrLineDown)
	case m.Step == entering:
		m.begin(checkingLine, Action{Kind: CheckLine})
	case errors.Is(result, proxy.ErrLineDown):
		m.add(pause(s, recheckInterval))
		m.begin(checkingLine, Action{Kind: CheckLine})
	case result == nil && m.Step == checkingLine:
		m.begin(checkingUpstream, check(s, s.PlaceTimeout/2))
	case result == nil && s.Targets().Role(s.From.ID) == proxy.Live:
		m.count = ""
		m.resume(s)
	default:
		m.enter(Searching)
	}
}
