package replicated

import (
	"context"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/load"
)

// The calls of this package. Released peers read their JSON, so field names must not change, and an empty
// question stays null.
const (
	callPlace     = group.Call[placeRequest, placeReply](group.Place)
	callExplain   = group.Call[explainRequest, lb.Explanation](group.Explain)
	callRegister  = group.Call[lb.Registration, registerReply](group.Register)
	callReport    = group.Call[report, reportReply](group.SessionReport)
	callPlanDrain = group.Call[planRequest, []lb.Shift](group.PlanDrain)
	callEndings   = group.Call[*group.Nothing, []lb.Event](group.Endings)
	callMoves     = group.Call[moveRequest, uint64](group.Moves)
	callUsage     = group.Call[load.Report, usageReply](group.LoadReport)
	callSeats     = group.Call[seatClaim, seatReply](group.Seats)
	callFixed     = group.Call[fixedReport, group.Nothing](group.FixedStreams)
	callCapacity  = group.Call[*group.Nothing, lb.Capacity](group.Capacity)
	callRebalance = group.Call[rebalanceRequest, lb.RebalancePlan](group.Rebalance)
	callProgress  = group.Call[progressRequest, lb.Rebalance](group.Progress)
	callProbe     = group.Call[probeRequest, bool](group.ConfirmProbe)
)

// handleCalls passes each call to a part of the current leader.
func (ls *leadership) handleCalls() {
	handleAsLeader(ls, callPlace, func(ctx context.Context, l *leader, r placeRequest) (placeReply, error) {
		results, err := l.place(ctx, r.holder, r.wants)
		return placeReply{appliedIndex(l.node), results}, err
	})

	handleAsLeader(ls, callExplain, func(_ context.Context, l *leader, r explainRequest) (lb.Explanation, error) {
		return l.explain(r), nil
	})

	handleAsLeader(ls, callRegister, func(ctx context.Context, l *leader, r lb.Registration) (registerReply, error) {
		return l.registrar.handleRegister(ctx, r), nil
	})

	handleAsLeader(ls, callReport, func(_ context.Context, l *leader, r report) (reportReply, error) {
		return l.handleReport(r), nil
	})

	handleAsLeader(ls, callPlanDrain, func(_ context.Context, l *leader, r planRequest) ([]lb.Shift, error) {
		return l.decider.planDrain(l.node, r), nil
	})

	handleAsLeader(ls, callEndings, func(_ context.Context, l *leader, _ *group.Nothing) ([]lb.Event, error) {
		return l.replica.Endings(), nil
	})

	handleAsLeader(ls, callMoves, func(ctx context.Context, l *leader, r moveRequest) (uint64, error) {
		return l.pacer.handleMoves(ctx, r), nil
	})

	handleAsLeader(ls, callUsage, func(ctx context.Context, l *leader, r load.Report) (usageReply, error) {
		return l.handleUsage(ctx, r), nil
	})

	handleAsLeader(ls, callSeats, func(_ context.Context, l *leader, c seatClaim) (seatReply, error) {
		return l.handleSeats(c), nil
	})

	handleAsLeader(ls, callFixed, func(ctx context.Context, l *leader, r fixedReport) (group.Nothing, error) {
		return l.handleFixed(ctx, r), nil
	})

	handleAsLeader(ls, callCapacity, func(_ context.Context, l *leader, _ *group.Nothing) (lb.Capacity, error) {
		return l.capacity(), nil
	})

	handleAsLeader(ls, callRebalance, func(ctx context.Context, l *leader, r rebalanceRequest) (lb.RebalancePlan, error) {
		return l.rebalancer.handleRebalance(ctx, r), nil
	})

	handleAsLeader(ls, callProgress, func(_ context.Context, l *leader, r progressRequest) (lb.Rebalance, error) {
		return l.rebalancer.handleProgress(r), nil
	})
}

// handleAsLeader answers with group.ErrNotMine unless this peer leads. It waits briefly, because a call can
// arrive between the election and the start of the term.
func handleAsLeader[Q, A any](ls *leadership, call group.Call[Q, A], handle func(context.Context, *leader, Q) (A, error)) {
	call.Handle(ls.log.group, func(ctx context.Context, question Q) (none A, _ error) {
		starting, cancel := context.WithTimeout(ctx, electionWait)
		defer cancel()

		l := ls.awaitTerm(starting)
		if l == nil {
			return none, group.ErrNotMine
		}

		return handle(ctx, l, question)
	})
}

// askLeader is [group.Call.AskLeader] with errors that match lb.ErrUndecided or lb.ErrClosed.
func askLeader[Q, A any](ctx context.Context, log *sharedLog, call group.Call[Q, A], question Q) (answer A, err error) {
	_, err = log.running()
	if err != nil {
		return answer, err
	}

	answer, err = call.AskLeader(ctx, log.group, question)
	if err != nil {
		return answer, undecided(err)
	}

	return answer, nil
}
