package routing

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

const (
	// checkDelay batches the sessions of a dying origin, and lets it close its last socket. A round
	// starts sooner once the origin has shown a failure.
	checkDelay   = 10 * time.Millisecond
	checkTimeout = 2 * time.Second
	// failureMemory is how long a failure explains the end of a connection that is older than it.
	failureMemory = 10 * time.Second
	// maxSetupTime bounds the time that servers give a client from the handshake to connect.
	maxSetupTime = 65 * time.Second
)

var errSilentOrigin = errors.New("no answer to a health check")

// health is this peer's own view of the origins that it uses. It tells a failure from a deliberate
// close. Only the balancer declares an origin down.
type health struct {
	dial    func(ctx context.Context, network, addr string) (net.Conn, error)
	suspect func(lb.OriginID, error)

	mu       sync.Mutex
	byOrigin map[healthKey]*originHealth // guarded by mu
}

// healthKey has the endpoint, because a new incarnation may have another address.
type healthKey struct {
	origin   lb.OriginID
	endpoint string
}

type originHealth struct {
	// Guarded by health.mu.
	next     chan struct{} // closed after the round that has not started yet; may be nil
	asked    bool          // a session waits for that round
	rounds   int           // waiting or running
	watched  bool          // keep the witness between rounds
	failing  bool          // the last round failed
	failedAt time.Time     // last sign of a failure or restart

	running  chan struct{} // full during a round; guards the fields below
	witness  *witness
	maxAge   time.Duration // of a witness, if the origin drops idle clients; else 0
	answered bool          // a check has passed
	greeted  bool          // an RTMP handshake has passed
}

func healthKeyOf(o *lb.Origin) healthKey {
	for _, endpoints := range [][]string{o.Endpoints.RTMP, o.Endpoints.HTTP, o.Endpoints.API} {
		if len(endpoints) > 0 {
			return healthKey{o.ID, endpoints[0]}
		}
	}
	return healthKey{origin: o.ID}
}

// status reports whether the last check failed, and when the last recent failure was.
func (h *health) status(o *lb.Origin) (failing bool, failedAt time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if state := h.byOrigin[healthKeyOf(o)]; state != nil && time.Since(state.failedAt) < failureMemory {
		return state.failing, state.failedAt
	}
	return false, time.Time{}
}

// check returns the status after a round that starts after the call. Callers share rounds. If ctx
// ends first, the origin counts as failing.
func (h *health) check(ctx context.Context, o *lb.Origin) (failing bool, failedAt time.Time) {
	h.mu.Lock()
	state := h.scheduleLocked(ctx, o)
	done := state.next
	state.asked = true
	h.mu.Unlock()
	select {
	case <-done:
		return h.status(o)
	case <-ctx.Done():
		return true, time.Now()
	}
}

// watch starts a round for each origin in use, and forgets the others.
func (h *health) watch(ctx context.Context, inUse map[healthKey]lb.Origin) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for key, state := range h.byOrigin {
		_, state.watched = inUse[key]
		if state.watched || state.rounds > 0 {
			continue
		}
		state.closeWitness()
		if time.Since(state.failedAt) > failureMemory {
			delete(h.byOrigin, key)
		}
	}
	for _, o := range inUse {
		h.scheduleLocked(ctx, &o).watched = true
	}
}

// startWatching starts the first round for an origin, so that a restart shows before the next watch.
func (h *health) startWatching(ctx context.Context, o *lb.Origin) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if state := h.byOrigin[healthKeyOf(o)]; state == nil || !state.watched {
		h.scheduleLocked(ctx, o).watched = true
	}
}

func (h *health) scheduleLocked(ctx context.Context, o *lb.Origin) *originHealth {
	key := healthKeyOf(o)
	state := h.byOrigin[key]
	if state == nil {
		state = &originHealth{running: make(chan struct{}, 1)}
		h.byOrigin[key] = state
	}
	if state.next == nil {
		state.next = make(chan struct{})
		state.rounds++
		go h.round(context.WithoutCancel(ctx), new(*o), state, time.Now())
	}
	return state
}

// awaitRound waits until checkDelay after a round was scheduled, or until the origin shows a failure.
// The caller has filled state.running.
func (h *health) awaitRound(state *originHealth, scheduled time.Time) {
	h.mu.Lock()
	failed := state.failing && !state.failedAt.Before(scheduled)
	asked := state.asked
	h.mu.Unlock()
	if failed {
		return
	}
	var witnessClosed <-chan struct{}
	if asked && state.witness != nil { // a periodic round waits, so that sessions can still ask
		witnessClosed = state.witness.closed
	}
	select {
	case <-witnessClosed:
	case <-time.After(checkDelay - time.Since(scheduled)):
	}
}

func (h *health) round(ctx context.Context, o *lb.Origin, state *originHealth, scheduled time.Time) {
	state.running <- struct{}{}
	defer func() { <-state.running }()
	h.awaitRound(state, scheduled)
	h.mu.Lock()
	defer close(state.next)
	asked := state.asked
	state.next = nil
	state.asked = false
	h.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	// The balancer's probe takes as long as this one, so they overlap.
	early := time.AfterFunc(checkTimeout/2, func() { h.suspect(o.ID, errSilentOrigin) })
	lived, err := h.probe(ctx, o, state)
	restarted := lived > 0
	if restarted && err == nil && !asked && o.Static && lived < maxSetupTime {
		// No session has lost its connection. Unlike SRS, this origin limits the time before connect.
		restarted = false
		state.maxAge = lived * 2 / 3
	}
	if early.Stop() && err != nil && state.answered {
		var delay time.Duration
		if asked { // a session that needs the balancer's verdict reports the origin itself
			delay = proxy.PlayersFirst
		}
		time.AfterFunc(delay, func() { h.suspect(o.ID, err) })
	}
	state.answered = state.answered || err == nil

	h.mu.Lock()
	defer h.mu.Unlock()
	state.failing = err != nil
	if state.failing || restarted {
		state.failedAt = time.Now()
	}
	state.rounds--
	if !state.watched {
		state.closeWitness()
	}
}

// probe pings the witness, or else connects again. lived is the age of a witness that it found
// broken, or 0.
func (h *health) probe(ctx context.Context, o *lb.Origin, state *originHealth) (lived time.Duration, err error) {
	if w := state.witness; w != nil && w.answers.Load() {
		err = w.ping(ctx)
		if err != nil {
			lived = time.Since(w.opened)
		} else if state.maxAge == 0 || time.Since(w.opened) < state.maxAge {
			return 0, nil
		}
	}
	state.closeWitness()
	endpoint := healthKeyOf(o).endpoint
	if endpoint == "" || ctx.Err() != nil {
		return lived, err
	}
	conn, err := h.dial(ctx, "tcp", endpoint)
	if err != nil {
		return lived, err
	}
	if slices.Contains(o.Endpoints.RTMP, endpoint) {
		state.witness, err = newWitness(ctx, conn)
		state.greeted = state.greeted || err == nil
		if state.greeted || ctx.Err() != nil {
			return lived, err
		}
		// The origin is dying, or it never accepts a plain handshake. A second dial tells which.
		conn, err = h.dial(ctx, "tcp", endpoint)
		if err != nil {
			return lived, err
		}
	}
	return lived, conn.Close()
}

func (s *originHealth) closeWitness() {
	if s.witness != nil {
		_ = s.witness.conn.Close()
		s.witness = nil
	}
}
