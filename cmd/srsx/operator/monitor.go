package operator

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
)

func watch(ctx context.Context, c call) error {
	return c.api.Events(ctx, func(event []byte) error {
		if c.wantsJSON() {
			_, err := fmt.Fprintf(c.process.Stdout, "%s\n", event)
			return err
		}
		var e struct{ At, Kind, Stream, Origin, From, Peer, Reason string }
		if err := json.Unmarshal(event, &e); err != nil {
			return fmt.Errorf("event: %w", err)
		}
		line := fmt.Sprintf("%s  %-14s %s", e.At, e.Kind, strings.TrimSpace(e.Stream+" "+e.Origin+e.Peer))
		if e.From != "" {
			line += " from " + e.From
		}
		if e.Reason != "" {
			line += "  (" + e.Reason + ")"
		}
		_, err := fmt.Fprintln(c.process.Stdout, line)
		return err
	})
}

func (b builder) monitorCommand() *cli.Command {
	return b.command("monitor", "show members and origins live", monitor,
		&cli.DurationFlag{Name: "interval", Value: 2 * time.Second, Usage: "time between refreshes"},
		&cli.IntFlag{Name: "count", Usage: "exit after this many refreshes", DefaultText: "never"})
}

func monitor(ctx context.Context, c call) error {
	interval := c.Duration("interval")
	if interval <= 0 {
		return command.UsageErrorf("-interval %s is not above zero", interval)
	}
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for n := 1; ; n++ {
		// One write per refresh, so that the terminal does not flicker.
		var screen bytes.Buffer
		if command.IsTerminal(c.process.Stdout) {
			screen.WriteString("\x1b[H\x1b[2J") // clear the screen
		}
		page := c
		page.process.Stdout, page.process.Stderr = &screen, &screen
		err := page.printList(ctx, "/api/v1/members", "members", columns{"name", "state", "role", "streams", "sessions"})
		if err == nil {
			screen.WriteByte('\n')
			err = page.printList(ctx, "/api/v1/origins", "origins", columns{"id", "state", "weight", "streams", "last_seen"})
		}
		if err == nil {
			_, err = c.process.Stdout.Write(append(screen.Bytes(), '\n'))
		}
		if ctx.Err() != nil {
			return nil // an interrupt is the normal way to exit
		}
		if err != nil || n == c.Int("count") {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}
