// The certificates of some cameras have a negative serial number.
//go:debug x509negativeserial=1

// Command srsx is a media proxy in front of SRS and other origins, and the client of its API.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/urfave/cli/v2"
	_ "golang.org/x/crypto/x509roots/fallback" // the public CAs, for a system without any, such as the image

	"srsx/cmd/srsx/adopt"
	"srsx/cmd/srsx/agent"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/cmd/srsx/demo"
	"srsx/cmd/srsx/operator"
)

func main() {
	ignoresHangup := signal.Ignored(syscall.SIGHUP) // Notify changes that
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGUSR2)

	p := command.Process{
		Version: buildVersion(), Args: os.Args, Env: os.LookupEnv, Environ: os.Environ(),
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Signals: signals, IgnoresHangup: ignoresHangup,
	}
	os.Exit(run(context.Background(), p))
}

// run also stands in for SRS's own proxy, which has no commands and takes its settings from the environment.
func run(ctx context.Context, p command.Process) int {
	isProxy := filepath.Base(p.Args[0]) == "srs-proxy"
	hasCommand := len(p.Args) > 1
	if isProxy && (!hasCommand || p.Args[1] != "agent") { // a hot restart repeats the changed arguments
		p.Args = slices.Insert(slices.Clone(p.Args), 1, "agent")
	}

	if !isProxy && !hasCommand {
		if name := (config.Source{Env: p.Env}).SRSProxyVariable(); name != "" {
			_, _ = fmt.Fprintf(p.Stderr, "srsx: %s is set, but there is no command: run srsx agent, or name this binary srs-proxy; srsx help lists all commands\n", name)
			return command.ExitUsage
		}
	}

	return command.Run(ctx, p, commands(p)) //nolint:contextcheck // cli.Context carries ctx
}

func commands(p command.Process) []*cli.Command {
	return slices.Concat([]*cli.Command{agent.Command(p)}, operator.Commands(p), demo.Commands(p), []*cli.Command{adopt.Command(p), completionCommand()})
}
