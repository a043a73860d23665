// The certificates of some cameras have a negative serial number.
//go:debug x509negativeserial=1

// Command srsx is a media proxy in front of SRS and other origins, and the client of its API.
package main

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/urfave/cli/v2"
	_ "golang.org/x/crypto/x509roots/fallback" // the public CAs, for a system without any, such as the image

	"srsx/cmd/srsx/agent"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/demo"
	"srsx/cmd/srsx/operator"
)

func main() {
	ignoresHangup := signal.Ignored(syscall.SIGHUP) // Notify changes that
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGUSR2)

	p := command.Process{
		Version: buildVersion(), Args: os.Args, Env: os.LookupEnv,
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Signals: signals, IgnoresHangup: ignoresHangup,
	}
	os.Exit(command.Run(context.Background(), p, commands(p)))
}

func commands(p command.Process) []*cli.Command {
	return slices.Concat([]*cli.Command{agent.Command(p)}, operator.Commands(p), demo.Commands(p), []*cli.Command{completionCommand()})
}
