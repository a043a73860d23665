// Package demo is the command "srsx demo": a cluster on one machine, for trying srsx.
//
// The peers are ordinary "srsx agent" processes and know nothing of the demo. The demo is their service
// manager, their encoders and their operator. Start reading at demo.run.
package demo

import (
	"log/slog"
	"net"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/devorigin"
)

const description = "It starts three peers and three built-in origins, and publishes test clips through the peers. " +
	"Then it prints commands that drain an origin, kill an origin and kill the leader while you watch. " +
	"What you kill or drain comes back after a few seconds.\n" +
	"The flags are the ports of the first peer. Other machines can reach all of them but `-system-api`. " +
	"The other processes take free ports on loopback. The demo reads no configuration, and removes its files when it ends."

const originCommand = "demo-origin"

// Commands returns "srsx demo", and the hidden command that runs one of its origins.
func Commands(p command.Process) []*cli.Command {
	var flags []cli.Flag
	for _, l := range firstListeners() {
		flags = append(flags, &cli.IntFlag{Name: l.flag, Value: l.port, Usage: "port for " + l.serves})
	}

	return []*cli.Command{
		{
			Name: "demo", Usage: "try srsx: run a cluster with test clips on this machine", Category: command.Tools,
			Description: description, UsageText: "srsx demo\nsrsx demo -http 8080", Flags: flags,
			Action: untilSignal(p, func(args *cli.Context) error { return (&demo{process: p, args: args}).run(args.Context) }),
		},
		{Name: originCommand, ArgsUsage: "RTMP HTTP", Hidden: true, Action: untilSignal(p, serveOrigin)},
	}
}

// untilSignal ends the context of an action at the first signal. That is no failure.
func untilSignal(p command.Process, action cli.ActionFunc) cli.ActionFunc {
	return command.WithArgs(func(args *cli.Context) error {
		ctx, cancel := p.UntilSignal(args.Context)
		defer cancel()
		args.Context = ctx

		err := action(args)
		if ctx.Err() != nil {
			return nil // a signal is the normal way to end
		}

		return err
	})
}

func serveOrigin(args *cli.Context) error {
	var listeners []net.Listener
	for _, addr := range args.Args().Slice() {
		ln, err := new(net.ListenConfig).Listen(args.Context, "tcp", addr)
		if err != nil {
			return err
		}

		listeners = append(listeners, ln)
	}

	return devorigin.New(slog.New(slog.DiscardHandler)).ServeEmpty(args.Context, listeners[0], listeners[1])
}
