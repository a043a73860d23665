package operator

import (
	"cmp"
	"context"
	"slices"

	"github.com/urfave/cli/v2"

	"srsx/lb"
)

const edgeLoadsPath = "/api/v1/capacity/edges"

func (b builder) locateCommand() *cli.Command {
	return b.command("locate STREAM", "show to which edge a viewer is sent, and why", onPath(placementPath, explainEdges),
		&cli.StringFlag{Name: "client", Usage: "IP address of the viewer, for its region"},
		&cli.BoolFlag{Name: "https", Usage: "the viewer asks by HTTPS"})
}

func explainEdges(ctx context.Context, c call, path string) error {
	l, err := c.fetch(ctx, c.withQuery(path+"/edges", "client", "https"), "edges")
	if err != nil {
		return err
	}

	isNamed := func(r row) bool { return r.float("rank") > 0 }
	rank := column{header: "rank", value: func(r row) string {
		if !isNamed(r) {
			return ""
		}

		return r.text("rank")
	}}

	err = c.printEdges(l, layout{
		[]string{"rank", "name", "host", "region", "state", "fullness", "tightest", "why"},
		[]column{rank, field("name"), field("host"), field("region"), fullness("full", "fullness"), field("why")},
	})
	if err != nil || c.wantsJSON() {
		return err
	}

	if c.IsSet("client") {
		c.note("the viewer's region: %s", cmp.Or(l.data.text("region"), "none"))
	}

	if !slices.ContainsFunc(l.rows, isNamed) {
		c.note("no edge with -public-host has room, so the viewer stays at the peer that it asks")
	} else if l.data["guarded"] == true {
		c.note("the stream is guarded, so an edge that already pulls it is not preferred")
	}

	return nil
}

func showEdgeLoads(ctx context.Context, c call) error {
	l, err := c.fetch(ctx, edgeLoadsPath, "edges")
	if err != nil {
		return err
	}

	return c.printEdges(l, edgeLayout())
}

func edgeLayout() layout {
	return layout{
		[]string{"name", "host", "region", "state", "streams", "viewers", "fullness", "tightest", "sessions", "max_sessions", "bandwidth", "max_bandwidth"},
		[]column{
			field("name"), field("host"), field("region"), field("state"), field("streams"), field("viewers"), fullness("full", "fullness"),
			usedOf("sessions", "sessions", "%.0f", 1), usedOf("mbit/s", "bandwidth", "%.1f", megabitsPerByte),
		},
	}
}

func (c call) printEdges(l listing, table layout) error {
	for _, r := range l.rows {
		for key, value := range r {
			if value == "" {
				r[key] = nil // one word each, for scripts
			}
		}
	}

	return c.printListing(l, "edges", table)
}

// noteEdges sums up the edges beside another table, whose rows scripts read.
func noteEdges(ctx context.Context, c call) {
	l, err := c.fetch(ctx, edgeLoadsPath, "edges")
	if err != nil || len(l.rows) == 0 {
		return
	}

	all := len(l.rows)
	up := slices.DeleteFunc(l.rows, func(r row) bool { return r["state"] != lb.EdgeUp })
	c.note("edges with room: %d of %d; srsx edge list shows them", len(up), all)
}
