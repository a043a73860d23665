package replicated

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/rebalance"
)

// rebalanceRequest asks the leader for a plan.
type rebalanceRequest struct {
	MaxMoves int
	Start    bool
}

// progressRequest asks the leader for the progress of its rebalance.
type progressRequest struct{ Cancel bool }

// PlanRebalance implements lb.Balancer.
func (b *Balancer) PlanRebalance(ctx context.Context, maxMoves int) (plan lb.RebalancePlan, err error) {
	err = b.askAboutLoads(ctx, requestRebalance, rebalanceRequest{MaxMoves: maxMoves}, &plan)
	if err != nil || plan.Unmeasured == 0 || !wait(ctx, b, time.After(usageInterval+reportInterval/2)) {
		return plan, err
	}
	plan = lb.RebalancePlan{}
	err = b.askAboutLoads(ctx, requestRebalance, rebalanceRequest{MaxMoves: maxMoves}, &plan)
	return plan, err
}

// StartRebalance implements lb.Balancer.
func (b *Balancer) StartRebalance(ctx context.Context, maxMoves int) (plan lb.RebalancePlan, err error) {
	err = b.CanMove()
	if err != nil {
		return plan, err
	}
	_, err = b.PlanRebalance(ctx, maxMoves) // it waits for the audiences of new streams
	if err != nil {
		return plan, err
	}
	err = b.askAboutLoads(ctx, requestRebalance, rebalanceRequest{MaxMoves: maxMoves, Start: true}, &plan)
	return plan, err
}

// Rebalance implements lb.Balancer.
func (b *Balancer) Rebalance(ctx context.Context) (r lb.Rebalance, err error) {
	err = b.askAboutLoads(ctx, requestProgress, progressRequest{}, &r)
	return r, err
}

// CancelRebalance implements lb.Balancer.
func (b *Balancer) CancelRebalance(ctx context.Context) (r lb.Rebalance, err error) {
	err = b.askAboutLoads(ctx, requestProgress, progressRequest{Cancel: true}, &r)
	return r, err
}

func (l *leader) handleRebalance(ctx context.Context, r rebalanceRequest) lb.RebalancePlan {
	maxMoves := min(cmp.Or(max(r.MaxMoves, 0), lb.MaxMoves), lb.MaxMoves)
	if !r.Start {
		return l.rebalancer.preview(maxMoves)
	}
	return l.rebalancer.startManual(ctx, maxMoves)
}

// fleet returns the input of a plan. It reads the streams from a snapshot and takes the lock for one at a
// time, so that new streams need not wait for it.
func (l *leader) fleet() rebalance.Fleet {
	d := l.decider
	var f rebalance.Fleet
	var snapshot *fsm.Snapshot
	l.node.View(func(s *fsm.State) {
		d.mu.Lock()
		defer d.mu.Unlock()
		snapshot = l.snapshot()
		f = d.fleetLocked(s)
	})

	for p := range snapshot.Placements() {
		d.mu.Lock()
		d.addStreamLocked(&f, &p)
		d.mu.Unlock()
	}
	return f
}

// restTime is how long an automatic rebalance leaves a stream alone after it was moved by choice.
const restTime = 30 * time.Minute

// rests remembers the streams that a rebalance or an operator has moved. Every peer keeps it, so that a new
// leader does not move them back.
type rests struct {
	mu       sync.Mutex // guards the fields below
	byStream map[lb.Stream]rest
	pruned   time.Time
}

type rest struct {
	since      time.Time
	origin     lb.OriginID
	rebalanced bool // known only to the leader of that time
}

// observe leaves out the moves of a drain, since the next rebalance is meant to undo them.
func (r *rests) observe(s *fsm.State, change fsm.Change) {
	starts := change.Kind == fsm.CopyJoining && change.From != ""
	if !starts {
		return
	}
	if from, _ := s.Origin(change.From); from.State == lb.Up {
		r.put(change.Stream, rest{since: time.Now(), origin: change.Origin})
	}
}

func (r *rests) put(stream lb.Stream, next rest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byStream == nil {
		r.byStream = make(map[lb.Stream]rest)
	}
	if time.Since(r.pruned) > restTime {
		maps.DeleteFunc(r.byStream, func(_ lb.Stream, old rest) bool { return time.Since(old.since) > restTime })
		r.pruned = time.Now()
	}
	r.byStream[stream] = next
}

func (r *rests) of(stream lb.Stream) rest {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byStream[stream]
}
