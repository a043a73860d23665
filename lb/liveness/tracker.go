// Package liveness is the failure detector for origins. It uses heartbeats, failed dials and
// probes. It reports only transitions between up and down, so heartbeats stay out of the log.
package liveness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/jobs"
)

const (
	// DefaultTTL is the default of [Config.TTL]: three heartbeats of SRS.
	DefaultTTL = 30 * time.Second
	// ProbeTimeout bounds one probe.
	ProbeTimeout = 2 * time.Second

	tick         = 500 * time.Millisecond // long, because wakeups dominate the CPU use of an idle leader
	minBackoff   = tick                   // between probes of a down origin; doubles
	maxBackoff   = 10 * tick              // also after an inconclusive poll of an origin that is up
	suspectPause = tick / 5               // between probes of an origin that peers keep reporting
)

// Prober returns nil when an origin is alive.
type Prober func(ctx context.Context, o lb.Origin) error

// NoProbe is a [Prober] that reaches no origin, so that only heartbeats keep one up.
func NoProbe(context.Context, lb.Origin) error { return lb.ErrNothingToProbe }

// Check probes an origin for [ProbeTimeout]. It returns [ErrInconclusive] if the fault is this peer's.
func (p Prober) Check(ctx context.Context, o lb.Origin) error {
	err := jobs.Attempt(ctx, ProbeTimeout, func(ctx context.Context) error { return p(ctx, o) })
	if lb.IsOwnFault(err) {
		return fmt.Errorf("%w: %w", ErrInconclusive, err)
	}

	return err
}

// Config of a [Tracker]. Zero values mean the defaults.
type Config struct {
	TTL   time.Duration // silence after which an origin is probed; default 30 s
	Probe Prober        // default: [NoProbe]
	// Poll asks the other peers to probe, so that one peer's broken network decides nothing. It
	// returns nil if they agree that the origin is alive, [ErrInconclusive] if they disagree, and
	// another error if it is dead. A call joins one that is still running. If Poll is nil, the local probe decides.
	Poll Prober
	// NeedsProbe reports whether a heartbeat is not enough to bring an origin up, and only starts a probe. Optional.
	NeedsProbe func(lb.OriginID) bool
}

// ErrInconclusive means that an origin keeps its current state.
var ErrInconclusive = errors.New("peers do not agree whether it is alive")

// Tracker watches origins. Its methods are safe for concurrent use.
type Tracker struct {
	config    Config
	propose   func(...fsm.SetUp)
	suspected chan struct{} // capacity 1; wakes Run

	mu      sync.Mutex
	watched map[lb.OriginID]*watch // guarded by mu
	held    []heldVerdict          // guarded by mu; oldest first
	sweptAt time.Time              // guarded by mu; see suspectTheRest

	stalledAt time.Time // guarded by mu; the last report of lb.ErrStalled
}

// Signs are what a tracker has noticed of an origin. The zero value is for one that it does not watch.
type Signs struct {
	Seen   time.Time      // last heartbeat, successful probe or transition, or else the start of the watch
	Beat   time.Time      // last heartbeat; zero: never
	Former lb.Incarnation // the run before this one; may be zero
}

// watch is the liveness state of one origin. Guarded by Tracker.mu.
type watch struct {
	Signs

	origin   lb.Origin
	down     bool
	changed  time.Time // when down last changed
	isHeld   bool      // its verdict waits for others
	isUrgent bool      // an origin has come back since its last probe began
	suspect  error     // reason for an immediate probe, or nil
	probing  bool
	backoff  jobs.Backoff // after a failed probe of a down origin
	nextTry  time.Time    // earliest time of the next probe
	// A report before nextTry gets an early probe, so that a false alarm cannot hide a crash.
	reported  bool // since the last probe started
	nextEarly time.Time
	isAccused bool // the running probe follows a report

	// See evaluatePatiently.
	patience jobs.Patience
	silentAt time.Time // when a probe last timed out while it was up
}

// New returns an empty tracker. It probes only while [Tracker.Run] runs, and calls propose for the
// transitions with no lock held.
func New(propose func(...fsm.SetUp), config Config) *Tracker {
	if config.TTL <= 0 {
		config.TTL = DefaultTTL
	}

	if config.Probe == nil {
		config.Probe = NoProbe
	}

	return &Tracker{
		config: config, propose: propose, suspected: make(chan struct{}, 1), watched: make(map[lb.OriginID]*watch),
	}
}

// Watch adds an origin or updates its incarnation, endpoints and state.
func (t *Tracker) Watch(o lb.Origin) {
	t.mu.Lock()
	defer t.mu.Unlock()

	w := t.watched[o.ID]
	if w == nil || w.origin.Incarnation != o.Incarnation {
		former := cmp.Or(w, &watch{}).origin.Incarnation
		w = &watch{Seen: time.Now(), Former: former, backoff: jobs.Backoff{Min: 2 * minBackoff, Max: maxBackoff}}
		t.watched[o.ID] = w
	}

	if down := o.State == lb.Down; down != w.down {
		if !down && time.Since(w.silentAt) < falseAlarmTime {
			w.patience.Grow(time.Now())
		}

		w.down = down
		w.changed = time.Now()
		w.isUrgent = false
		w.backoff.Reset()
		w.nextTry = time.Now().Add(minBackoff)
		w.Seen = time.Now()
	}

	w.origin = o
}

// Forget stops watching an origin.
func (t *Tracker) Forget(id lb.OriginID) {
	t.mu.Lock()
	defer t.mu.Unlock()

	delete(t.watched, id)
}

// Beat records a heartbeat that arrived at the given time. It brings a down origin up, unless it is
// older than the failure.
func (t *Tracker) Beat(id lb.OriginID, at time.Time) {
	needsProbe := t.config.NeedsProbe != nil && t.config.NeedsProbe(id)

	t.mu.Lock()
	w := t.watched[id]
	if w == nil {
		t.mu.Unlock()

		return
	}

	if at.After(w.Beat) {
		w.Beat = at
	}

	newer := at.After(w.Seen)
	if newer {
		w.Seen = at
	}

	back := w.down && newer
	if back && needsProbe {
		w.isUrgent = true
		t.wake()
	}

	inc := w.origin.Incarnation
	t.mu.Unlock()

	if back && !needsProbe {
		t.decide(fsm.SetUp{ID: id, Incarnation: inc, Up: true, Reason: "heartbeat"})
	}
}

// Of returns the signs of an origin.
func (t *Tracker) Of(id lb.OriginID) Signs {
	t.mu.Lock()
	defer t.mu.Unlock()

	if w := t.watched[id]; w != nil {
		return w.Signs
	}

	return Signs{}
}

// Suspect schedules an immediate probe.
func (t *Tracker) Suspect(id lb.OriginID, reason error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if w := t.watched[id]; w != nil && !w.down {
		if lb.VerdictOf(reason).Has(lb.FaultStalled) {
			t.stalledAt = time.Now()
		}

		w.suspect = reason
		w.reported = true
		t.wake()
	}
}

func (t *Tracker) wake() { jobs.Signal(t.suspected) }

// Check probes an origin now. An inconclusive result counts as alive.
func (t *Tracker) Check(ctx context.Context, o lb.Origin) error {
	err := t.evaluate(ctx, probeTask{origin: o, contested: true})
	if errors.Is(err, ErrInconclusive) {
		return nil
	}

	return err
}

// Run probes until ctx ends and then waits for the running probes.
func (t *Tracker) Run(ctx context.Context) {
	var probes sync.WaitGroup
	defer probes.Wait()

	startProbes := func(ctx context.Context) {
		for _, task := range t.due(time.Now()) {
			probes.Go(func() {
				t.probe(ctx, task)
				t.proposeHeld()

				wasReported := task.early || (task.contested && task.origin.State != lb.Down)
				if wasReported && jobs.Sleep(ctx, suspectPause) {
					t.wake() // for the reports that have arrived since
				}
			})
		}

		if overdue := t.takeHeld(); len(overdue) > 0 {
			probes.Go(func() { t.propose(overdue...) })
		}
	}

	jobs.Run(ctx, jobs.Job{Name: "balancer.probe-origins", Every: tick, Wake: t.suspected, Do: jobs.Func(startProbes)})
}

type probeTask struct {
	origin lb.Origin
	reason error
	// contested means that the origin is down or suspected, so one peer's probe is not enough.
	contested bool
	// early means that polls are paused, so the peers are asked only if the local probe fails or is slow.
	early bool
}

// due returns the origins to probe now, and marks them.
func (t *Tracker) due(now time.Time) []probeTask {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.suspectTheRest()

	var list []probeTask
	for _, w := range t.watched {
		if w.probing || w.isHeld {
			continue
		}

		reason := w.due(now, t.config.TTL)
		switch {
		case reason != nil:
			list = append(list, probeTask{origin: w.origin, reason: reason, contested: w.down || w.suspect != nil})
			w.probing = true
			w.isAccused = w.reported
			w.reported = false
			w.suspect = nil
			w.isUrgent = false
		case w.reported && !w.down && !now.Before(w.nextEarly):
			list = append(list, probeTask{origin: w.origin, reason: w.suspect, early: true})
			w.probing = true
			w.reported = false
			w.nextEarly = now.Add(suspectPause)
		}
	}

	return list
}

// due returns the reason to probe an origin now, or nil.
func (w *watch) due(now time.Time, ttl time.Duration) error {
	switch {
	case !now.After(w.nextTry) && !w.isUrgent:
		return nil
	case w.down:
		return errors.New("down")
	case w.suspect != nil:
		return w.suspect
	case w.origin.Static && now.Sub(w.Seen) > ttl/3:
		return errors.New("probe") // static origins send no heartbeats
	case now.Sub(w.Seen) > ttl:
		return fmt.Errorf("silent for %s", ttl)
	default:
		return nil
	}
}

// probe checks an origin and proposes the transition, if any.
func (t *Tracker) probe(ctx context.Context, task probeTask) {
	err := t.evaluatePatiently(ctx, task)
	if ctx.Err() != nil {
		return
	}

	if !t.recordResult(task, err) {
		return
	}

	reason := "probe answered"
	if err != nil {
		reason = lb.VerdictOf(task.reason).ConfirmedBy(err).Encode()
	}

	t.decide(fsm.SetUp{ID: task.origin.ID, Incarnation: task.origin.Incarnation, Up: err == nil, Reason: reason})
}

// evaluate returns nil if an origin is alive, and ErrInconclusive if that is unknown.
func (t *Tracker) evaluate(ctx context.Context, task probeTask) error {
	if task.contested && t.config.Poll != nil {
		return t.config.Poll(ctx, task.origin)
	}

	// One after the other, a silent probe and its poll would outlast an encoder's wait for its next origin.
	if task.early && t.config.Poll != nil {
		overlap := time.AfterFunc(slowProbe, func() { _ = t.config.Poll(ctx, task.origin) }) // the call below joins it
		defer overlap.Stop()
	}

	err := t.config.Probe.Check(ctx, task.origin)
	suspected := task.contested || task.early
	switch {
	case suspected && task.origin.State != lb.Down && errors.Is(err, lb.ErrNothingToProbe):
		return ErrInconclusive // only missing heartbeats can take it down
	case err == nil, t.config.Poll == nil, errors.Is(err, lb.ErrNothingToProbe):
		return err
	}

	if polled := t.config.Poll(ctx, task.origin); polled != nil {
		return fmt.Errorf("%w; %w", err, polled)
	}

	return nil
}

// recordResult stores a probe's outcome and reports whether it is a transition.
func (t *Tracker) recordResult(task probeTask, err error) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	w := t.watched[task.origin.ID]
	if w == nil || w.origin.Incarnation != task.origin.Incarnation {
		return false
	}

	w.probing = false
	w.isAccused = false
	now := time.Now()
	switch {
	case err == nil:
		w.Seen = now
		w.backoff.Reset()
		return w.down
	case w.down && w.isUrgent:
		t.wake()
		return false
	case w.down:
		w.nextTry = now.Add(w.backoff.Next())
		return false
	case errors.Is(err, ErrInconclusive) && task.early: // this peer's own probes say nothing
		w.nextEarly = now.Add(maxBackoff)
		return false
	case errors.Is(err, ErrInconclusive):
		w.nextTry = now.Add(maxBackoff)
		return false
	default:
		return true
	}
}
