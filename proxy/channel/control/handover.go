package control

import (
	"context"
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
)

// releaseQuestion asks the previous peer, or the predecessor of a hot restart, to end its runner.
type releaseQuestion struct {
	Channel lb.Stream `json:"channel"`
	// Revision is that of the assignment which gives the channel to the caller; 0 in a hot restart.
	Revision uint64 `json:"revision,omitempty"`
	// Abort does not wait for a key frame. Stop ends the stream for its viewers too.
	Abort bool `json:"abort,omitempty"`
	Stop  bool `json:"stop,omitempty"`
}

type releaseAnswer struct {
	Mark []byte `json:"mark,omitempty"` // where the successor continues
}

// release ends a runner for its successor.
func (r *runs) release(ctx context.Context, q releaseQuestion) (a releaseAnswer, _ error) {
	released := r.takeForRelease(q)
	if released == nil {
		return a, nil
	}

	r.logEnd(ctx, q.Channel, "its successor takes over")
	switch {
	case q.Stop:
		released.Stop()
	case q.Abort:
		released.abort()
	default:
		waiting, cancel := context.WithTimeout(ctx, keyFrameTimeout)
		defer cancel()
		r.mu.Lock()
		released.hurry = cancel
		r.mu.Unlock()
		a.Mark = released.Release(waiting)
	}

	return a, nil
}

// hurry ends the releases that wait for a key frame, and reports whether there were any.
func (r *runs) hurry() (found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, current := range r.running {
		if current.hurry != nil {
			current.hurry()
			found = true
		}
	}
	return found
}

// takeForRelease returns nil if there is no runner, or if the question is out of date. The question may
// also arrive before its assignment does, so this peer remembers not to start the channel again.
func (r *runs) takeForRelease(q releaseQuestion) *run {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.catalog.now().assignments[q.Channel]
	hasReturned := q.Revision != 0 && a.Peer == r.config.Group.Self().ID && a.revision > q.Revision
	if hasReturned {
		return nil
	}
	if q.Revision > max(a.revision, r.released[q.Channel]) {
		r.released[q.Channel] = q.Revision
	}
	current := r.running[q.Channel]
	if current == nil || current.isEnding {
		return nil
	}
	current.isEnding = true
	return current
}

// takeoverFor returns the steps that put a new runner on air. The caller holds r.mu.
func (r *runs) takeoverFor(s *snapshot, name lb.Stream) func(context.Context, Runner) {
	a := s.assignments[name]
	q := releaseQuestion{Channel: name, Revision: a.revision}
	isRecent := a.From != "" && time.Since(a.arrived) < handOverTimeout
	switch {
	case r.inherited.has(name):
		r.takeovers.WithLabelValues(takeoverRestart).Inc()
		delay := r.inherited.take(name, r.config.Timing.Pace)
		return func(ctx context.Context, next Runner) {
			jobs.Sleep(ctx, delay)
			prepare(ctx, next)
			if ctx.Err() == nil {
				next.TakeOver(r.inherited.release(ctx, releaseQuestion{Channel: name}))
			}
		}
	case isRecent && a.Lost:
		r.takeovers.WithLabelValues(takeoverLost).Inc()
		return func(ctx context.Context, next Runner) {
			next.ReplaceLost()
			r.abortLost(ctx, next, a.From, q)
		}
	case isRecent:
		r.takeovers.WithLabelValues(takeoverPlanned).Inc()
		return func(ctx context.Context, next Runner) { r.succeed(ctx, next, a.From, q) }
	default:
		return func(_ context.Context, next Runner) { next.TakeOver(nil) }
	}
}

// prepare lets the previous runner go on until the next one has its inputs.
func prepare(ctx context.Context, next Runner) {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	_ = next.Ready(ctx) // it goes on air with the inputs that it has
}

// succeed takes a channel from a peer at a key frame. If that peer falls silent meanwhile, the channel
// goes on air as soon as after any other loss.
func (r *runs) succeed(ctx context.Context, next Runner, peer string, q releaseQuestion) {
	answering, stop := context.WithCancel(ctx)
	go func() {
		defer stop()
		r.awaitSilence(answering, peer, q.Channel)
	}()
	prepare(answering, next)

	var released releaseAnswer
	err := answering.Err()
	if err == nil {
		released, err = ask(answering, r.config.Group, callRelease, peer, q, releaseTimeout)
	}
	stop()
	if ctx.Err() != nil {
		return
	}

	if err != nil {
		next.ReplaceLost()
		r.abortLost(ctx, next, peer, q)
		return
	}
	next.TakeOver(released.Mark)
}

// awaitSilence returns when a peer has not answered for as long as the leader would wait, or ctx ends.
func (r *runs) awaitSilence(ctx context.Context, peer string, name lb.Stream) {
	due := time.Now().Add(r.config.Timing.Silence)
	for time.Now().Before(due) {
		_, err := ask(ctx, r.config.Group, callStatus, peer, []lb.Stream{name}, time.Until(due))
		if !jobs.Sleep(ctx, reportInterval) {
			return
		}
		if err == nil {
			due = time.Now().Add(r.config.Timing.Silence)
		}
	}
}

// abortLost tells a silent peer to stop, for as long as the origin refuses the new runner. That peer
// may be alive without following the log, as when its disk is full.
func (r *runs) abortLost(ctx context.Context, next Runner, peer string, q releaseQuestion) {
	const interval = time.Second
	q.Abort = true
	for ctx.Err() == nil {
		waiting, cancel := context.WithTimeout(ctx, interval)
		isPublished := next.Published(waiting) == nil
		if !isPublished {
			<-waiting.Done()
		}
		cancel()
		if isPublished {
			return
		}

		if _, err := ask(ctx, r.config.Group, callRelease, peer, q, interval); err == nil {
			return
		}
	}
}

// Leave asks the leader to move this peer's channels, and waits until other peers have taken them over.
// It returns earlier when no more of them move. When ctx ends, the successors that have asked get their
// marks at once, which takes up to 0.2 s more. undo offers to run channels again.
func (c *Controller) Leave(ctx context.Context) (undo func()) {
	const poll = 50 * time.Millisecond
	c.reports.isLeaving.Store(true)
	jobs.Signal(c.reports.wake)
	undo = func() { c.reports.isLeaving.Store(false) }
	if c.config.Group.Size() < 2 {
		return undo
	}
	lastMove := time.Now()
	for time.Since(lastMove) < c.config.Timing.Silence {
		names := c.runs.names()
		if len(names) == 0 {
			break
		}
		s := c.catalog.now()
		if slices.ContainsFunc(names, func(name lb.Stream) bool { return s.assignments[name].Peer != c.config.Group.Self().ID }) {
			lastMove = time.Now()
		}
		if !jobs.Sleep(ctx, poll) {
			break
		}
		if len(c.runs.names()) == 0 {
			jobs.Sleep(ctx, 2*poll) // the last mark is still on its way
		}
	}
	if ctx.Err() != nil && c.runs.hurry() {
		time.Sleep(4 * poll)
	}
	return undo
}

// PrepareRestart keeps the leader from moving this peer's channels during a hot restart. Call it before
// Run ends.
func (c *Controller) PrepareRestart(ctx context.Context) {
	if !c.config.Group.IsSingle() {
		c.reports.announceRestart(ctx)
	}
}

// Running returns the channels that run at this peer, for [Controller.Inherit] of its successor.
func (c *Controller) Running() []lb.Stream { return c.runs.names() }

// Inherit makes this process take over the channels that its predecessor still runs. Call it before Run.
func (c *Controller) Inherit(names []lb.Stream, predecessor group.Sender) {
	r := c.runs
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reports.inherits = true
	r.inherited = inheritance{predecessor: predecessor, total: len(names), left: make(map[lb.Stream]bool)}
	for _, name := range names {
		r.inherited.left[name] = true
		r.wanted[name] = time.Now()
	}
}

// inheritance has the channels that the predecessor of a hot restart runs.
type inheritance struct {
	predecessor group.Sender
	left        map[lb.Stream]bool
	total       int
}

func (i *inheritance) has(name lb.Stream) bool { return i.left[name] }

// take removes a channel, and returns how long its takeover waits for those before it.
func (i *inheritance) take(name lb.Stream, pace time.Duration) time.Duration {
	earlier := i.total - len(i.left)
	delete(i.left, name)
	return time.Duration(earlier) * pace
}

// dismissInherited ends the predecessor's channels that this process has not started. The caller holds r.mu.
func (r *runs) dismissInherited(ctx context.Context, s *snapshot) {
	for name := range r.inherited.left {
		_, isDefined := s.definitions[name]
		go r.inherited.release(ctx, releaseQuestion{Channel: name, Abort: isDefined, Stop: !isDefined})
	}
	clear(r.inherited.left)
}

// release returns no mark if the predecessor has exited.
func (i *inheritance) release(ctx context.Context, q releaseQuestion) (mark []byte) {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()

	released, _ := callRelease.AskVia(ctx, i.predecessor, q)

	return released.Mark
}
