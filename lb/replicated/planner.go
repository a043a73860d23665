package replicated

import (
	"context"
	"slices"

	"srsx/fsm"
	"srsx/lb"
)

// planner asks the leader for what needs the loads: choices, plans and rebalances.
type planner struct{ *core }

type explainRequest struct {
	lb.Want

	Peer string `json:",omitempty"` // that asks
	// Reserve counts the stream on the chosen origin until it has moved there.
	Reserve bool `json:",omitempty"`
}

// Explain implements lb.Balancer. It asks the leader, which knows the loads, and
// falls back to the local state.
func (pl *planner) Explain(ctx context.Context, w lb.Want) (lb.Explanation, error) {
	return pl.explain(ctx, explainRequest{Want: w, Peer: pl.self.Peer})
}

func (pl *planner) explain(ctx context.Context, request explainRequest) (e lb.Explanation, err error) {
	node, err := pl.log.running()
	if err != nil {
		return e, err
	}

	e, err = askLeader(ctx, pl.log, callExplain, request)
	if err != nil {
		e = newDecider(pl.policy.Load, noLimits).explain(node, request)
	}

	return e, nil
}

// Displace implements lb.Balancer.
func (pl *planner) Displace(ctx context.Context, l lb.Lease, w lb.Want) error {
	if pl.replica.alone.Load() != nil { // its own verdict on the origin comes soon
		return undecided(lb.ErrAlone)
	}

	w.Avoid = slices.Concat(w.Avoid, []lb.OriginID{l.Origin.ID})
	explanation, err := pl.explain(ctx, explainRequest{Want: w, Peer: pl.self.Peer, Reserve: true})
	if err != nil {
		return err
	}

	p := explanation.Placed
	if p == nil || p.Origin != l.Origin.ID {
		return translate(fsm.ErrStale)
	}

	if p.Found() {
		return translate(fsm.ErrFound)
	}

	chosen := slices.IndexFunc(explanation.Candidates, func(c lb.Candidate) bool { return c.Chosen })
	if chosen < 0 {
		return lb.ErrNoOrigin
	}

	to, _ := pl.replica.snapshot.Load().Origin(explanation.Candidates[chosen].Origin)
	return pl.log.propose(ctx, fsm.Move{Stream: w.Stream, To: to.ID, Incarnation: to.Incarnation})
}

type planRequest struct {
	Origin lb.OriginID
	Limit  int `json:"Most"`
}

// PlanDrain implements lb.Balancer, with the same fallback as Explain.
func (pl *planner) PlanDrain(ctx context.Context, id lb.OriginID, limit int) (shifts []lb.Shift, err error) {
	node, err := pl.log.running()
	if err != nil {
		return nil, err
	}

	if _, known := pl.replica.snapshot.Load().Origin(id); !known {
		return nil, lb.ErrNotFound
	}

	request := planRequest{id, limit}
	shifts, err = askLeader(ctx, pl.log, callPlanDrain, request)
	if err != nil {
		shifts = newDecider(pl.policy.Load, noLimits).planDrain(node, request)
	}

	return shifts, nil
}

// Capacity implements lb.Balancer. It does not wait for an election, because the console polls it.
func (pl *planner) Capacity(ctx context.Context) (c lb.Capacity, err error) {
	err = pl.log.Decisive()
	if err != nil {
		return c, err
	}

	return askLeader(ctx, pl.log, callCapacity, nil)
}

// rebalanceRequest asks the leader for a plan.
type rebalanceRequest struct {
	MaxMoves int
	Start    bool
}

// progressRequest asks the leader for the progress of its rebalance.
type progressRequest struct{ Cancel bool }

// PlanRebalance implements lb.Balancer.
func (pl *planner) PlanRebalance(ctx context.Context, maxMoves int) (plan lb.RebalancePlan, err error) {
	plan, err = askLeader(ctx, pl.log, callRebalance, rebalanceRequest{MaxMoves: maxMoves})
	if err != nil || plan.Unmeasured == 0 || !pl.log.sleep(ctx, usageInterval+reportInterval/2) {
		return plan, err
	}

	return askLeader(ctx, pl.log, callRebalance, rebalanceRequest{MaxMoves: maxMoves})
}

// StartRebalance implements lb.Balancer.
func (pl *planner) StartRebalance(ctx context.Context, maxMoves int) (plan lb.RebalancePlan, err error) {
	_, err = pl.PlanRebalance(ctx, maxMoves) // it waits for the audiences of new streams
	if err != nil {
		return plan, err
	}

	return askLeader(ctx, pl.log, callRebalance, rebalanceRequest{MaxMoves: maxMoves, Start: true})
}

// Rebalance implements lb.Balancer.
func (pl *planner) Rebalance(ctx context.Context) (lb.Rebalance, error) {
	return askLeader(ctx, pl.log, callProgress, progressRequest{})
}

// CancelRebalance implements lb.Balancer.
func (pl *planner) CancelRebalance(ctx context.Context) (lb.Rebalance, error) {
	return askLeader(ctx, pl.log, callProgress, progressRequest{Cancel: true})
}
