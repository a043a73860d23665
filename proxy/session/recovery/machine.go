// Package recovery decides where a session goes, and what it does when it has lost its origin or its
// publisher. It does no I/O and reads no clock: each decision comes from one [Snapshot].
//
//   - At rest, [Snapshot.Targets] says which origins a session should use (targets.go), and
//     [Snapshot.Ending] whether it must end (ending.go). A planned move needs no more than that.
//   - When something has gone wrong, a [Machine] goes through the states below until the session has an
//     origin again, or must end. follow.Drive runs it. docs/internals/architecture.md has the diagram.
//   - An edge's [Pull] outlives its sessions (pull.go).
//
// Package failover handles the connections: it opens them, switches the media, and closes them.
package recovery

import "time"

// State is what a [Machine] is finding out.
type State string

// A session that has lost a connection starts in Lost (lost.go, search.go and publisher.go).
const (
	Lost      State = "Lost"      // Has the origin failed, or has it closed the connection on purpose?
	CutOff    State = "CutOff"    // Is it only the line of this edge that is down?
	Searching State = "Searching" // Which origin has the stream now?
	Holding   State = "Holding"   // The placement still names the lost origin. Does it return, or is it declared down?
	Closed    State = "Closed"    // The origin works. Has it closed a player only because the publisher was lost?
)

// Each of these states is a whole recovery.
const (
	Unreached State = "Unreached" // A new client's dial has failed (unreached.go).
	Awaiting  State = "Awaiting"  // A player has an origin, and waits for the publisher (publisher.go).
	Stranded  State = "Stranded"  // Players have left an origin that the publisher still feeds (rivals.go).
	Returning State = "Returning" // An encoder is back, while its old connection may still be open (rivals.go).
)

// Machine is one recovery of one session. The caller sets the exported fields. It is not safe for concurrent use.
type Machine struct {
	State State
	Cause error // why the connection has ended or failed
	// DialedAt is when the failed dial began, if the caller can dial the same origin again. Otherwise it is zero.
	DialedAt time.Time

	began    time.Time
	deadline time.Time // zero: none
	due      time.Time // of the next step within the state; zero: none
	last     Kind      // the action whose result comes next; empty at the start of a state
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
		m.step(s, result)
	}

	return m.actions
}

func (m *Machine) step(s *Snapshot, result error) {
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
	m.last = ""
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
	m.last = a.Kind
}

func (m *Machine) do(kind Kind) { m.add(Action{Kind: kind}) }

func (m *Machine) wait(s *Snapshot, d time.Duration) { m.add(Action{Kind: Wait, Until: s.Now.Add(d)}) }

func (m *Machine) finish(err error) { m.add(Action{Kind: Finish, Err: err}) }
