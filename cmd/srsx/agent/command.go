package agent

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/agent/dryrun"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
)

const description = "The keys of the configuration file are the flags' names. " +
	"A flag wins over the environment; then come .env, the file and the default.\n" + config.WhichCertificate

const examples = `srsx agent -dev                                     # with a built-in origin
srsx agent -config srsx.yaml
srsx agent -config srsx.yaml -check                 # validate and exit
srsx agent -bootstrap-expect 3 -retry-join a,b,c    # on each of three hosts
srsx agent -join a,b,c                              # add a peer to them`

// Command returns the command "srsx agent".
func Command(p command.Process) *cli.Command {
	file := &cli.StringFlag{Name: "config", Usage: "configuration file (YAML)"}
	return &cli.Command{
		Name: "agent", Usage: "run a peer: one srsx process, alone or in a cluster", Category: command.Everyday,
		Description: description, UsageText: examples, CustomHelpTemplate: config.Help(),
		Flags:        append([]cli.Flag{file}, config.Flags(config.Settings[config.Config]())...),
		OnUsageError: command.AdviseOnFlags(foreignFlags()),
		Action: command.WithArgs(func(args *cli.Context) error {
			source := config.Source{Flags: config.GivenFlags(args), Env: p.Env, Environ: p.Environ, File: args.String("config")}
			c, err := source.Load()
			if err != nil {
				return err
			}

			if !c.Check {
				p.JSON = command.WantsJSON(args)
				return withNextStep(newAgent(p, source, c).run(args.Context))
			}
			err = dryrun.Check(args.Context, p.Stderr, c, p.Env)
			if err != nil {
				return err
			}

			if source.File == "" && command.IsTerminal(p.Stdout) {
				_, _ = fmt.Fprintln(p.Stderr, "no file was checked; name one with -config, such as /etc/srsx/srsx.yaml")
			}

			return command.Print(args, "configuration is valid\n", map[string]any{"valid": true})
		}),
	}
}

// withNextStep says what to do about a port that is in use.
func withNextStep(err error) error {
	if !errors.Is(err, syscall.EADDRINUSE) {
		return err
	}

	return fmt.Errorf("%w; ss -ltunp shows the program that has the port. Stop it, or choose another port. "+
		"If it is SRS or MediaMTX, srsx adopt FILE shows how to move it behind this peer", err)
}

// foreignFlags returns advice on the flags of SRS and "consul agent" that srsx lacks.
func foreignFlags() map[string]string {
	return map[string]string{
		"server":      "every peer is a server: form a cluster with -bootstrap-expect 3 -retry-join HOSTS",
		"bind":        "each listener takes its own address, as in -cluster IP:12026 -gossip IP:12027; -advertise is what other peers dial",
		"client":      "each listener takes its own address, as in -system-api IP:12025",
		"ui":          "the console is always on, at the port of -system-api (12025)",
		"bootstrap":   "-bootstrap-expect 1 founds a cluster alone",
		"datacenter":  "-cluster-name keeps clusters apart",
		"c":           "use -config FILE",
		"t":           "use -check",
		"config-file": "use -config FILE",
		"config-dir":  "use -config FILE",
	}
}
