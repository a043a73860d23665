package operator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
)

func (b builder) originCommand() *cli.Command {
	return &cli.Command{Name: "origin", Usage: "list, drain and remove the media servers behind srsx", Subcommands: []*cli.Command{
		b.command("list", "list the origins", listOrigins),
		b.command("inspect ID", "show one origin", inspectOrigin),
		b.drainCommand(),
		b.command("ready ID", "end a drain: the origin takes new streams again", readyOrigin,
			&cli.BoolFlag{Name: "wait", Usage: "first wait until the origin answers and has registered"}, timeoutFlag()),
		b.destructive("remove ID", "forget an origin and end its sessions",
			saying("the origin is removed", func(ctx context.Context, c call) error {
				return c.send(ctx, "DELETE", c.originPath(), nil)
			})),
		b.command("weight ID N", "set an origin's share of new streams", saying("the weight is set", setWeight)),
	}}
}

func (c call) originPath() string { return client.OriginPath(c.Args().First()) }

const originsPath = "/api/v1/origins"

func originColumns() []column {
	state := column{header: "state", value: func(r row) string {
		if until := timeAgo("", "drain_until").value(r); until != "" {
			return r.text("state") + ", deadline " + until
		}
		return r.text("state")
	}}
	product := column{header: "kind", value: func(r row) string { return strings.TrimSpace(r.text("kind") + " " + r.text("version")) }}
	return []column{
		{header: "name", value: nameOfOrigin}, state, field("streams"), field("weight"), field("ip"), product, timeAgo("seen", "last_seen"), field("id"),
	}
}

func inspectOrigin(ctx context.Context, c call) error {
	within := func(header, object, key string) column {
		return column{header: header, value: func(r row) string {
			if inner, ok := r[object].(map[string]any); ok {
				r = inner
			}
			return strings.TrimSuffix(strings.TrimPrefix(r.text(key), "["), "]") // a list
		}}
	}
	short := append(originColumns(), field("service"), field("pid"), timeAgo("came up", "up_since"), yesNo("static"), field("max_streams"),
		yesNo("moving"), yesNo("only_movable"), field("found"),
		within("labels", "", "labels"), within("cpu %", "load", "CPUPercent"), within("host cpu %", "load", "HostCPUPercent"),
		within("connections", "load", "Connections"))
	for _, p := range lb.AnyTrait.Protocols() {
		short = append(short, within(p.String(), "endpoints", p.String()))
	}
	return c.printObject(ctx, c.originPath(), short)
}

// listOrigins also says how to register the first origin, and why a registration was refused.
func listOrigins(ctx context.Context, c call) error {
	origins, err := c.fetch(ctx, originsPath, "origins")
	if err != nil {
		return err
	}
	if command.WantsShort(c.Context) {
		slices.SortStableFunc(origins.rows, func(a, b row) int { return cmp.Compare(nameOfOrigin(a), nameOfOrigin(b)) })
	}
	wide := []string{"id", "device_id", "ip", "state", "weight", "streams", "drain_until", "last_seen"}
	err = c.printListing(origins, "origins", layout{wide, originColumns()})
	for _, o := range origins.rows {
		if o.text("down_code") == admin.DownForTLS {
			c.note("%s is down: %s", nameOfOrigin(o), o.text("why_down"))
		}
	}

	var answer struct {
		Refused   []client.RefusedRegistration
		Heartbeat string
	}
	_ = c.api.Get(ctx, "/api/v1/registrations/refused", &answer) // only for notes: the list is printed already
	if len(origins.rows) == 0 && !origins.isStale() {
		c.noteHeartbeat(answer.Heartbeat)
	}
	for _, r := range answer.Refused {
		c.note("%s", r)
		c.note("  to allow it: %s", r.Remedy)
	}
	return err
}

func (c call) noteHeartbeat(block string) {
	if block == "" || c.wantsJSON() {
		return
	}
	const advice = "\nNo origin is registered. Add this to each srs.conf, with its own device_id,\nand restart SRS:\n\n"
	for line := range strings.SplitSeq(advice+block, "\n") {
		c.note("%s", line)
	}
}

func setWeight(ctx context.Context, c call) error {
	n, err := strconv.ParseUint(c.Args().Get(1), 10, 32)
	if err != nil {
		return command.UsageErrorf("weight %q is not a number", c.Args().Get(1))
	}
	return c.send(ctx, "PUT", c.originPath()+"/weight", map[string]uint64{"weight": n})
}

func (b builder) planCommand() *cli.Command {
	return &cli.Command{Name: "plan", Usage: "preview a drain or a rebalance", Subcommands: []*cli.Command{
		b.command("drain ID", "show where streams would go, and which clients would be cut", planDrain),
		b.planRebalanceCommand(),
	}}
}

func planDrain(ctx context.Context, c call) error {
	path := c.originPath() + "/plan"
	if c.wantsJSON() {
		return c.send(ctx, "GET", path, nil)
	}
	var plan struct {
		Total    int
		Unplaced int            `json:"homeless"`
		ByOrigin map[string]int `json:"takers"`
		Streams  []row
		Fixed    clientList `json:"cannot_move"`
	}
	answer, err := c.ask(ctx, "GET", path, nil, &plan)
	if err != nil {
		return err
	}

	c.noteWarnings(answer)
	names := c.originNames(ctx)
	var shares []string
	for _, id := range slices.Sorted(maps.Keys(plan.ByOrigin)) {
		shares = append(shares, fmt.Sprintf("%d to %s", plan.ByOrigin[id], cmp.Or(names[id], id)))
	}
	if plan.Unplaced > 0 {
		shares = append(shares, fmt.Sprintf("%d to no origin", plan.Unplaced))
	}
	if more := plan.Total - len(plan.Streams); more > 0 {
		shares = append(shares, fmt.Sprintf("%d not looked at", more))
	}
	_ = c.printLine(strings.TrimSuffix(plural(plan.Total, "stream")+": "+strings.Join(shares, ", "), ": "))
	if len(plan.Streams) > 0 {
		c.printTable(layout{[]string{"stream", "to", "reason"}, []column{streamName(), names.column("to"), field("reason")}}, plan.Streams)
	}
	for _, line := range plan.Fixed.lines("cannot move") {
		c.note("%s", line)
	}
	return nil
}
