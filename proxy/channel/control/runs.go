package control

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/channel"
	"srsx/proxy/channel/camera"
)

// runs starts and stops the runners of this peer.
type runs struct {
	config    *Config
	catalog   *catalog
	reports   *reporter
	takeovers *prometheus.CounterVec
	wake      chan struct{}

	mu        sync.Mutex // guards the fields below, and those of each run
	running   map[lb.Stream]*run
	wanted    map[lb.Stream]time.Time // when a channel on demand last had a viewer
	visits    map[lb.Stream]visit     // of those that a viewer has started at this peer
	released  map[lb.Stream]uint64    // the revision of the assignment that took a channel from this peer
	lastRuns  map[lb.Stream]lastRun
	inherited inheritance
	isClosed  bool
}

// run is one runner, from its start until it has closed its connections.
type run struct {
	Runner

	spec         channel.Spec
	abort        context.CancelFunc
	hurry        context.CancelFunc // ends the wait of a release for its key frame; may be nil
	isEnding     bool
	hasTakenOver bool // the peer before it has stopped, or the origin has decided for this one
}

func newRuns(config *Config, c *catalog, reports *reporter) *runs {
	return &runs{
		config: config, catalog: c, reports: reports, takeovers: newTakeoverCounter(), wake: c.watch(),
		running: make(map[lb.Stream]*run), wanted: make(map[lb.Stream]time.Time), released: make(map[lb.Stream]uint64),
		visits: make(map[lb.Stream]visit), lastRuns: make(map[lb.Stream]lastRun),
	}
}

// job makes the runners match the catalog.
func (r *runs) job(start func(context.Context, channel.Spec) Runner) jobs.Job {
	review := func(ctx context.Context) { r.review(ctx, r.catalog.now(), start) }

	return jobs.Job{Name: "channels.runners", AtStart: true, Next: r.catalog.every(reportInterval), Wake: r.wake, Do: jobs.Func(review)}
}

func (r *runs) review(ctx context.Context, s *snapshot, start func(context.Context, channel.Spec) Runner) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isClosed {
		return
	}
	r.expireDemand()
	maps.DeleteFunc(r.lastRuns, func(name lb.Stream, _ lastRun) bool { return !s.has(name) })
	maps.DeleteFunc(r.released, func(name lb.Stream, revision uint64) bool { return s.assignments[name].revision >= revision })
	for name, current := range r.running {
		if !current.isEnding {
			r.reviewRun(ctx, s, name, current)
		}
	}
	for name := range s.definitions {
		if r.mustStart(s, name) {
			r.begin(ctx, s, name, start)
		}
	}
	r.dismissInherited(ctx, s)
	r.reportRunning(s)
}

func (r *runs) reportRunning(s *snapshot) {
	names := []string{}
	for name := range r.running {
		if s.isOnDemand(name) {
			names = append(names, name.String())
		}
	}

	slices.Sort(names)
	r.reports.running.Store(&names)
}

// reviewRun ends a run, or updates it. A run whose peer cannot reach the leader finds no reason to end.
func (r *runs) reviewRun(ctx context.Context, s *snapshot, name lb.Stream, current *run) {
	definition, isDefined := s.definitions[name]
	a, isAssigned := s.assignments[name]
	hasMoved := isAssigned && a.Peer != r.config.Group.Self().ID
	// Without a leader, a successor that has died would not be replaced.
	isPatient := time.Since(a.arrived) < handOverTimeout || !r.reports.isInContact()
	awaitsSuccessor := hasMoved && a.From == r.config.Group.Self().ID && !a.Lost && isPatient
	switch {
	case hasMoved && !awaitsSuccessor:
		r.logEnd(ctx, name, a.Name+" has taken over")
		current.isEnding = true
		current.abort()
	case !isDefined:
		r.logEnd(ctx, name, "the configuration no longer has it")
		current.stop()
	case r.isOtherShow(current.spec, definition.Spec):
		r.logEnd(ctx, name, "its sources are replaced")
		current.stop()
		if definition.OnDemand {
			r.visits[name] = visit{id: time.Now().UnixNano()}
		}
	case definition.OnDemand && r.wanted[name].IsZero():
		r.logEnd(ctx, name, "it has no viewers")
		r.lastRuns[name] = lastRun{current.spec.Inputs, current.Status().Inputs, time.Now()}
		current.stop()
	default:
		current.update(s.specOf(name))
		if !definition.OnDemand { // if a reload turns that on, its viewers need time to be reported
			r.wanted[name] = time.Now()
		}
	}
}

// isOtherShow reports whether a camera or a guarded channel keeps none of its sources. Within one publication, new
// guests would get the last segments of the old ones.
func (r *runs) isOtherShow(old, next channel.Spec) bool {
	before := sourcesOf(old)
	keepsSource := slices.ContainsFunc(sourcesOf(next), func(in channel.Input) bool { return slices.Contains(before, in) })
	if keepsSource {
		return false
	}

	isCamera := func(in channel.Input) bool { return camera.IsAddress(in.Address.Reveal()) }
	isGuarded := r.config.IsGuarded != nil && r.config.IsGuarded(next.Name)

	return isGuarded || slices.ContainsFunc(before, isCamera)
}

// sourcesOf returns a channel's inputs without its slates.
func sourcesOf(spec channel.Spec) []channel.Input {
	live := slices.DeleteFunc(slices.Clone(spec.Inputs), func(in channel.Input) bool { return in.File != "" })
	if len(live) == 0 {
		return spec.Inputs
	}

	return live
}

func (r *runs) logEnd(ctx context.Context, name lb.Stream, why string) {
	r.config.Log.InfoContext(ctx, "channel stopped", "channel", name.Short(), "why", why)
}

func (r *run) stop() {
	r.isEnding = true
	go r.Stop()
}

func (r *run) update(spec channel.Spec) {
	if !reflect.DeepEqual(spec, r.spec) {
		r.spec = spec
		r.Update(spec)
	}
}

func (r *runs) mustStart(s *snapshot, name lb.Stream) bool {
	isOwn := r.catalog.peerOf(s, name) == r.config.Group.Self().ID && r.released[name] == 0
	isIdle := s.definitions[name].OnDemand && r.wanted[name].IsZero()
	if !isOwn || isIdle || r.running[name] != nil || r.isPaused(s, name) {
		return false
	}
	return r.reports.mayStart() || r.inherited.has(name)
}

// begin starts a run, which outlives ctx.
func (r *runs) begin(ctx context.Context, s *snapshot, name lb.Stream, start func(context.Context, channel.Spec) Runner) {
	ctx, abort := context.WithCancel(context.WithoutCancel(ctx))
	spec := s.specOf(name)
	started := &run{Runner: start(ctx, spec), spec: spec, abort: abort}
	r.running[name] = started
	r.config.Log.InfoContext(ctx, "channel started", "channel", name.Short(), "inputs", len(spec.Inputs), "outputs", len(spec.Outputs))

	takeOver := r.takeoverFor(s, name)
	go func() {
		takeOver(ctx, started)
		r.mu.Lock()
		defer r.mu.Unlock()
		started.hasTakenOver = true
	}()
	go func() {
		<-started.Done()
		abort()
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.running, name)
		if started.isEnding { // a runner that ends by itself starts again at the next review, and not in a loop
			jobs.Signal(r.wake)
		}
	}()
}

// find returns the runner of a channel, or nil if there is none or it is ending.
func (r *runs) find(name lb.Stream) Runner {
	r.mu.Lock()
	defer r.mu.Unlock()
	current := r.running[name]
	if current == nil || current.isEnding {
		return nil
	}
	return current.Runner
}

// names returns the channels that have a runner, sorted.
func (r *runs) names() []lb.Stream {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.SortedFunc(maps.Keys(r.running), lb.Stream.Compare)
}

func (r *runs) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isClosed = true
	for _, current := range r.running {
		current.isEnding = true
		current.abort()
	}
}
