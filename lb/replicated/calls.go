package replicated

import (
	"context"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/load"
)

// The calls of this package. Peers of the last release read their JSON, so field names must not change, and an empty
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

	workAsLeader(ls, callRegister, (*leader).handleRegister)
	workAsLeader(ls, callMoves, func(l *leader, ctx context.Context, r moveRequest) uint64 { return l.pacer.handleMoves(ctx, r) })
	workAsLeader(ls, callUsage, (*leader).handleUsage)
	workAsLeader(ls, callFixed, (*leader).handleFixed)
	workAsLeader(ls, callRebalance, func(l *leader, ctx context.Context, r rebalanceRequest) lb.RebalancePlan {
		return l.rebalancer.handleRebalance(ctx, r)
	})

	serveAsLeader(ls, callExplain, (*leader).explain)
	serveAsLeader(ls, callReport, (*leader).handleReport)
	serveAsLeader(ls, callSeats, (*leader).handleSeats)
	serveAsLeader(ls, callProgress, func(l *leader, r progressRequest) lb.Rebalance { return l.rebalancer.handleProgress(r) })
	serveAsLeader(ls, callPlanDrain, func(l *leader, r planRequest) []lb.Shift { return l.decider.planDrain(l.node, r) })
	serveAsLeader(ls, callEndings, func(l *leader, _ *group.Nothing) []lb.Event { return l.replica.Endings() })
	serveAsLeader(ls, callCapacity, func(l *leader, _ *group.Nothing) lb.Capacity { return l.capacity() })
}

// workAsLeader is handleAsLeader for an answer that cannot fail.
func workAsLeader[Q, A any](ls *leadership, call group.Call[Q, A], answer func(*leader, context.Context, Q) A) {
	handleAsLeader(ls, call, func(ctx context.Context, l *leader, q Q) (A, error) { return answer(l, ctx, q), nil })
}

// serveAsLeader is the same for one that needs no waiting either.
func serveAsLeader[Q, A any](ls *leadership, call group.Call[Q, A], answer func(*leader, Q) A) {
	handleAsLeader(ls, call, func(_ context.Context, l *leader, q Q) (A, error) { return answer(l, q), nil })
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
