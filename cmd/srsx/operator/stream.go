package operator

import (
	"context"
	"fmt"
	"net/url"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/lb"
	"srsx/proxy/admin"
)

func (b builder) placementCommand() *cli.Command {
	consistent := &cli.BoolFlag{Name: "consistent", Usage: "include every committed change; needs a majority"}
	return &cli.Command{Name: "placement", Usage: "list and change the origins of streams", Subcommands: []*cli.Command{
		b.command("list", "list the placements", listPlacements, consistent,
			&cli.StringFlag{Name: "origin", Usage: "only streams on this origin"},
			&cli.StringFlag{Name: "prefix", Usage: "only streams with this prefix, with or without the vhost"}),
		b.command("get STREAM", "show the placement of a stream", onPlacement(getPlacement), consistent),
		b.command("explain STREAM", "show how an origin is chosen for a stream", onPlacement(explain),
			&cli.StringFlag{Name: "protocol", Value: "rtmp", Usage: "rtmp, http, api, srt or rtc"}),
		b.command("move STREAM", "place a stream on another origin; its clients have to reconnect", onPlacement(move),
			&cli.StringFlag{Name: "to", Usage: "id of the origin"}, yesFlag()),
		b.destructive("forget STREAM", "remove a placement and end its sessions", onPlacement(func(ctx context.Context, c call, path string) error {
			return c.send(ctx, "DELETE", path, nil)
		})),
		b.command("history STREAM", "list the events of a stream", onPlacement(func(ctx context.Context, c call, path string) error {
			return c.printList(ctx, path+"/history", "events", columns{"at", "kind", "origin", "from", "epoch", "reason"})
		})),
		b.command("watch", "follow the events of streams and origins", watch),
	}}
}

// onPlacement calls do with the API path of the stream in the first argument.
func onPlacement(do func(ctx context.Context, c call, path string) error) action {
	return func(ctx context.Context, c call) error {
		stream, err := lb.ParseStream(c.Args().First())
		if err != nil {
			return command.UsageErrorf("%v", err)
		}
		return do(ctx, c, admin.PlacementPath(stream))
	}
}

func listPlacements(ctx context.Context, c call) error {
	query := url.Values{}
	for _, name := range []string{"origin", "prefix"} {
		if v := c.String(name); v != "" {
			query.Set(name, v)
		}
	}
	if c.Bool("consistent") {
		query.Set("consistent", "")
	}
	return c.printList(ctx, "/api/v1/placements?"+query.Encode(), "placements",
		columns{"stream", "origin", "epoch", "publishing", "sessions", "placed_at"})
}

func getPlacement(ctx context.Context, c call, path string) error {
	if c.Bool("consistent") {
		path += "?consistent"
	}
	return c.printObject(ctx, path)
}

func explain(ctx context.Context, c call, path string) error {
	path += "/explain?protocol=" + url.QueryEscape(c.String("protocol"))
	if c.wantsJSON() {
		return c.printObject(ctx, path)
	}
	var stream struct {
		Rule, Pool string
		Placed     *struct{ Origin string }
		Candidates []map[string]any
	}
	if err := c.api.Get(ctx, path, &stream); err != nil {
		return err
	}
	if p := stream.Placed; p != nil {
		_, _ = fmt.Fprintf(c.process.Stdout, "placed on %s; a new placement would go where chosen is true\n", p.Origin)
	} else {
		_, _ = fmt.Fprintln(c.process.Stdout, "not placed; it would go where chosen is true")
	}
	if stream.Rule != "" {
		_, _ = fmt.Fprintf(c.process.Stdout, "rule %s wants pool %s\n", stream.Rule, stream.Pool)
	}
	printTable(c.process.Stdout, columns{"origin", "score", "chosen", "reason"}, stream.Candidates)
	return nil
}

func move(ctx context.Context, c call, path string) error {
	if c.String("to") == "" {
		return command.UsageErrorf("move needs -to ID")
	}
	if err := c.confirm(ctx, "-to", c.String("to")); err != nil {
		return err
	}
	return c.send(ctx, "PUT", path, map[string]string{"origin": c.String("to")})
}

func (b builder) streamCommand() *cli.Command {
	return &cli.Command{Name: "stream", Usage: "list the streams of an edge", Subcommands: []*cli.Command{
		b.command("list", "list the streams that this peer pulls once for all their viewers",
			list("/api/v1/pulls", "streams", columns{"stream", "kind", "from", "viewers", "hit_ratio", "buffer", "started"})),
	}}
}

func (b builder) sessionCommand() *cli.Command {
	return &cli.Command{Name: "session", Usage: "list and end sessions", Subcommands: []*cli.Command{
		b.command("list", "list the sessions of all peers", list("/api/v1/sessions", "sessions",
			columns{"id", "peer", "stream", "origin", "kind", "publish", "client", "bytes_in", "bytes_out", "started"})),
		b.destructive("kick ID", "end a session", kick,
			&cli.StringFlag{Name: "peer", Usage: "peer that has the session", DefaultText: "any"}),
	}}
}

func kick(ctx context.Context, c call) error {
	path := "/api/v1/sessions/" + url.PathEscape(c.Args().First())
	if peer := c.String("peer"); peer != "" {
		path += "?peer=" + url.QueryEscape(peer)
	}
	return c.send(ctx, "DELETE", path, nil)
}
