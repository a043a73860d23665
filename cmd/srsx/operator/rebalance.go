package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/lb/jobs"
	"srsx/proxy/admin/client"
)

func (b builder) rebalanceCommand() *cli.Command {
	return b.command("rebalance", "even out the origins with few moves, and cut no client", rebalance, maxMovesFlag(),
		&cli.BoolFlag{Name: "wait", Value: true, Usage: "wait until the moves are over; -wait=false returns at once"}, timeoutFlag(),
		&cli.BoolFlag{Name: "cancel", Usage: "drop the moves of the running rebalance that have not started"})
}

func (b builder) planRebalanceCommand() *cli.Command {
	return b.command("rebalance", "show the moves that would even out the origins", planRebalance, maxMovesFlag())
}

func maxMovesFlag() cli.Flag {
	return &cli.UintFlag{Name: "max-moves", Usage: "move at most this many streams", DefaultText: "as needed"}
}

// maxMoves refuses 0, which the API takes as no limit.
func (c call) maxMoves() (int, error) {
	n := c.Uint("max-moves")
	inRange := n >= 1 && n <= client.MaxMoves
	if c.IsSet("max-moves") && !inRange {
		return 0, command.UsageErrorf("-max-moves %d is not a number from 1 to %d", n, client.MaxMoves)
	}
	return int(n), nil
}

func planRebalance(ctx context.Context, c call) error {
	maxMoves, err := c.maxMoves()
	if err != nil {
		return err
	}
	plan, err := c.api.PlanRebalance(ctx, maxMoves)
	if err != nil {
		return err
	}
	return c.printPlan(plan)
}

func rebalance(ctx context.Context, c call) error {
	maxMoves, err := c.maxMoves()
	err = cmp.Or(err, c.checkWaitFlags())
	if err != nil {
		return err
	}
	if c.Bool("cancel") {
		return cancelRebalance(ctx, c)
	}
	plan, err := c.api.StartRebalance(ctx, maxMoves)
	if err != nil {
		return err
	}
	err = c.printPlan(plan)
	if err != nil || len(plan.Moves) == 0 || !c.Bool("wait") {
		return err
	}
	progress, err := c.awaitRebalance(ctx, plan.ID)
	if err != nil {
		return err
	}
	err = c.printProgress(progress)
	if err == nil && progress.Moved == 0 {
		return errors.New("no stream has moved")
	}
	return err
}

func cancelRebalance(ctx context.Context, c call) error {
	progress, err := c.api.CancelRebalance(ctx)
	if err != nil {
		return err
	}
	return c.printProgress(progress)
}

// awaitRebalance returns when a rebalance has no pending moves. The leader continues if this command exits.
func (c call) awaitRebalance(ctx context.Context, id uint64) (client.Rebalance, error) {
	const noteInterval = 5 * time.Second
	started := time.Now()
	noted := started
	for {
		progress, err := c.api.Rebalance(ctx)
		timeout := c.Duration("timeout")
		switch {
		case err != nil:
			return progress, err
		case progress.ID != id:
			return progress, errors.New("the leader has changed, or another rebalance has replaced this one; srsx plan rebalance shows what is left")
		case progress.Pending == 0:
			return progress, nil
		case timeout > 0 && time.Since(started) >= timeout:
			return progress, fmt.Errorf("after %s, the rebalance goes on with %s; -cancel stops it", timeout, plural(progress.Pending, "move"))
		case time.Since(noted) >= noteInterval:
			noted = time.Now()
			c.note("waiting: %d moved, %d to go", progress.Moved, progress.Pending)
		}
		if !jobs.Sleep(ctx, pollInterval) {
			c.note("the rebalance goes on; srsx rebalance -cancel stops it")
			return progress, ctx.Err()
		}
	}
}

// printData prints a value as the API has sent it.
func (c call) printData(data any) error {
	text, err := json.Marshal(row{"code": 0, "data": data})
	if err != nil {
		return err
	}
	return c.printJSON(append(text, '\n'))
}

func (c call) printPlan(plan client.RebalancePlan) error {
	if c.wantsJSON() {
		return c.printData(plan)
	}
	err := c.printLine(planHeadline(plan))
	var moves []row
	for _, m := range plan.Moves {
		moves = append(moves, row{
			"stream": m.Stream, "from": string(m.From), "from_name": m.FromName, "to": string(m.To), "to_name": m.ToName,
			"load": m.Load, "reason": m.Reason,
		})
	}
	if len(moves) > 0 {
		var names originNames
		c.printTable(layout{
			[]string{"stream", "from", "to", "load", "reason"},
			[]column{streamName(), names.column("from"), names.column("to"), field("load"), optional(field("reason"))},
		}, moves)
	}
	for _, reason := range slices.Sorted(maps.Keys(plan.Staying)) {
		c.note("cannot move: %s (%s)", plural(plan.Staying[reason], "stream"), reason)
	}
	if _, highest := spread(plan, loadAfter); highest > 115 && !plan.Truncated {
		c.note("no further move would even out the load; srsx help rebalance says why")
	}
	if plan.Truncated {
		c.note("the plan has reached its limit of moves; a second rebalance may find more")
	}
	return err
}

func planHeadline(plan client.RebalancePlan) string {
	headline := plural(len(plan.Moves), "move")
	lowest, highest := spread(plan, func(o client.PlannedLoad) float64 { return o.Load })
	if highest == 0 {
		return headline
	}
	headline += fmt.Sprintf(": the origins have %.0f%% to %.0f%% of the mean load", lowest, highest)
	if len(plan.Moves) > 0 {
		lowest, highest = spread(plan, loadAfter)
		headline += fmt.Sprintf(", and then %.0f%% to %.0f%%", lowest, highest)
	}
	return headline
}

func loadAfter(o client.PlannedLoad) float64 { return o.LoadAfter }

// spread returns the load per weight of the emptiest and the busiest origin, in percent of the mean. Both are 0
// without any load.
func spread(plan client.RebalancePlan, loadOf func(client.PlannedLoad) float64) (lowest, highest float64) {
	var levels []float64
	var load, weight float64
	for _, o := range plan.Origins {
		if o.Weight > 0 {
			levels = append(levels, loadOf(o)/float64(o.Weight))
			load += loadOf(o)
			weight += float64(o.Weight)
		}
	}
	if load == 0 {
		return 0, 0
	}
	percent := 100 * weight / load
	return slices.Min(levels) * percent, slices.Max(levels) * percent
}

func (c call) printProgress(progress client.Rebalance) error {
	if c.wantsJSON() {
		return c.printData(progress)
	}
	for _, m := range progress.Skips {
		c.note("skipped %s to %s: %s", m.Display, m.ToName, m.Reason)
	}
	summary := fmt.Sprintf("%d moved, %d skipped", progress.Moved, progress.Skipped)
	if progress.Pending > 0 {
		summary += fmt.Sprintf(", %d under way", progress.Pending)
	}
	return c.printLine(summary)
}
