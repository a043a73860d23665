// Package command has what all commands of srsx share: the process they run in, argument parsing,
// output formats, usage errors and exit codes.
package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
)

// Process is a command's view of the process. Tests supply their own.
type Process struct {
	Version        string
	Args           []string
	Env            func(string) (string, bool)
	Stdin          io.Reader // may be nil
	Stdout, Stderr io.Writer
	Signals        <-chan os.Signal
	JSON           bool // the agent prints only JSON, even at a terminal
	// RoundTrip measures the distance to an origin at host:port; nil: by a TCP handshake.
	RoundTrip func(ctx context.Context, endpoint string) (time.Duration, error)
}

// The documented exit codes.
const (
	ExitOK     = 0
	ExitFailed = 1
	ExitUsage  = 2
)

// UsageErrorf returns an error in how a command was called.
func UsageErrorf(format string, args ...any) error {
	return cli.Exit(fmt.Sprintf(format, args...), ExitUsage)
}

// Run runs the command line of p and returns the exit code.
func Run(ctx context.Context, p Process, commands []*cli.Command) int {
	app := NewApp(p, commands)
	args, err := flagsFirst(app, p.Args)
	if err == nil {
		err = app.RunContext(ctx, args)
	}
	if err == nil {
		return ExitOK
	}
	_, _ = fmt.Fprintf(p.Stderr, "srsx: %s\n", Printable(strings.ReplaceAll(err.Error(), "\n", "; ")))
	if _, ok := errors.AsType[cli.ExitCoder](err); ok { // from UsageErrorf or from the library
		return ExitUsage
	}
	return ExitFailed
}

// NewApp returns the application with these commands and "version".
func NewApp(p Process, commands []*cli.Command) *cli.App {
	showVersion := WithArgs(func(c *cli.Context) error {
		return Print(c, "srsx "+p.Version+"\n", map[string]any{"version": p.Version})
	})
	app := &cli.App{
		Name: "srsx", Usage: "a media proxy in front of SRS and other origins", Version: p.Version, HideVersion: true,
		Writer: p.Stdout, ErrWriter: p.Stderr, EnableBashCompletion: true,
		ExitErrHandler: func(*cli.Context, error) {}, // Run handles errors
		OnUsageError:   flagError,
		Flags:          []cli.Flag{&cli.BoolFlag{Name: "version", Usage: "show the version"}},
		Action: func(c *cli.Context) error {
			if c.Bool("version") {
				return showVersion(c)
			}
			return groupAction(c)
		},
		Commands: append(commands, &cli.Command{Name: "version", Usage: "show the version", Action: showVersion}),
	}
	setDefaults(app.Commands)
	return app
}

func setDefaults(commands []*cli.Command) {
	for _, c := range commands {
		if c.OnUsageError == nil {
			c.OnUsageError = flagError
		}
		if c.Action == nil {
			c.Action = groupAction
		} else {
			c.Flags = append(c.Flags, formatFlag())
		}
		setDefaults(c.Subcommands)
	}
}

// groupAction is the action of a command that only has subcommands.
func groupAction(c *cli.Context) error {
	if c.Args().Present() {
		return unknownCommand(c.Command, c.Args().First())
	}
	if len(c.Lineage()) <= 2 { // the app itself
		return cli.ShowAppHelp(c)
	}
	return cli.ShowSubcommandHelp(c)
}
