package operator

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/lb/jobs"
)

func (b builder) drainCommand() *cli.Command {
	return b.command("drain ID", "move an origin's streams away, and give it no new ones", drainOrigin,
		&cli.DurationFlag{Name: "deadline", Usage: "time until the remaining sessions are ended, such as 10m", DefaultText: "never"},
		&cli.BoolFlag{Name: "keep", Usage: "move nothing: streams stay until they end, or until the deadline"},
		&cli.BoolFlag{Name: "only-movable", Usage: "leave a stream in place while it has a client that cannot move"},
		&cli.BoolFlag{Name: "wait", Usage: "wait until no stream is left; show progress and the clients that were cut"},
		&cli.BoolFlag{Name: "skip-found", Usage: "do not wait for streams that came to the origin without srsx"}, timeoutFlag(), yesFlag())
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
	if c.Bool("only-movable") {
		if c.Bool("keep") || c.IsSet("deadline") {
			return command.UsageErrorf("-only-movable works with neither -keep nor -deadline")
		}
		body["only_movable"] = true
	}
	if c.IsSet("deadline") {
		body["deadline"] = c.Duration("deadline").String()
		if err := c.confirmEffect(ctx, effect, "-deadline", body.text("deadline")); err != nil {
			return err
		}
	}
	started := time.Now()
	if err := c.send(ctx, "PUT", c.originPath()+"/drain", body); err != nil {
		return err
	}
	if !c.Bool("wait") {
		c.tell("the drain has begun; srsx origin list shows how many streams are left")
		return nil
	}
	progress := drainProgress{call: c, started: started, left: -1, told: make(map[string]bool)}
	err := c.await(ctx, progress.step) // the drain continues if this command exits
	if err != nil {
		progress.printUnfinished(ctx)
		return err
	}
	progress.printFinished(ctx)
	return nil
}

const pollInterval = 250 * time.Millisecond

// await calls step until nothing is pending, for up to -timeout.
func (c call) await(ctx context.Context, step func(context.Context) (pending string, err error)) error {
	timeout := c.Duration("timeout")
	for started := time.Now(); ; {
		pending, err := step(ctx)
		if err != nil || pending == "" {
			return err
		}
		if timeout > 0 && time.Since(started) >= timeout {
			return fmt.Errorf("after %s, %s %s %s", timeout, c.Lineage()[1].Command.Name, c.Args().First(), pending)
		}
		if !jobs.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}

// drainState is the part of an origin that a drain changes.
type drainState struct {
	State          string
	Streams, Found int
	Moving         bool
	DrainUntil     *time.Time `json:"drain_until"`
}

// originCheck is what the origin itself says.
type originCheck struct {
	Problem   string
	Published []string
}

func readyOrigin(ctx context.Context, c call) error {
	hasWaited := false
	err := c.checkWaitFlags()
	if err == nil && c.Bool("wait") {
		hasWaited, err = awaitOrigin(ctx, c)
	}
	if err != nil {
		return err
	}

	err = c.send(ctx, "PUT", c.originPath()+"/ready", struct{}{})
	if err != nil {
		return err
	}

	switch {
	case hasWaited: // also in a pipe, or the last reason to wait would read as the result
		c.note("origin %s is ready", c.Args().First())
	case c.Bool("wait"):
		c.tell("origin %s is ready", c.Args().First())
	default:
		c.tell("origin %s is no longer draining", c.Args().First())
	}

	return nil
}

// awaitOrigin waits until the origin answers, and the run that answers is the registered one.
func awaitOrigin(ctx context.Context, c call) (hasWaited bool, _ error) {
	// A server that returns with a new id shares its name with the old one, until that is found to be down.
	const replacementTime = 10 * time.Second

	var told string
	began := time.Now()

	failure := c.await(ctx, func(ctx context.Context) (string, error) {
		var check originCheck
		err := c.api.Get(ctx, c.originPath()+"/check", &check)

		if hasStatus(err, http.StatusConflict) && time.Since(began) < replacementTime {
			return err.Error(), nil
		}

		if check.Problem != "" && check.Problem != told {
			told = check.Problem
			c.note("waiting: origin %s %s", c.Args().First(), told)
		}
		return check.Problem, err
	})

	return told != "", failure
}
