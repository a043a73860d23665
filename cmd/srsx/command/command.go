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
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/proxy/inet/urltext"
)

// Process is a command's view of the process. Tests supply their own.
type Process struct {
	Version        string
	Args           []string
	Env            func(string) (string, bool)
	Environ        []string  // all of Env, as NAME=VALUE
	Stdin          io.Reader // may be nil
	Stdout, Stderr io.Writer
	Signals        <-chan os.Signal
	JSON           bool // the agent prints only JSON, even at a terminal
	IgnoresHangup  bool // it was started so, as by nohup

	CheckTimeout time.Duration // for tests; see routing.Config
}

// UntilSignal returns a context that ends at the first signal, because main catches those that would end
// the process. The agent has its own meaning for each signal, and reads Signals itself.
func (p Process) UntilSignal(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		for ctx.Err() == nil {
			select {
			case s := <-p.Signals:
				if s != syscall.SIGHUP || !p.IgnoresHangup {
					cancel()
				}
			case <-ctx.Done():
			}
		}
	}()

	return ctx, cancel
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
	err := run(ctx, NewApp(p, commands), p.Args)
	if err == nil {
		return ExitOK
	}
	_, _ = fmt.Fprintf(p.Stderr, "srsx: %s\n", Printable(strings.ReplaceAll(urltext.HideLogins(err.Error()), "\n", "; ")))
	if _, ok := errors.AsType[cli.ExitCoder](err); ok { // from UsageErrorf or from the library
		return ExitUsage
	}
	return ExitFailed
}

func run(ctx context.Context, app *cli.App, args []string) error {
	if len(args) > 0 && args[len(args)-1] == "--generate-bash-completion" { // the library's own completion
		return app.RunContext(ctx, args)
	}

	in, err := parse(Root(app), args[min(1, len(args)):])
	if err != nil {
		return err
	}

	if in.wantsHelp {
		_, err = io.WriteString(app.Writer, Help(in.command))
		return err
	}

	return app.RunContext(ctx, in.flagsFirst())
}

// Root returns the application as the parent of all commands.
func Root(app *cli.App) *cli.Command {
	return &cli.Command{
		HelpName: app.HelpName, Usage: app.Usage, Description: app.Description, UsageText: app.UsageText,
		Flags: app.Flags, Subcommands: app.Commands,
	}
}

// NewApp returns the application with these commands and "version".
func NewApp(p Process, commands []*cli.Command) *cli.App {
	showVersion := WithArgs(func(c *cli.Context) error {
		return Print(c, "srsx "+p.Version+"\n", map[string]any{"version": p.Version})
	})
	app := &cli.App{
		Name: "srsx", Usage: "a media proxy in front of SRS and other origins", Version: p.Version, HideVersion: true,
		Description: "`srsx help COMMAND` explains one command. Commands call the peer on this host, unless you give `-addr`.\n" +
			"The packages install the manual in `/usr/share/doc/srsx/docs`.",
		UsageText: "srsx demo          # try it: a cluster on this machine\nsrsx status        # in another terminal",
		HelpName:  "srsx", HideHelpCommand: true,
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
		Commands: append(commands, &cli.Command{Name: "version", Usage: "show the version", Category: Tools, Action: showVersion}),
	}

	app.Setup() // first, because it would put the program's name before each HelpName again
	setDefaults(Root(app))

	return app
}

func setDefaults(parent *cli.Command) {
	for _, c := range parent.Subcommands {
		c.HelpName = parent.HelpName + " " + c.Name
		c.HideHelpCommand = true // parse handles it

		if c.OnUsageError == nil {
			c.OnUsageError = flagError
		}
		if c.Action == nil {
			c.Action = groupAction
		} else {
			c.Flags = append(c.Flags, formatFlag())
		}
		setDefaults(c)
	}
}

// groupAction is the action of a command that only has subcommands.
func groupAction(c *cli.Context) error {
	if c.Args().Present() {
		return unknownCommand(c.Command, c.Args().First())
	}

	_, err := io.WriteString(c.App.Writer, Help(c.Command))

	return err
}
