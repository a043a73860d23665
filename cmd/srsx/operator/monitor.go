package operator

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/lb/jobs"
)

func watch(ctx context.Context, c call) error {
	c.tell("waiting for events; Ctrl-C stops")

	return c.api.Events(ctx, func(event []byte) error {
		if c.wantsJSON() {
			return c.printJSON(fmt.Appendf(nil, "%s\n", event))
		}
		var e struct {
			At, Kind, Stream, Display, Origin, From, Peer, Verdict, Reason, Input string

			OriginName string `json:"origin_name"`
			FromName   string `json:"from_name"`
		}
		if err := json.Unmarshal(event, &e); err != nil {
			return fmt.Errorf("event: %w", err)
		}
		if at, err := time.Parse(time.RFC3339, e.At); err == nil && command.WantsShort(c.Context) {
			e.At = at.Local().Format(time.TimeOnly)
			e.Stream = cmp.Or(e.Display, e.Stream)
			e.Origin = cmp.Or(e.OriginName, e.Origin)
			e.From = cmp.Or(e.FromName, e.From)
		}
		line := fmt.Sprintf("%s  %-14s %s", e.At, e.Kind, strings.TrimSpace(e.Stream+" "+e.Origin+e.Peer))
		if e.Input != "" {
			line += " to " + e.Input
		}
		if e.From != "" {
			line += " from " + e.From
		}
		if e.Verdict != "" {
			line += " " + e.Verdict
		}
		if e.Reason != "" {
			line += "  (" + e.Reason + ")"
		}
		return c.printLine(line)
	})
}

func (b builder) monitorCommand() *cli.Command {
	return b.command("monitor", "keep the peers and origins on the screen", monitor,
		&cli.DurationFlag{Name: "interval", Value: 2 * time.Second, Usage: "time between refreshes"},
		&cli.IntFlag{Name: "count", Usage: "exit after this many refreshes", DefaultText: "never"})
}

func monitor(ctx context.Context, c call) error {
	interval := c.Duration("interval")
	if interval <= 0 {
		return command.UsageErrorf("-interval %s is not above zero", interval)
	}

	for n := 1; ; n++ {
		next := time.Now().Add(interval)
		err := refresh(ctx, c)
		if ctx.Err() != nil {
			return nil //nolint:nilerr // an interrupt is the normal way to exit
		}
		if err != nil || n == c.Int("count") {
			return err
		}
		if !jobs.Sleep(ctx, time.Until(next)) {
			return nil
		}
	}
}

// refresh prints one screen in one write, so that the terminal does not flicker.
func refresh(ctx context.Context, c call) error {
	var screen bytes.Buffer
	if command.IsTerminal(c.process.Stdout) && !c.wantsJSON() {
		screen.WriteString("\x1b[H\x1b[2J") // clear the screen
	}
	page := c
	page.process.Stdout = &screen
	page.process.Stderr = &screen
	members := layout{[]string{"name", "state", "role", "streams", "sessions"}, membersLayout().short}
	if err := page.printList(ctx, membersPath, "members", members); err != nil {
		return err
	}
	screen.WriteByte('\n')
	origins := layout{[]string{"id", "state", "weight", "streams", "last_seen"}, originColumns()}
	if err := page.printList(ctx, originsPath, "origins", origins); err != nil {
		return err
	}
	_, err := c.process.Stdout.Write(append(screen.Bytes(), '\n'))
	return err
}
