package replicated

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/lb/load"
	"srsx/lb/rebalance"
)

const (
	// Moves that start in a second, and how many origins add one more. Each move makes all players of a
	// stream connect again, and nothing is urgent.
	manualPace, originsPerManualMove       = 4, 4
	automaticPace, originsPerAutomaticMove = 1, 25
	// automaticRound bounds an automatic plan, in seconds at its pace, because the audiences keep changing.
	automaticRound = 60
	// An automatic rebalance treats an origin only if it was uneven in this many looks in a row, lookInterval
	// apart. A short peak of viewers or CPU then moves nothing.
	automaticLooks = 3
	// flightTime bounds the moves under way, in seconds at the pace. A move waits for a key frame.
	flightTime = 5
	maxSkips   = 20 // listed in the progress
)

// Why the rebalancer leaves a stream where it is, besides [load.Ledger.Obstacle].
const (
	skipResting  = "it has started or moved recently"
	skipSuspect  = "it is suspected of crashing origins"
	skipCanceled = "the rebalance was canceled"
	skipChanged  = "it has ended or moved since the plan"
	skipNoRoom   = "the other origin takes no streams any more"
	skipRefused  = "the other origin did not take it"
)

// rebalancer carries out one plan after the other during a leader's term. It only starts moves that overlap,
// as [fsm.AddCopy] makes them, so a move that fails leaves the stream as it was.
type rebalancer struct {
	node     Node
	snapshot func() *fsm.Snapshot // the latest
	decider  *decider
	rests    *rests
	log      *slog.Logger

	// step is held while a plan is made or moves are started, so that each sees the effects of the last.
	step         jobs.LongLock
	termStarted  time.Time
	lastActivity time.Time // a move, or the last look of a round
	lastLook     time.Time
	lastRelief   time.Time
	looks        int                 // in this round
	uneven       map[lb.OriginID]int // in how many of them

	mu       sync.Mutex // guards the fields below
	progress lb.Rebalance
	shown    []lb.PlannedMove // the last plan that an operator has asked for
	waiting  []transfer
	moving   []transfer
}

// transfer is a planned move.
type transfer struct {
	lb.PlannedMove

	stream lb.Stream
}

func newRebalancer(node Node, snapshot func() *fsm.Snapshot, decider *decider, rests *rests, log *slog.Logger) *rebalancer {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}

	return &rebalancer{node: node, snapshot: snapshot, decider: decider, rests: rests, log: log, termStarted: time.Now(), lastActivity: time.Now()}
}

func (r *rebalancer) handleRebalance(ctx context.Context, q rebalanceRequest) lb.RebalancePlan {
	maxMoves := min(cmp.Or(max(q.MaxMoves, 0), lb.MaxMoves), lb.MaxMoves)
	if !q.Start {
		return r.preview(maxMoves)
	}

	return r.startManual(ctx, maxMoves)
}

// fleet returns the input of a plan. It reads the streams from a snapshot and takes the lock for one at a
// time, so that new streams need not wait for it.
func (r *rebalancer) fleet() rebalance.Fleet {
	d := r.decider
	var f rebalance.Fleet
	var snapshot *fsm.Snapshot
	r.node.View(func(s *fsm.State) {
		d.mu.Lock()
		defer d.mu.Unlock()
		snapshot = r.snapshot()
		f = d.fleetLocked(s)
	})

	for p := range snapshot.Placements() {
		d.mu.Lock()
		d.addStreamLocked(&f, &p)
		d.mu.Unlock()
	}
	return f
}

// preview returns the plan for an operator. It keeps the moves of the last one while they are good.
func (r *rebalancer) preview(maxMoves int) lb.RebalancePlan {
	f := r.fleet()
	r.mu.Lock()
	f.Earlier = r.shown
	r.mu.Unlock()

	plan := rebalance.Plan(f, maxMoves)

	r.mu.Lock()
	defer r.mu.Unlock()
	r.shown = plan.Moves
	return plan
}

func (r *rebalancer) startManual(ctx context.Context, maxMoves int) lb.RebalancePlan {
	r.step.Lock()
	defer r.step.Unlock()

	plan := r.preview(maxMoves)
	plan.ID = r.begin(ctx, plan, lb.Rebalance{})
	return plan
}

// begin replaces the waiting moves. Those under way go on, and count for the new rebalance.
func (r *rebalancer) begin(ctx context.Context, plan lb.RebalancePlan, progress lb.Rebalance) (id uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()

	progress.Started = time.Now()
	progress.ID = max(uint64(progress.Started.UnixMilli()), r.progress.ID+1)
	r.progress = progress
	r.waiting = make([]transfer, len(plan.Moves))
	for i, m := range plan.Moves {
		stream, _ := lb.ParseStream(m.Stream) // a name that does not parse is skipped as unknown
		r.waiting[i] = transfer{m, stream}
	}

	if len(plan.Moves) > 0 {
		r.log.InfoContext(ctx, "rebalance started", "moves", len(plan.Moves), "automatic", progress.Automatic)
	}

	return progress.ID
}

func (r *rebalancer) handleProgress(q progressRequest) lb.Rebalance {
	r.mu.Lock()
	defer r.mu.Unlock()

	if q.Cancel {
		for _, t := range r.waiting {
			r.skipLocked(t, skipCanceled)
		}

		r.waiting = nil
	}

	progress := r.progress
	progress.Pending = len(r.waiting) + len(r.moving)
	progress.Skips = append([]lb.PlannedMove{}, progress.Skips...)
	return progress
}

func (r *rebalancer) skipLocked(t transfer, reason string) {
	r.progress.Skipped++
	if len(r.progress.Skips) < maxSkips {
		t.Reason = reason
		r.progress.Skips = append(r.progress.Skips, t.PlannedMove)
	}
}

// tick runs once a second.
func (r *rebalancer) tick(ctx context.Context) {
	r.step.Lock()
	defer r.step.Unlock()

	if r.handleProgress(progressRequest{}).Pending == 0 {
		isRelieving := r.relieve(ctx)
		if !isRelieving {
			r.planAutomatic(ctx)
		}

		return
	}

	r.lastActivity = time.Now()
	r.looks = 0
	r.settle()
	r.startMoves(ctx)
	if p := r.handleProgress(progressRequest{}); p.Pending == 0 {
		r.log.InfoContext(ctx, "rebalance ended", "moved", p.Moved, "skipped", p.Skipped, "automatic", p.Automatic)
	}
}

// planAutomatic takes the next look, if it is due. The last one of a round starts the moves.
func (r *rebalancer) planAutomatic(ctx context.Context) {
	interval := r.decider.policy().RebalanceInterval
	hasReports := time.Since(r.termStarted) >= lookInterval
	if interval == 0 || !hasReports {
		r.looks = 0
		return
	}

	untilFirstLook := max(interval-(automaticLooks-1)*lookInterval, 0)
	if time.Since(r.lastActivity) < untilFirstLook || time.Since(r.lastLook) < lookInterval {
		return
	}

	if r.looks == 0 {
		r.uneven = make(map[lb.OriginID]int)
	}

	r.looks++
	r.lastLook = time.Now()
	f := r.settledFleet()
	f.Confirm = func(id lb.OriginID) bool {
		if r.uneven[id] == r.looks-1 {
			r.uneven[id]++
		}

		return r.uneven[id] == automaticLooks
	}

	progress := lb.Rebalance{Automatic: true}
	plan := rebalance.Plan(f, automaticRound*paceOf(progress, len(f.Origins)))
	if r.looks < automaticLooks {
		return
	}

	r.looks = 0
	r.lastActivity = time.Now()
	if len(plan.Moves) > 0 {
		r.begin(ctx, plan, progress)
	}
}

// settledFleet leaves out the streams that have started or moved recently, and the origins in their slow start.
func (r *rebalancer) settledFleet() rebalance.Fleet {
	f := r.fleet()
	logTime := r.decider.clock.now()
	for _, o := range f.Origins {
		if logTime.Sub(o.UpSince) < f.Policy.SlowStart {
			f.Closed[o.ID] = true
		}
	}

	snapshot := r.snapshot()
	for i := range f.Streams {
		s := &f.Streams[i]
		p, _ := snapshot.Placement(s.Name)
		if logTime.Sub(p.PlacedAt) < load.YoungAge || time.Since(r.rests.of(s.Name).since) < restTime {
			s.Obstacle = skipResting
		}

		if r.decider.suspects.IsSuspect(s.Name) {
			s.Obstacle = skipSuspect
		}
	}

	return f
}

func paceOf(r lb.Rebalance, origins int) int {
	if r.Automatic {
		return min(automaticPace+origins/originsPerAutomaticMove, movesPerSecond/4)
	}

	return min(manualPace+origins/originsPerManualMove, movesPerSecond/2)
}

// settle counts the moves that have ended.
func (r *rebalancer) settle() {
	snapshot := r.snapshot()

	r.mu.Lock()
	defer r.mu.Unlock()

	r.moving = slices.DeleteFunc(r.moving, func(t transfer) bool {
		p, _ := snapshot.Placement(t.stream)
		switch {
		case p.Generation != t.Generation:
			r.skipLocked(t, skipChanged)
		case p.StateOn(t.To) == lb.Absent:
			r.skipLocked(t, skipRefused)
		case p.StateOn(t.To) == lb.Joining, p.StateOn(t.From) == lb.Leaving:
			return false
		default:
			r.progress.Moved++
		}

		return true
	})
}

// startMoves checks each move again, because the plan may be minutes old.
func (r *rebalancer) startMoves(ctx context.Context) {
	snapshot := r.snapshot()

	r.mu.Lock()
	pace := paceOf(r.progress, snapshot.OriginCount())
	var commands []fsm.Command
	var started []transfer
	for len(r.waiting) > 0 && len(commands) < pace && len(r.moving) < flightTime*pace {
		t := r.waiting[0]
		to, _ := snapshot.Origin(t.To)
		if r.mustWaitLocked(t.stream, &to) {
			break
		}

		r.waiting = r.waiting[1:]
		if obstacle := r.obstacleTo(t, snapshot); obstacle != "" {
			r.skipLocked(t, obstacle)
			continue
		}

		commands = append(commands, fsm.AddCopy{Stream: t.stream, Generation: t.Generation, To: t.To, Incarnation: to.Incarnation, Replaces: t.From})
		started = append(started, t)
		r.moving = append(r.moving, t)
	}
	r.mu.Unlock()

	if len(commands) == 0 {
		return
	}

	_, _ = proposeWithTimeout(ctx, r.node, commands...) // settle reads the results from the state
	for _, t := range started {
		r.rests.put(t.stream, rest{since: time.Now(), origin: t.To, rebalanced: true})
	}

	r.spareFixed(ctx) // for reports that came during the proposal
}

func (r *rebalancer) obstacleTo(t transfer, snapshot *fsm.Snapshot) string {
	p, _ := snapshot.Placement(t.stream)
	to, known := snapshot.Origin(t.To)
	switch {
	case p.Generation != t.Generation, p.StateOn(t.From) != lb.Live, p.StateOn(t.To) != lb.Absent:
		return skipChanged
	case !known, !r.fits(t.stream, &to):
		return skipNoRoom
	}

	d := r.decider

	d.mu.Lock()
	defer d.mu.Unlock()

	from, _ := snapshot.Origin(t.From)
	if d.ledger.Needs(t.stream).NeedsKind && d.kindOf(from) != d.kindOf(to) {
		return load.Fixed
	}

	return d.ledger.Obstacle(&p)
}

// spareFixed cancels the moves that wait for a key frame, if their stream has got a client that they would cut.
func (r *rebalancer) spareFixed(ctx context.Context) {
	snapshot := r.snapshot()
	d := r.decider
	var commands []fsm.Command

	r.mu.Lock()
	d.mu.Lock()
	r.moving = slices.DeleteFunc(r.moving, func(t transfer) bool {
		p, _ := snapshot.Placement(t.stream)
		if p.StateOn(t.To) != lb.Joining || !d.ledger.IsFixed(t.stream) {
			return false
		}

		commands = append(commands, fsm.DropCopy{Stream: t.stream, Generation: t.Generation, Origin: t.To, Failure: load.Fixed})
		r.skipLocked(t, load.Fixed)
		return true
	})

	d.mu.Unlock()

	r.mu.Unlock()

	_, _ = proposeWithTimeout(ctx, r.node, commands...)
}
