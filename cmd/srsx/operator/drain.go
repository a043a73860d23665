package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/proxy/admin"
)

func (b builder) drainCommand() *cli.Command {
	drain := b.command("drain ID", "take no new streams, and move the others to other origins", drainOrigin,
		&cli.DurationFlag{Name: "deadline", Usage: "time until the remaining sessions are ended, such as 10m", DefaultText: "never"},
		&cli.BoolFlag{Name: "keep", Usage: "move nothing: streams stay until they end, or until the deadline"},
		&cli.BoolFlag{Name: "wait", Usage: "wait until no stream is left, and show progress"},
		&cli.BoolFlag{Name: "skip-found", Usage: "do not wait for streams that came to the origin without srsx"}, timeoutFlag(), yesFlag())
	drain.Description = "RTMP and HTTP clients stay connected. Clients that cannot move, such as\n" +
		"WebRTC, must reconnect: at once, or at the deadline if there is one.\n" +
		"A stream stays if no other origin can take it, or if it came without srsx."
	return drain
}

func timeoutFlag() cli.Flag {
	return &cli.DurationFlag{Name: "timeout", Usage: "time after which -wait fails", DefaultText: "never"}
}

// checkWaitFlags refuses flags that would have no effect.
func (c call) checkWaitFlags() error {
	for _, name := range []string{"timeout", "skip-found"} {
		if c.IsSet(name) && !c.Bool("wait") {
			return command.UsageErrorf("-%s needs -wait", name)
		}
	}
	if c.Duration("timeout") < 0 {
		return command.UsageErrorf("-timeout %s is below zero", c.Duration("timeout"))
	}
	return nil
}

func drainOrigin(ctx context.Context, c call) error {
	if err := c.checkWaitFlags(); err != nil {
		return err
	}
	body := make(row)
	effect := "take no new streams, move the others, and end the rest at the deadline"
	if c.Bool("keep") {
		body["keep"] = true
		effect = "take no new streams; end the others at the deadline"
	}
	if c.IsSet("deadline") {
		body["deadline"] = c.Duration("deadline").String()
		if err := c.confirmEffect(ctx, effect, "-deadline", body.text("deadline")); err != nil {
			return err
		}
	}
	if err := c.send(ctx, "PUT", c.originPath()+"/drain", body); err != nil {
		return err
	}
	var origin drainState
	if c.api.Get(ctx, c.originPath(), &origin) == nil && origin.Moving == nil && !c.Bool("keep") {
		c.note("srsx: warning: the peer runs an older release: the origin keeps its streams")
	}
	if !c.Bool("wait") {
		return nil
	}
	progress := drainProgress{call: c, left: -1, told: make(map[string]string)}
	return c.await(ctx, progress.step) // the drain continues if this command exits
}

// await calls step until nothing is pending, for up to -timeout.
func (c call) await(ctx context.Context, step func(context.Context) (pending string, err error)) error {
	const pollInterval = 250 * time.Millisecond
	timeout := c.Duration("timeout")
	for started := time.Now(); ; {
		pending, err := step(ctx)
		if err != nil || pending == "" {
			return err
		}
		if timeout > 0 && time.Since(started) >= timeout {
			return fmt.Errorf("after %s, origin %s %s", timeout, c.Args().First(), pending)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollInterval):
		}
	}
}

// drainState is the part of an origin that a drain changes.
type drainState struct {
	State          string
	Streams, Found int
	Moving         *bool      // nil from an older peer
	DrainUntil     *time.Time `json:"drain_until"`
}

// originCheck is what the origin itself says.
type originCheck struct {
	Problem   string
	Published []string
}

// drainProgress prints each change of the number of streams, and why some stay.
type drainProgress struct {
	call

	left      int
	explainAt time.Time
	told      map[string]string // reasons by stream
}

func (p *drainProgress) step(ctx context.Context) (pending string, err error) {
	var origin drainState
	err = p.api.Get(ctx, p.originPath(), &origin)
	if err != nil {
		return "", err
	}
	if origin.State == "up" {
		return "", errors.New("the drain was cancelled: the origin takes new streams again")
	}
	moving := origin.Moving != nil && *origin.Moving
	left := origin.Streams - origin.Found
	var check originCheck
	// No deadline ends a found stream, so it counts only until then.
	if overdue := p.IsSet("deadline") && origin.DrainUntil == nil; moving && !overdue && !p.Bool("skip-found") {
		left = origin.Streams
		if left == 0 {
			err = p.api.Get(ctx, p.originPath()+"/check", &check)
			if err != nil {
				return "", err
			}
			left = len(check.Published)
		}
	}
	p.print(left, origin.DrainUntil)
	if left == 0 {
		return "", nil
	}
	if moving && time.Now().After(p.explainAt) {
		p.explain(ctx, check.Published)
	}
	return "still has " + plural(left, "stream") + "; the drain continues", nil
}

// stallTime without progress makes -wait ask for the reasons.
const stallTime = 2 * time.Second

func (p *drainProgress) print(left int, until *time.Time) {
	if left == p.left {
		return
	}
	line := plural(left, "stream") + " left"
	if until != nil && left > 0 {
		line += ", ended at " + until.Local().Format(time.TimeOnly)
	}
	_ = command.Print(p.Context, line+"\n", row{"streams": left, "drain_until": until})
	p.left = left
	p.explainAt = time.Now().Add(stallTime)
}

// explain gives each reason once. unplaced are streams that only the origin lists.
func (p *drainProgress) explain(ctx context.Context, unplaced []string) {
	p.explainAt = time.Now().Add(stallTime)
	tell := func(stream, reason string) {
		if reason != "" && p.told[stream] != reason {
			p.told[stream] = reason
			p.note("%s stays: %s", stream, reason)
		}
	}
	plan, _ := p.fetch(ctx, p.originPath()+"/plan?count=20", "streams") // the next step reports errors
	for _, r := range plan.rows {
		tell(r.text("display"), r.text("reason"))
	}
	for _, stream := range unplaced {
		tell(stream, "the origin still lists a publisher")
	}
}

func readyOrigin(ctx context.Context, c call) error {
	err := c.checkWaitFlags()
	if err == nil && c.Bool("wait") {
		err = awaitOrigin(ctx, c)
	}
	if err != nil {
		return err
	}
	return c.send(ctx, "PUT", c.originPath()+"/ready", struct{}{})
}

// awaitOrigin waits until the origin answers, and the run that answers is the registered one.
func awaitOrigin(ctx context.Context, c call) error {
	var told string
	return c.await(ctx, func(ctx context.Context) (string, error) {
		var check originCheck
		err := c.api.Get(ctx, c.originPath()+"/check", &check)
		if refused, ok := errors.AsType[*admin.CallError](err); ok && refused.Status == http.StatusMethodNotAllowed {
			return "", errors.New("the peer runs an older release, which does not support -wait")
		}
		if check.Problem != "" && check.Problem != told {
			told = check.Problem
			c.note("waiting: origin %s %s", c.Args().First(), told)
		}
		return check.Problem, err
	})
}
