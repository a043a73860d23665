package health

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/transport/uplink"
)

const (
	// CheckDelay batches the sessions of a dying origin, and lets it close its last socket. A round
	// starts sooner once the origin has shown a failure.
	CheckDelay   = 10 * time.Millisecond
	checkTimeout = 2 * time.Second
	// FailureMemory is how long a failure explains the end of a connection that is older than it.
	FailureMemory = 10 * time.Second
	// maxSetupTime bounds the time that servers give a client from the handshake to connect.
	maxSetupTime = 65 * time.Second
)

var errSilentOrigin = errors.New("no answer to a health check")

// Monitor is this peer's own view of the origins that it uses. It tells a failure from a deliberate
// close. It is safe for concurrent use.
//
// Where it can, it keeps one RTMP connection to an origin and pings that, which is cheaper for the
// origin than a new check.
type Monitor struct {
	checker Checker
	suspect func(lb.OriginID, error)

	mu       sync.Mutex
	byOrigin map[Key]*originHealth // guarded by mu
}

// NewMonitor returns a monitor that reports failing origins to suspect.
func NewMonitor(checker Checker, suspect func(lb.OriginID, error)) *Monitor {
	return &Monitor{checker: checker, suspect: suspect, byOrigin: make(map[Key]*originHealth)}
}

// Key names what a [Monitor] checks. It has the endpoint, because a new incarnation may have another
// address.
type Key struct {
	origin   lb.OriginID
	endpoint string
}

type originHealth struct {
	// Guarded by Monitor.mu.
	next     chan struct{} // closed after the round that has not started yet; may be nil
	asked    bool          // a session waits for that round
	rounds   int           // waiting or running
	watched  bool          // keep conn between rounds
	failing  bool          // the last round failed
	failedAt time.Time     // last sign of a failure or restart
	waitFrom time.Time     // start of the rounds that have had no answer; zero: none

	running  chan struct{} // full during a round; guards the fields below
	conn     *healthConn
	maxAge   time.Duration // of conn, if the origin drops idle clients; else 0
	answered bool          // a check has passed
	greeted  bool          // an RTMP handshake has passed
}

// KeyOf returns the key of an origin.
func KeyOf(o *lb.Origin) Key {
	for _, endpoints := range [][]string{o.Endpoints.RTMP, o.Endpoints.HTTP, o.Endpoints.API} {
		if len(endpoints) > 0 {
			return Key{o.ID, endpoints[0]}
		}
	}
	return Key{origin: o.ID}
}

// Status reports whether the last check failed, and when the last recent failure was.
func (m *Monitor) Status(o *lb.Origin) (failing bool, failedAt time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if state := m.byOrigin[KeyOf(o)]; state != nil && time.Since(state.failedAt) < FailureMemory {
		return state.failing, state.failedAt
	}
	return false, time.Time{}
}

// Wait returns for how long the checks of an origin have had no answer. A refusal is an answer.
func (m *Monitor) Wait(o *lb.Origin) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if state := m.byOrigin[KeyOf(o)]; state != nil && !state.waitFrom.IsZero() {
		return time.Since(state.waitFrom)
	}
	return 0
}

// Ask returns a channel that is closed after a round that starts after the call. Callers share rounds.
func (m *Monitor) Ask(ctx context.Context, o *lb.Origin) <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()

	state := m.scheduleLocked(ctx, o)
	state.asked = true

	return state.next
}

// Watch starts a round for each origin in use, and forgets the others.
func (m *Monitor) Watch(ctx context.Context, inUse map[Key]lb.Origin) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for key, state := range m.byOrigin {
		_, state.watched = inUse[key]
		if state.watched || state.rounds > 0 {
			continue
		}
		state.closeConn()
		if time.Since(state.failedAt) > FailureMemory {
			delete(m.byOrigin, key)
		}
	}
	for _, o := range inUse {
		m.scheduleLocked(ctx, &o).watched = true
	}
}

// StartWatching starts the first round for an origin, so that a restart shows before the next Watch.
func (m *Monitor) StartWatching(ctx context.Context, o *lb.Origin) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if state := m.byOrigin[KeyOf(o)]; state == nil || !state.watched {
		m.scheduleLocked(ctx, o).watched = true
	}
}

func (m *Monitor) scheduleLocked(ctx context.Context, o *lb.Origin) *originHealth {
	key := KeyOf(o)
	state := m.byOrigin[key]
	if state == nil {
		state = &originHealth{running: make(chan struct{}, 1)}
		m.byOrigin[key] = state
	}
	if state.next == nil {
		state.next = make(chan struct{})
		state.rounds++
		go m.round(context.WithoutCancel(ctx), new(*o), state, time.Now())
	}
	return state
}

// awaitRound waits until CheckDelay after a round was scheduled, or until the origin shows a failure.
// The caller has filled state.running.
func (m *Monitor) awaitRound(state *originHealth, scheduled time.Time) {
	m.mu.Lock()
	failed := state.failing && !state.failedAt.Before(scheduled)
	asked := state.asked
	m.mu.Unlock()
	if failed {
		return
	}
	var connClosed <-chan struct{}
	if asked && state.conn != nil { // a periodic round waits, so that sessions can still ask
		connClosed = state.conn.closed
	}
	select {
	case <-connClosed:
	case <-time.After(CheckDelay - time.Since(scheduled)):
	}
}

func (m *Monitor) round(ctx context.Context, o *lb.Origin, state *originHealth, scheduled time.Time) {
	state.running <- struct{}{}
	defer func() { <-state.running }()
	m.awaitRound(state, scheduled)
	m.mu.Lock()
	defer close(state.next)
	asked := state.asked
	state.next = nil
	state.asked = false
	if state.waitFrom.IsZero() {
		state.waitFrom = time.Now()
	}
	m.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	// The balancer's probe takes as long as this one, so they overlap.
	early := time.AfterFunc(checkTimeout/2, func() { m.reportSilence(ctx, o) })
	lived, err := m.probe(ctx, o, state)
	unreported := early.Stop()

	restarted := lived > 0
	mayBeIdleLimit := restarted && err == nil && o.Static && lived < maxSetupTime
	if mayBeIdleLimit && !asked && !m.isAskedSoon(state) {
		// Unlike SRS, this origin limits the time before connect.
		restarted = false
		state.maxAge = lived * 2 / 3
	}

	if unreported && err != nil && state.answered {
		var delay time.Duration
		if asked { // a session that needs the balancer's verdict reports the origin itself
			delay = proxy.PlayersFirst
		}
		time.AfterFunc(delay, func() { m.suspect(o.ID, err) })
	}
	state.answered = state.answered || err == nil

	m.mu.Lock()
	defer m.mu.Unlock()
	state.failing = err != nil
	if state.failing || restarted {
		state.failedAt = time.Now()
	}
	state.rounds--
	if ctx.Err() == nil || state.rounds == 0 {
		state.waitFrom = time.Time{}
	}
	if !state.watched {
		state.closeConn()
	}
}

// isAskedSoon waits for CheckDelay, and reports whether a session has asked for the next round. A
// restart during this round ends sessions too late for them to ask for this one.
func (m *Monitor) isAskedSoon(state *originHealth) bool {
	time.Sleep(CheckDelay)

	m.mu.Lock()
	defer m.mu.Unlock()

	return state.asked
}

// reportSilence reports an origin as soon as its host answers, or else when ctx ends. A host that answers
// has a hung process. One that does not may be behind a short outage, after which TCP delivers everything.
func (m *Monitor) reportSilence(ctx context.Context, o *lb.Origin) {
	_ = m.checker.CheckPort(ctx, uplink.Address(KeyOf(o).endpoint))
	m.suspect(o.ID, errSilentOrigin)
}

// probe pings the open connection, or else connects again. lived is the age of a connection that it
// found broken, or 0.
func (m *Monitor) probe(ctx context.Context, o *lb.Origin, state *originHealth) (lived time.Duration, err error) {
	if c := state.conn; c != nil && c.answers.Load() {
		err = c.ping(ctx)
		age := time.Since(c.opened)
		if err != nil {
			lived = age
		} else if state.maxAge == 0 || age < state.maxAge {
			return 0, nil
		}
	}
	state.closeConn()
	endpoint := KeyOf(o).endpoint
	if endpoint == "" || ctx.Err() != nil {
		return lived, err
	}
	if !slices.Contains(o.Endpoints.RTMP, endpoint) {
		return lived, m.checker.CheckPort(ctx, endpoint)
	}
	conn, err := m.checker.dial(ctx, endpoint)
	if err != nil {
		return lived, err
	}
	state.conn, err = newHealthConn(ctx, conn)
	state.greeted = state.greeted || err == nil
	if state.greeted || ctx.Err() != nil {
		return lived, err
	}
	// The origin is dying, or it never accepts a plain handshake. A second dial tells which.
	return lived, m.checker.CheckPort(ctx, endpoint)
}

func (s *originHealth) closeConn() {
	if s.conn != nil {
		_ = s.conn.conn.Close()
		s.conn = nil
	}
}
