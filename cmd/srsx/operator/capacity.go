package operator

import (
	"context"
	"fmt"
	"strconv"

	"github.com/urfave/cli/v2"
)

const (
	capacityPath    = "/api/v1/capacity"
	megabitsPerByte = 8e-6
)

func (b builder) capacityCommand() *cli.Command {
	return b.command("capacity", "show how much room the origins have left", showCapacity,
		&cli.BoolFlag{Name: "origins", Usage: "show each origin instead"}, &cli.BoolFlag{Name: "edges", Usage: "show each edge instead"})
}

func showCapacity(ctx context.Context, c call) error {
	if c.Bool("edges") {
		return showEdgeLoads(ctx, c)
	}

	key := "pools"
	table := poolLayout()
	if c.Bool("origins") {
		key = "origins"
		table = originLoadLayout()
	}
	l, err := c.fetch(ctx, capacityPath, key)
	if err != nil {
		return err
	}
	isUnknown := false
	for _, r := range l.rows {
		if r["tightest"] == "" && !c.wantsJSON() {
			r["tightest"] = nil // one word each, for scripts
			isUnknown = isUnknown || r["state"] != "down"
		}
	}
	err = c.printListing(l, key, table)
	if isUnknown {
		c.note("to see how full the origins are, give them a limit: -origin-max-connections, -origin-max-mbps or max_streams")
	}

	if key == "pools" && !c.wantsJSON() {
		noteEdges(ctx, c)
	}

	return err
}

func poolLayout() layout {
	canLose := renamed("can lose an origin", yesNo("can_lose_origin"))
	return layout{
		[]string{"name", "origins", "streams", "fullness", "tightest", "can_lose_origin", "fullness_after_loss"},
		[]column{
			{header: "pool", value: field("name").value},
			field("origins"), field("streams"), fullness("full", "fullness"), field("tightest"),
			canLose, fullness("full then", "fullness_after_loss"),
		},
	}
}

func originLoadLayout() layout {
	return layout{
		[]string{"id", "state", "streams", "fullness", "tightest", "cpu_percent", "connections", "max_connections", "bandwidth", "max_bandwidth"},
		[]column{
			field("name"), field("state"), field("streams"), fullness("full", "fullness"), field("tightest"), number("cpu", "cpu_percent", "%.0f%%", 1),
			usedOf("connections", "connections", "%.0f", 1), usedOf("mbit/s", "bandwidth", "%.1f", megabitsPerByte),
		},
	}
}

func (r row) float(key string) float64 {
	n, _ := strconv.ParseFloat(r.text(key), 64) // a missing field is 0
	return n
}

// fullness shows nothing for a row without a known limit.
func fullness(header, key string) column {
	return column{header: header, value: func(r row) string {
		if r.text("tightest") == "" {
			return ""
		}
		return fmt.Sprintf("%.0f%%", 100*r.float(key))
	}}
}

// usedOf shows a field, and its limit if that is known.
func usedOf(header, key, format string, scale float64) column {
	return column{header: header, value: func(r row) string {
		text := fmt.Sprintf(format, r.float(key)*scale)
		if limit := r.float("max_" + key); limit > 0 {
			text += fmt.Sprintf(" of %.0f", limit*scale)
		}
		return text
	}}
}
