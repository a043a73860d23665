package control

import (
	"context"
	"slices"
	"time"

	"srsx/lb"
)

const (
	// handOverTimeout is how long a peer goes on with a channel whose new peer does not ask for it.
	handOverTimeout = 10 * time.Second
	readyTimeout    = 3 * time.Second
	// keyFrameTimeout leaves room for the answer within the 5 s that a call through Redis may take.
	keyFrameTimeout = 4 * time.Second
	releaseTimeout  = keyFrameTimeout + time.Second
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

// release ends a runner for its successor, and returns the mark at which that one continues.
func (r *runs) release(ctx context.Context, q releaseQuestion) (mark []byte) {
	released := r.takeForRelease(q)
	if released == nil {
		return nil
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
		mark = released.Release(waiting)
	}
	return mark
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
	hasReturned := q.Revision != 0 && a.Peer == r.config.ID && a.revision > q.Revision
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
		ask := r.inherited.ask
		return func(ctx context.Context, next Runner) {
			sleep(ctx, delay)
			prepare(ctx, next)
			if ctx.Err() == nil {
				next.TakeOver(askPredecessor(ctx, ask, releaseQuestion{Channel: name}).Mark)
			}
		}
	case isRecent && a.Lost:
		r.takeovers.WithLabelValues(takeoverLost).Inc()
		return func(ctx context.Context, next Runner) {
			next.TakeOver(nil)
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
	var released answer
	if answering.Err() == nil {
		released = r.peers.ask(answering, peer, question{Release: &q}, releaseTimeout)
	}
	stop()
	if ctx.Err() != nil {
		return
	}
	next.TakeOver(released.Mark)
	if !released.Understood {
		r.abortLost(ctx, next, peer, q)
	}
}

// awaitSilence returns when a peer has not answered for as long as the leader would wait, or ctx ends.
func (r *runs) awaitSilence(ctx context.Context, peer string, name lb.Stream) {
	due := time.Now().Add(r.config.Timing.Silence)
	for time.Now().Before(due) {
		answered := r.peers.ask(ctx, peer, question{Status: []lb.Stream{name}}, time.Until(due)).Understood
		if !sleep(ctx, reportInterval) {
			return
		}
		if answered {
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
		if isPublished || r.peers.ask(ctx, peer, question{Release: &q}, interval).Understood {
			return
		}
	}
}

// Leave asks the leader to move this peer's channels, and waits until other peers have taken them over.
// It returns earlier when no more of them move. When ctx ends, the successors that have asked get their
// marks at once, which takes up to 0.2 s more. undo offers to run channels again.
func (c *Controller) Leave(ctx context.Context) (undo func()) {
	const poll = 50 * time.Millisecond
	c.isLeaving.Store(true)
	signal(c.reports.wake)
	undo = func() { c.isLeaving.Store(false) }
	if c.config.Group == nil || c.config.Group.Size() < 2 {
		return undo
	}
	lastMove := time.Now()
	for time.Since(lastMove) < c.config.Timing.Silence {
		names := c.runs.names()
		if len(names) == 0 {
			break
		}
		s := c.catalog.now()
		if slices.ContainsFunc(names, func(name lb.Stream) bool { return s.assignments[name].Peer != c.config.ID }) {
			lastMove = time.Now()
		}
		if !sleep(ctx, poll) {
			break
		}
		if len(c.runs.names()) == 0 {
			sleep(ctx, 2*poll) // the last mark is still on its way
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
	if c.config.Group != nil {
		c.reports.announceRestart(ctx)
	}
}

// Running returns the channels that run at this peer, for [Controller.Inherit] of its successor.
func (c *Controller) Running() []lb.Stream { return c.runs.names() }

// Inherit makes this process take over the channels that its predecessor still runs. ask reaches that
// one's [Controller.Answer], and returns nil after a failure. Call it before Run.
func (c *Controller) Inherit(names []lb.Stream, ask func(ctx context.Context, question []byte) []byte) {
	r := c.runs
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inherited = inheritance{ask: ask, total: len(names), left: make(map[lb.Stream]bool)}
	for _, name := range names {
		r.inherited.left[name] = true
		r.wanted[name] = time.Now()
	}
}

// inheritance has the channels that the predecessor of a hot restart runs.
type inheritance struct {
	ask   func(ctx context.Context, question []byte) []byte
	left  map[lb.Stream]bool
	total int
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
		go askPredecessor(ctx, r.inherited.ask, releaseQuestion{Channel: name, Abort: isDefined, Stop: !isDefined})
	}
	clear(r.inherited.left)
}

func askPredecessor(ctx context.Context, ask func(context.Context, []byte) []byte, q releaseQuestion) answer {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	return decodeAnswer(ask(ctx, encode(question{Release: &q})))
}
