// Package recovery decides where a session goes, and what it does when it has lost its origin or its
// publisher. It does no I/O and reads no clock: each decision comes from one [Snapshot].
//
//   - At rest, [Snapshot.Targets] says which origins a session should use (targets.go), and
//     [Snapshot.Ending] whether it must end (ending.go). A planned move needs no more than that.
//   - When something has gone wrong, a [Machine] goes through its states (states.go) until the session has an
//     origin again, or must end. follow.Drive runs it. docs/internals/architecture.md has the diagram.
//   - An edge's [Pull] outlives its sessions (pull.go).
//
// Package failover handles the connections: it opens them, switches the media, and closes them.
package recovery

import "time"

// Machine is one recovery of one session. The caller sets the exported fields but Step. It is not safe for concurrent use.
type Machine struct {
	State State
	Step  Step
	Cause error // why the connection has ended or failed
	// DialedAt is when the failed dial began, if the caller can dial the same origin again. Otherwise it is zero.
	DialedAt time.Time

	began    time.Time
	deadline time.Time // zero: none
	due      time.Time // when Holding searches again, or the wait for a channel ends; zero: none
	actions  []Action

	count        Kind      // how a change of origins is counted; empty: not at all
	holdingSince time.Time // since when it waits for the balancer's verdict; may be zero
	displaced    bool      // the session has tried to move its stream
	questions    int       // for the publisher
	silence      time.Duration
}

// Next returns what to do, in order. result is that of the last action of the call before. The recovery is over
// when it returns [Finish].
func (m *Machine) Next(s *Snapshot, result error) []Action {
	if m.began.IsZero() {
		m.began = s.Now
	}

	m.actions = nil
	for len(m.actions) == 0 { // a change of state may need no action
		m.advance(s, result)
	}

	return m.actions
}

func (m *Machine) advance(s *Snapshot, result error) {
	switch m.State {
	case Lost:
		m.lost(s, result)
	case CutOff:
		m.cutOff(s, result)
	case Searching:
		m.searching(s, result)
	case Holding:
		m.holding(s, result)
	case Closed:
		m.closed(s, result)
	case Unreached:
		m.unreached(s, result)
	case Awaiting:
		m.awaiting(s, result)
	case Stranded:
		m.stranded(s, result)
	case Returning:
		m.returning(s)
	default:
		panic("recovery: unknown state " + m.State)
	}
}

func (m *Machine) enter(state State) {
	m.State = state
	m.Step = entering
	m.due = time.Time{}
}

func (m *Machine) isTimeUp(s *Snapshot) bool { return s.Canceled || isDue(s, m.deadline) }

func isDue(s *Snapshot, t time.Time) bool { return !t.IsZero() && !s.Now.Before(t) }

// add plans an action, which ends at the deadline at the latest.
func (m *Machine) add(a Action) {
	if a.Until.IsZero() || (!m.deadline.IsZero() && m.deadline.Before(a.Until)) {
		a.Until = m.deadline
	}

	m.actions = append(m.actions, a)
}

// begin plans the action of a step. Its result comes next.
func (m *Machine) begin(step Step, a Action) {
	m.Step = step
	m.add(a)
}

// do plans an action whose result does not count.
func (m *Machine) do(kind Kind) { m.add(Action{Kind: kind}) }

func pause(s *Snapshot, d time.Duration) Action { return Action{Kind: Wait, Until: s.Now.Add(d)} }

func check(s *Snapshot, d time.Duration) Action { return Action{Kind: Check, Until: s.Now.Add(d)} }

func (m *Machine) finish(err error) { m.add(Action{Kind: Finish, Err: err}) }
