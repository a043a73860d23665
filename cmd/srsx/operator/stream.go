package operator

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/lb"
	"srsx/proxy/admin/client"
)

func (b builder) placementCommand() *cli.Command {
	consistent := &cli.BoolFlag{Name: "consistent", Usage: "include every committed change; needs a majority"}
	return &cli.Command{Name: "placement", Usage: "show and change which origin has a stream", Subcommands: []*cli.Command{
		b.command("list", "list the origin of each stream", listPlacements, consistent,
			&cli.StringFlag{Name: "origin", Usage: "only streams on this origin"},
			&cli.StringFlag{Name: "prefix", Usage: "only streams with this prefix, with or without the vhost"}, startFlag(), countFlag()),
		alias("get", b.command("inspect STREAM", "show which origin has a stream", onPath(placementPath, getPlacement), consistent)),
		b.command("explain STREAM", "show how an origin is chosen for a stream", onPath(placementPath, explain),
			&cli.StringFlag{Name: "protocol", Value: "rtmp", Usage: lb.AnyTrait.List("or")}),
		b.command("move STREAM", "place a stream on another origin while it plays", onPath(placementPath, move),
			&cli.StringFlag{Name: "to", Usage: "device_id or id of the origin"}, yesFlag()),
		b.destructive("forget STREAM", "remove a placement and end its sessions",
			saying("the placement is removed", onPath(placementPath, deletePath))),
		b.command("history STREAM", "list the events of a stream", onPath(placementPath, history)),
		b.command("watch", "follow the events of streams and origins", watch),
	}}
}

// onPath calls do with the API path of what the first argument names.
func onPath(pathOf func(call) (string, error), do func(ctx context.Context, c call, path string) error) action {
	return func(ctx context.Context, c call) error {
		path, err := pathOf(c)
		if err != nil {
			return err
		}

		return do(ctx, c, path)
	}
}

func deletePath(ctx context.Context, c call, path string) error {
	return c.send(ctx, "DELETE", path, nil)
}

func placementPath(c call) (string, error) {
	stream, err := lb.ParseStream(c.Args().First())
	if err != nil {
		return "", command.UsageErrorf("%v", err)
	}

	return client.PlacementPath(stream), nil
}

const (
	placementsPath = "/api/v1/placements"
	sessionsPath   = "/api/v1/sessions"
)

func startFlag() cli.Flag { return &cli.UintFlag{Name: "start", Usage: "skip this many"} }

func countFlag() cli.Flag {
	return &cli.UintFlag{Name: "count", Usage: "list at most this many", DefaultText: "all"}
}

func placementColumns(names originNames) []column {
	origins := column{header: "origin", value: func(r row) string {
		return strings.Join(append([]string{names.column("origin").value(r)}, copiesOf(r, names.column("origin"), " (%s)")...), ", ")
	}}
	return []column{streamName(), origins, yesNo("publishing"), field("sessions"), timeAgo("placed", "placed_at"), field("source")}
}

// copiesOf names the further origins of a placement. It adds a state other than live in the given format.
func copiesOf(placement row, origin column, stateFormat string) (names []string) {
	for _, c := range rowsOf(placement["copies"]) {
		name := origin.value(c)
		if c["state"] != "live" {
			name += fmt.Sprintf(stateFormat, c["state"])
		}
		names = append(names, name)
	}
	return names
}

func listPlacements(ctx context.Context, c call) error {
	l, err := c.fetch(ctx, c.withQuery(placementsPath, "origin", "prefix", "consistent", "start", "count"), "placements")
	if err != nil {
		return err
	}
	if !command.WantsShort(c.Context) {
		for _, r := range l.rows {
			r["source"] = cmp.Or(r.text("source"), "-") // one word each, for scripts
			r["copies"] = cmp.Or(strings.Join(copiesOf(r, field("origin"), ":%s"), ","), "-")
		}
	}
	wide := []string{"stream", "origin", "epoch", "publishing", "sessions", "placed_at", "source", "copies"}
	return c.printListing(l, "placements", layout{wide, placementColumns(c.originNames(ctx))})
}

func getPlacement(ctx context.Context, c call, path string) error {
	return c.printObject(ctx, c.withQuery(path, "consistent"), append(placementColumns(c.originNames(ctx)), field("epoch"), field("cannot_move")))
}

func history(ctx context.Context, c call, path string) error {
	names := c.originNames(ctx)
	return c.printList(ctx, path+"/history", "events", layout{
		[]string{"at", "kind", "origin", "from", "epoch", "reason"},
		[]column{timeAgo("when", "at"), field("kind"), names.column("origin"), names.column("from"), field("reason")},
	})
}

type explanation struct {
	Summary, Do string
	Rule, Pool  string
	Placed      *struct{ Origin string }
	Candidates  []row
}

// headline is the first line of the wide form. Scripts may read its first clause.
func (e explanation) headline() string {
	chosen := "no origin"
	if i := slices.IndexFunc(e.Candidates, func(r row) bool { return r["chosen"] == true }); i >= 0 {
		chosen = e.Candidates[i].text("origin")
	}

	state := "not placed"
	outlook := "it would go to " + chosen
	if e.Placed != nil {
		state = "placed on " + e.Placed.Origin
		outlook = "a new placement would go to " + chosen
	}
	if e.Do != "" {
		outlook = e.Summary + " Next: " + e.Do
	}
	return state + "; " + outlook
}

func explain(ctx context.Context, c call, path string) error {
	path = c.withQuery(path+"/explain", "protocol")
	if c.wantsJSON() {
		return c.send(ctx, "GET", path, nil)
	}
	var e explanation
	if err := c.api.Get(ctx, path, &e); err != nil {
		return err
	}
	if command.WantsShort(c.Context) {
		c.printLabelled("", e.Summary)
		if e.Do != "" {
			c.printLabelled("next: ", e.Do)
		}
		if len(e.Candidates) == 0 {
			return nil
		}
		_ = c.printLine("")
	} else {
		_ = c.printLine(e.headline())
		if slices.ContainsFunc(e.Candidates, func(r row) bool { return r["drawback"] != nil }) {
			c.note("%s", e.Summary) // the scores alone do not explain the choice
		}
	}
	if e.Rule != "" {
		_ = c.printLine("rule " + e.Rule + " wants pool " + e.Pool)
	}
	verdict := column{header: "for a new placement", value: func(r row) string {
		if r["chosen"] == true {
			return "chosen"
		}
		return cmp.Or(r.text("reason"), r.text("drawback"), "eligible")
	}}
	c.printTable(layout{
		[]string{"origin", "score", "chosen", "reason"},
		[]column{c.originNames(ctx).column("origin"), number("score", "score", "%.3f", 1), verdict},
	}, e.Candidates)
	return nil
}

func move(ctx context.Context, c call, path string) error {
	if c.String("to") == "" {
		return command.UsageErrorf("move needs -to ID")
	}
	effect := c.Command.Usage
	if c.isInteractive() {
		l, _ := c.fetch(ctx, path, "") // the move reports errors
		if l.data["cannot_move"] != nil {
			effect = l.data.text("cannot_move")
		}
	}
	if err := c.confirmEffect(ctx, effect, "-to", c.String("to")); err != nil {
		return err
	}

	err := c.send(ctx, "PUT", path, map[string]string{"origin": c.String("to")})
	if err != nil || !command.WantsShort(c.Context) {
		return err
	}

	if moved, _ := c.fetch(ctx, path, ""); moved.data != nil { // the move has succeeded either way
		c.tell("%s is on %s", c.Args().First(), originNames{}.column("origin").value(moved.data))
	}

	return nil
}

func (b builder) streamCommand() *cli.Command {
	return &cli.Command{Name: "stream", Usage: "show the health of live streams, and why one stutters", Subcommands: []*cli.Command{
		b.healthCommand(),
		b.command("inspect STREAM", "say why a stream stutters, and show its media and viewers", inspect),
		b.command("list", "list only the streams that this edge pulls", listPulls),
		b.locateCommand(),
		b.destructive("end STREAM", "end a stream's show now, so that its guests do not get the next one", endShow),
	}}
}

func listPulls(ctx context.Context, c call) error {
	l, err := c.fetch(ctx, "/api/v1/pulls", "streams")
	if err != nil {
		return err
	}
	if len(l.rows) == 0 {
		defer c.note("this list has only what an edge pulls; srsx stream health lists the live streams")
	}
	return c.printListing(l, "pulled streams", layout{
		[]string{"stream", "kind", "from", "viewers", "hit_ratio", "buffer", "started"},
		[]column{
			streamName(), field("kind"), c.originNames(ctx).column("from"), field("viewers"),
			optional(number("hits", "hit_ratio", "%.0f%%", 100)), optional(number("buffer", "buffer", "%.0f kB", 1e-3)), timeAgo("started", "started"),
		},
	})
}

func (b builder) sessionCommand() *cli.Command {
	session := listItem{noun: "session", path: sessionsPath, key: "sessions", names: []string{"id"}, fields: []column{
		field("id"), streamName(), field("kind"), renamed("publishes", yesNo("publish")), field("client"), field("peer"),
		originNames{}.column("origin"), timeAgo("started", "started"),
		number("received", "bytes_in", "%.1f MB", 1e-6), number("sent", "bytes_out", "%.1f MB", 1e-6),
		renamed("admitted by", field("admitted_by")), renamed("key", field("key_id")), renamed("why relayed", field("why_relayed")),
	}}

	return &cli.Command{Name: "session", Usage: "list and disconnect publishers and viewers", Subcommands: []*cli.Command{
		b.command("list", "list the sessions of all peers, up to 20000 of each", listSessions,
			&cli.StringFlag{Name: "stream", Usage: "only sessions of this stream"}, startFlag(), countFlag()),
		b.command("inspect ID", "show one session", session.inspect),
		b.destructive("kick ID", "end a session", saying("the session is ended", kick),
			&cli.StringFlag{Name: "peer", Usage: "peer that has the session", DefaultText: "any"}),
	}}
}

func listSessions(ctx context.Context, c call) error {
	kind := column{header: "kind", value: func(r row) string { return r.text("kind") + map[any]string{true: " in", false: " out"}[r["publish"]] }}
	from := column{header: "client", value: func(r row) string {
		host, _, _ := net.SplitHostPort(r.text("client"))
		return host
	}}

	l, err := c.fetch(ctx, c.withQuery(sessionsPath, "stream", "start", "count"), "sessions")
	if err != nil {
		return err
	}

	table := layout{
		[]string{"id", "peer", "stream", "origin", "kind", "publish", "client", "bytes_in", "bytes_out", "started"},
		[]column{
			field("id"), streamName(), kind, from,
			optional(c.originNames(ctx).column("origin")), optional(field("peer")), timeAgo("started", "started"),
		},
	}
	if slices.ContainsFunc(l.rows, func(r row) bool { return r["key_id"] != nil }) {
		table.wide = append(table.wide, "key_id")
		table.short = append(table.short, field("key_id"))
	}
	return c.printListing(l, "sessions", table)
}

func kick(ctx context.Context, c call) error {
	path := sessionsPath + "/" + url.PathEscape(c.Args().First())
	if peer := c.String("peer"); peer != "" {
		path += "?peer=" + url.QueryEscape(peer)
	}
	return c.send(ctx, "DELETE", path, nil)
}
