// Command srsx is a media proxy in front of SRS and other origins, and the client of its API.
package main

import (
	"cmp"
	"context"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/agent"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/operator"
)

// version is set by the linker (-X main.version=v1.2.3).
var version string

func main() {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGUSR2)
	p := command.Process{
		Version: cmp.Or(version, buildVersion()), Args: os.Args, Env: os.LookupEnv,
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Signals: signals,
	}
	os.Exit(command.Run(context.Background(), p, commands(p)))
}

func commands(p command.Process) []*cli.Command {
	return append(operator.Commands(p), agent.Command(p), completionCommand())
}

// buildVersion returns the version that the Go toolchain recorded.
func buildVersion() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "dev"
	}
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && len(s.Value) >= 12 {
			return "dev-" + s.Value[:12]
		}
	}
	return "dev"
}
