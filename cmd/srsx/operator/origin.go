package operator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/proxy/admin"
)

func (b builder) originCommand() *cli.Command {
	return &cli.Command{Name: "origin", Usage: "list and manage origins", Subcommands: []*cli.Command{
		b.command("list", "list the origins", listOrigins),
		b.command("inspect ID", "show one origin", func(ctx context.Context, c call) error {
			return c.printObject(ctx, c.originPath())
		}),
		b.command("drain ID", "take no new streams; end the others at the deadline", drainOrigin,
			&cli.DurationFlag{Name: "deadline", Usage: "time until sessions are ended, such as 10m", DefaultText: "never"},
			&cli.BoolFlag{Name: "wait", Usage: "wait until no stream is left, and show progress"}, yesFlag()),
		b.command("ready ID", "take new streams again", func(ctx context.Context, c call) error {
			return c.send(ctx, "PUT", c.originPath()+"/ready", struct{}{})
		}),
		b.destructive("remove ID", "forget an origin and end its sessions", func(ctx context.Context, c call) error {
			return c.send(ctx, "DELETE", c.originPath(), nil)
		}),
		b.command("weight ID N", "set the share of new streams", setWeight),
	}}
}

func (c call) originPath() string { return admin.OriginPath(c.Args().First()) }

// listOrigins prints refused registrations to standard error, so that scripts get only the table.
func listOrigins(ctx context.Context, c call) error {
	cols := columns{"id", "device_id", "ip", "state", "weight", "streams", "drain_until", "last_seen"}
	if err := c.printList(ctx, "/api/v1/origins", "origins", cols); err != nil {
		return err
	}
	var answer struct{ Refused []admin.RefusedRegistration }
	_ = c.api.Get(ctx, "/api/v1/registrations/refused", &answer) // an older peer has no such path
	for _, r := range answer.Refused {
		_, _ = fmt.Fprintf(c.process.Stderr, "%s\n  to allow it: %s\n", r, r.Remedy)
	}
	return nil
}

func setWeight(ctx context.Context, c call) error {
	n, err := strconv.ParseUint(c.Args().Get(1), 10, 32)
	if err != nil {
		return command.UsageErrorf("weight %q is not a number", c.Args().Get(1))
	}
	return c.send(ctx, "PUT", c.originPath()+"/weight", map[string]uint64{"weight": n})
}

func drainOrigin(ctx context.Context, c call) error {
	body := make(map[string]string)
	if c.IsSet("deadline") { // without one, no session is ended
		body["deadline"] = c.Duration("deadline").String()
		if err := c.confirm(ctx, "-deadline", body["deadline"]); err != nil {
			return err
		}
	}
	path := c.originPath()
	if err := c.send(ctx, "PUT", path+"/drain", body); err != nil || !c.Bool("wait") {
		return err
	}
	return awaitDrained(ctx, c, path)
}

// awaitDrained polls until the origin has no streams, and prints each change of their number. The
// drain continues if this command exits.
func awaitDrained(ctx context.Context, c call, path string) error {
	const pollInterval = 500 * time.Millisecond
	for before := -1; ; {
		var origin struct {
			State      string     `json:"state"`
			Streams    int        `json:"streams"`
			DrainUntil *time.Time `json:"drain_until"`
		}
		if err := c.api.Get(ctx, path, &origin); err != nil {
			return err
		}
		if origin.State == "up" {
			return errors.New("the drain was cancelled: the origin takes new streams again")
		}
		if left := origin.Streams; left != before {
			line := plural(left, "stream") + " left"
			if until := origin.DrainUntil; until != nil && left > 0 {
				line += ", ended at " + until.Local().Format(time.TimeOnly)
			}
			_, _ = fmt.Fprintln(c.process.Stdout, line)
			before = left
		}
		if before == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollInterval):
		}
	}
}

func (b builder) planCommand() *cli.Command {
	return &cli.Command{Name: "plan", Usage: "preview a change", Subcommands: []*cli.Command{
		b.command("drain ID", "show where the streams of an origin would go", planDrain),
	}}
}

func planDrain(ctx context.Context, c call) error {
	path := c.originPath() + "/plan"
	if c.wantsJSON() {
		return c.printObject(ctx, path)
	}
	var plan struct {
		Total    int
		Unplaced int            `json:"homeless"`
		ByOrigin map[string]int `json:"takers"`
		Streams  []map[string]any
	}
	if err := c.api.Get(ctx, path, &plan); err != nil {
		return err
	}
	var shares []string
	for _, id := range slices.Sorted(maps.Keys(plan.ByOrigin)) {
		shares = append(shares, fmt.Sprintf("%d to %s", plan.ByOrigin[id], id))
	}
	if plan.Unplaced > 0 {
		shares = append(shares, fmt.Sprintf("%d to no origin", plan.Unplaced))
	}
	if more := plan.Total - len(plan.Streams); more > 0 {
		shares = append(shares, fmt.Sprintf("%d not looked at", more))
	}
	_, _ = fmt.Fprintln(c.process.Stdout, strings.TrimSuffix(plural(plan.Total, "stream")+": "+strings.Join(shares, ", "), ": "))
	if len(plan.Streams) > 0 {
		printTable(c.process.Stdout, columns{"stream", "to", "reason"}, plan.Streams)
	}
	return nil
}
