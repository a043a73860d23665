package operator

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"srsx/cmd/srsx/command"
	"srsx/lb"
)

// column is a column of a short table.
type column struct {
	header   string
	value    func(row) string
	optional bool // dropped if the terminal is too narrow
	width    int  // set while printing
}

func (c column) of(r row) string { return command.Printable(c.value(r)) }

func optional(c column) column {
	c.optional = true
	return c
}

func field(key string) column {
	return column{header: key, value: func(r row) string { return r.text(key) }}
}

func yesNo(key string) column {
	return column{header: key, value: func(r row) string { return map[any]string{true: "yes", false: "no"}[r[key]] }}
}

// number shows a field multiplied by scale, and nothing for zero.
func number(header, key, format string, scale float64) column {
	return column{header: header, value: func(r row) string {
		n := r.float(key)
		if n == 0 {
			return ""
		}
		return fmt.Sprintf(format, n*scale)
	}}
}

func streamName() column {
	return column{header: "stream", value: func(r row) string {
		if stream, err := lb.ParseStream(r.text("stream")); err == nil {
			return stream.Short()
		}
		return r.text("stream")
	}}
}

func timeAgo(header, key string) column {
	return column{header: header, value: func(r row) string {
		at, err := time.Parse(time.RFC3339, r.text(key))
		if err != nil || at.IsZero() {
			return ""
		}
		return relative(time.Since(at))
	}}
}

// relative returns "5s ago" or "in 10m". Less than a second ahead is a difference of clocks.
func relative(since time.Duration) string {
	format := "%d%s ago"
	if since <= -time.Second {
		format = "in %d%s"
	}
	const day = 24 * time.Hour
	d := since.Abs()
	switch {
	case d < 2*time.Minute:
		return fmt.Sprintf(format, d/time.Second, "s")
	case d < 2*time.Hour:
		return fmt.Sprintf(format, d.Round(time.Minute)/time.Minute, "m")
	case d < 2*day:
		return fmt.Sprintf(format, d.Round(time.Hour)/time.Hour, "h")
	default:
		return fmt.Sprintf(format, d.Round(day)/day, "d")
	}
}

// originNames has the names of origins by id.
type originNames map[string]string

// originNames adds the id to a name that several origins share. It is empty for wide tables.
func (c call) originNames(ctx context.Context) originNames {
	if !command.WantsShort(c.Context) {
		return nil
	}
	origins, _ := c.fetch(ctx, originsPath, "origins") // the request for the table reports errors
	names := make(originNames)
	uses := make(map[string]int)
	for _, o := range origins.rows {
		uses[nameOfOrigin(o)]++
	}
	for _, o := range origins.rows {
		id := o.text("id")
		name := nameOfOrigin(o)
		names[id] = name
		if uses[name] > 1 {
			names[id] += " (" + id + ")"
		}
	}
	return names
}

func nameOfOrigin(o row) string { return o.text("name") }

// column shows the origin whose id is in a field.
func (n originNames) column(key string) column {
	return column{header: key, value: func(r row) string { return cmp.Or(n[r.text(key)], r.text(key+"_name"), r.text(key)) }}
}
