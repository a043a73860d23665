package client

import (
	"context"
	"net/http"
	"strconv"

	"srsx/lb"
)

// The answers about capacity and rebalancing.
//
//nolint:revive // documented in lb
type (
	Capacity      = lb.Capacity
	Pool          = lb.Pool
	OriginLoad    = lb.OriginLoad
	RebalancePlan = lb.RebalancePlan
	PlannedMove   = lb.PlannedMove
	PlannedLoad   = lb.PlannedLoad
	Rebalance     = lb.Rebalance
)

// MaxMoves is the most moves that a rebalance can have.
const MaxMoves = lb.MaxMoves

const rebalancePath = "/api/v1/rebalance"

// Capacity returns how full each pool and each origin is. It needs a leader.
func (c *Client) Capacity(ctx context.Context) (capacity Capacity, err error) {
	err = c.Get(ctx, "/api/v1/capacity", &capacity)
	return capacity, err
}

// PlanRebalance returns the moves that [Client.StartRebalance] would make now, and changes nothing.
// A maxMoves of 0 means the most that a plan can have.
func (c *Client) PlanRebalance(ctx context.Context, maxMoves int) (plan RebalancePlan, err error) {
	err = c.Get(ctx, rebalancePath+"/plan?max_moves="+strconv.Itoa(maxMoves), &plan)
	return plan, err
}

// StartRebalance makes a plan and returns it. The leader carries it out in the background, instead of any
// earlier plan. It is over when [Client.Rebalance] has no pending moves, or has another ID than the plan.
func (c *Client) StartRebalance(ctx context.Context, maxMoves int) (plan RebalancePlan, err error) {
	_, err = c.exchange(ctx, http.MethodPost, rebalancePath, map[string]int{"max_moves": maxMoves}, &plan)
	return plan, err
}

// Rebalance returns the progress of the latest rebalance, also of an automatic one.
func (c *Client) Rebalance(ctx context.Context) (progress Rebalance, err error) {
	err = c.Get(ctx, rebalancePath, &progress)
	return progress, err
}

// CancelRebalance drops the moves that have not started, and returns the progress.
func (c *Client) CancelRebalance(ctx context.Context) (progress Rebalance, err error) {
	_, err = c.exchange(ctx, http.MethodDelete, rebalancePath, nil, &progress)
	return progress, err
}
