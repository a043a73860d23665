// Package failover decides how a session changes origins, for every protocol. A [Machine] takes
// events and returns actions. It does no I/O and reads no clock; package follow runs it.
//
// Each connection to an origin is an upstream, and goes through the same phases:
//
//	waiting ──Open──▶ opening ──Opened──▶ preparing ──Switch──▶ active
//	   ▲                 │                    │                    │
//	   └── backoff ──────┴──────── Ended ─────┴──── Recover ◀──────┘
//
// The router's targets say which origins a session should use. For a player they are ranked
// inputs: it plays the first that is not leaving (input.go). For a publisher they are outputs: it
// feeds all of them (outputs.go). A failed upstream is replaced in the same way for both
// (recovery.go), and one that only stalls is kept until there is a better one (stall.go).
package failover

import (
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
)

// Config describes a session.
type Config struct {
	// Publish makes the targets outputs. Otherwise they are ranked inputs.
	Publish bool
	// MinOverlap is the least time for which a publisher feeds an origin that is leaving.
	MinOverlap time.Duration
	// StallLimit is how long a session keeps the connection to a stalled origin while there is no
	// other, and how long it waits for room at an origin. With 0 it does neither.
	StallLimit time.Duration
}

type phase uint8

const (
	waiting   phase = iota // for its backoff
	opening                // until the origin accepts
	preparing              // open, while another upstream may carry the stream
	active                 // carries the stream
)

// upstream is one attempt to use an origin.
type upstream struct {
	id      ID
	origin  lb.Origin
	phase   phase
	joining bool // the session goes on without it, and the router awaits Joined
	proven  bool // it has brought a player media

	// due ends the phase: the backoff, the preparation, or the overlap of an active upstream that is
	// leaving. Zero: not known.
	due       time.Time
	askedAt   time.Time
	openedAt  time.Time
	leavingAt time.Time

	stall         *stall // nil unless it is the fallback or on probation
	replacesStall bool   // the upstream before it stalled at the same, healthy origin
}

// Machine holds the upstreams of one session. It is not safe for concurrent use.
type Machine struct {
	config     Config
	upstreams  []*upstream // oldest first
	fallback   *upstream   // not among them; may be nil
	recoveries []*recovery
	lastID     ID
	backoff    jobs.Backoff // without jitter, so that the events alone decide the actions
	ended      bool
	refusals   int  // attempts in a row that a healthy origin has refused
	mayLinger  bool // a publisher's last connection may still be open at the server

	// Of a player.
	outage   error // why its media has stopped; nil while it flows
	waits    int   // for the publisher, so far
	awaiting bool

	// Of the current call.
	now     time.Time
	actions []Action
}

// New returns the machine of a session whose upstream [First] is active at an origin.
func New(config Config, origin lb.Origin) *Machine {
	first := &upstream{id: First, origin: origin, phase: active, proven: true}
	return &Machine{backoff: jobs.Backoff{Min: minBackoff, Max: maxBackoff}, config: config, upstreams: []*upstream{first}, lastID: First}
}

// Handle takes an event and returns what to do. now must not go back.
func (m *Machine) Handle(now time.Time, event Event) []Action {
	if m.ended {
		return nil
	}
	m.now = now
	switch e := event.(type) {
	case Review:
		m.review(e)
	case Opened:
		m.with(e.ID, m.opened)
	case Ready:
		m.with(e.ID, func(u *upstream) { m.ready(u, e.After) })
	case Flowing:
		m.with(e.ID, m.flowing)
	case KeyFrame:
		m.with(e.ID, m.keyFrame)
	case Ended:
		if m.fallback != nil && m.fallback.id == e.ID {
			m.dropFallback()
		}
		m.with(e.ID, func(u *upstream) { m.lose(u, e.Err) })
	case Stalled:
		m.with(e.ID, func(u *upstream) { m.doubt(u, e.Err) })
	case Unpublished:
		m.with(e.ID, func(u *upstream) { m.unpublished(u, e.Err) })
	case Recovered:
		m.recovered(e)
	case Expired:
		m.expired(e.Wait)
	}
	actions := m.actions
	m.actions = nil
	return actions
}

// Deadline returns when the next [Review] is due, or zero if the machine only waits for events.
func (m *Machine) Deadline() (deadline time.Time) {
	consider := func(due time.Time) {
		if due.After(m.now) && (deadline.IsZero() || due.Before(deadline)) {
			deadline = due
		}
	}
	for _, u := range m.upstreams {
		consider(u.due)
		if u.stall != nil {
			consider(u.stall.ends)
		}
	}
	if m.fallback != nil {
		consider(m.fallback.stall.ends)
	}
	for _, r := range m.recoveries {
		consider(r.due)
	}
	return deadline
}

// WatchesMedia reports whether [Flowing] and [KeyFrame] can have an effect now. At rest they cannot,
// so a frame costs no event.
func (m *Machine) WatchesMedia() bool {
	return slices.ContainsFunc(m.upstreams, func(u *upstream) bool {
		unproven := !m.config.Publish && u.phase == active && !u.proven
		return unproven || u.stall != nil || !u.leavingAt.IsZero() || m.replacementOf(u) != nil
	})
}

// Settled reports whether every upstream carries the stream, and none is missing.
func (m *Machine) Settled() bool {
	isChanging := m.fallback != nil || len(m.recoveries) > 0
	return !isChanging && m.find(func(u *upstream) bool { return u.phase != active }) == nil
}

func (m *Machine) review(e Review) {
	if m.fallback != nil && !m.now.Before(m.fallback.stall.ends) {
		m.dropFallback()
	}

	// First, because it may leave work without an action, and then no further review would come.
	for _, u := range slices.Clone(m.upstreams) {
		if !m.ended && u.stall != nil && !m.now.Before(u.stall.ends) {
			m.endProbation(u)
		}
	}

	if m.config.Publish {
		m.reviewOutputs(e.Targets)
	} else {
		m.reviewInput(e.Targets)
	}
	if len(m.actions) > 0 {
		return // they may change the targets
	}
	m.startRecoveries()
	for _, u := range slices.Clone(m.upstreams) {
		if !m.ended {
			m.advance(u)
		}
	}
}

// advance takes an upstream to its next phase if that is due.
func (m *Machine) advance(u *upstream) {
	isDue := !u.due.IsZero() && !m.now.Before(u.due)
	switch {
	case u.phase == waiting && isDue:
		if m.fallback != nil && m.fallback.origin.IsSameServer(&u.origin) { // the origin has restarted
			m.dropFallback()
		}
		u.phase = opening
		u.askedAt = m.now
		u.due = time.Time{}
		m.do(Open{u.id, u.origin, m.at(u.origin.ID) != u})
	case u.phase == preparing && (isDue || !m.hasActiveBesides(u)):
		m.activate(u)
	}
}

func (m *Machine) opened(u *upstream) {
	if u.phase != opening {
		return
	}
	u.phase = preparing
	u.openedAt = m.now
	if m.hasActiveBesides(u) {
		m.do(Prepare{u.id})
	}
}

func (m *Machine) ready(u *upstream, after time.Duration) {
	if u.phase != preparing {
		return
	}

	if m.config.Publish { // players must not find the origin behind the live stream
		after = max(after, u.rampUp())
	}
	u.dueBy(m.now.Add(after))
}

func (u *upstream) dueBy(latest time.Time) {
	if u.due.IsZero() || latest.Before(u.due) {
		u.due = latest
	}
}

// activate makes an upstream carry the stream. It replaces a player's other upstream.
func (m *Machine) activate(u *upstream) {
	u.phase = active
	u.due = time.Time{}
	m.do(Switch{u.id})
	m.dropFallback()
	if m.config.Publish {
		m.backoff.Reset()
	} else if old := m.current(); old != u {
		m.close(old)
	}
	m.confirmJoin(u)
}

func (m *Machine) confirmJoin(u *upstream) {
	if u.joining {
		u.joining = false
		m.do(Joined{Origin: u.origin})
	}
}

func (m *Machine) flowing(u *upstream) {
	if u.stall != nil {
		u.stall.passed = true
		u.stall.shorten(m.now)
	}
	if !m.config.Publish && u.phase == active && !u.proven {
		u.proven = true
		m.endOutage()
	}
	if next := m.replacementOf(u); next != nil { // the silence is over, and a change could only cost media
		m.close(next)
	}
}

// lose closes an upstream that has failed, and decides what replaces it.
func (m *Machine) lose(u *upstream, cause error) {
	m.close(u)
	if m.config.Publish {
		m.loseOutput(u, cause)
	} else {
		m.loseInput(u, cause)
	}
}

// add plans an upstream, which opens after a delay.
func (m *Machine) add(origin lb.Origin, delay time.Duration) *upstream {
	m.lastID++
	u := &upstream{id: m.lastID, origin: origin, due: m.now.Add(delay)}
	m.upstreams = append(m.upstreams, u)
	return u
}

func (m *Machine) remove(u *upstream) {
	m.upstreams = slices.DeleteFunc(m.upstreams, func(other *upstream) bool { return other == u })
}

func (m *Machine) close(u *upstream) {
	m.remove(u)
	if u.phase != waiting {
		m.do(Close{u.id})
	}
}

func (m *Machine) end(err error) {
	for len(m.upstreams) > 0 {
		m.close(m.upstreams[0])
	}
	if m.fallback != nil {
		m.do(Close{m.fallback.id})
	}
	m.fallback = nil
	m.recoveries = nil
	m.endOutage()
	m.ended = true
	m.do(End{err})
}

func (m *Machine) do(action Action) { m.actions = append(m.actions, action) }

// with calls f for an upstream, unless that is closed.
func (m *Machine) with(id ID, f func(*upstream)) {
	if u := m.byID(id); u != nil {
		f(u)
	}
}

func (m *Machine) find(match func(*upstream) bool) *upstream {
	if i := slices.IndexFunc(m.upstreams, match); i >= 0 {
		return m.upstreams[i]
	}
	return nil
}

func (m *Machine) byID(id ID) *upstream {
	return m.find(func(u *upstream) bool { return u.id == id })
}

func (m *Machine) at(origin lb.OriginID) *upstream {
	return m.find(func(u *upstream) bool { return u.origin.ID == origin })
}

func (m *Machine) hasActiveBesides(u *upstream) bool {
	return m.find(func(other *upstream) bool { return other != u && other.phase == active }) != nil
}
