// Package operator has the commands for operators. Most call the system API of a running peer;
// the others work on keys, certificates and snapshots.
package operator

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"srsx/cluster/transport/pki"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/proxy/admin/client"
)

// Commands returns all operator commands by task, the everyday ones first.
func Commands(p command.Process) []*cli.Command {
	b := builder{p, config.Settings[config.Client]()}
	commands := slices.Concat(
		under(command.Everyday, b.command("status", "say whether everything is fine, and what to do if not", showStatus), b.doctorCommand()),
		under("Streams and viewers", b.streamCommand(), b.sessionCommand(), b.channelCommand(), b.placementCommand()),
		under("Origins and edges", b.originCommand(), b.edgeCommand(), b.capacityCommand(), b.planCommand(), b.rebalanceCommand()),
		under("Protect streams", b.keyCommand(), b.signCommand(), b.accessCommand()),
		under("Configure and back up", b.configCommand(), b.reloadCommand(), b.snapshotCommand()),
		under("Run a cluster", b.clusterCommands()...),
		under("Encrypt a cluster", keygenCommand(), b.keyringCommand(), b.tlsCommand()),
		under(command.Tools, b.monitorCommand(), b.debugCommand(), b.completeCommand()),
	)
	allHelpTexts().addTo("", commands)

	return commands
}

// under puts commands under a heading of the help.
func under(heading string, commands ...*cli.Command) []*cli.Command {
	for _, c := range commands {
		c.Category = heading
	}

	return commands
}

// builder builds the commands that call a peer.
type builder struct {
	process        command.Process
	clientSettings []config.Setting
}

// call is one run of such a command.
type call struct {
	*cli.Context

	process command.Process
	api     *client.Client
}

type action func(ctx context.Context, c call) error

// command builds a command from a synopsis such as "weight ID N".
func (b builder) command(synopsis, help string, do action, flags ...cli.Flag) *cli.Command {
	name, args, _ := strings.Cut(synopsis, " ")
	return &cli.Command{
		Name: name, Usage: help, ArgsUsage: args,
		Flags:  slices.Concat(flags, b.clientFlags()),
		Action: command.WithArgs(func(c *cli.Context) error { return b.run(c, do) }),
	}
}

func (b builder) clientFlags() []cli.Flag {
	flags := config.Flags(b.clientSettings)
	for _, f := range flags {
		if text, ok := f.(*cli.StringFlag); ok {
			text.Category = command.CommonFlags
		}
	}

	return flags
}

// saying makes a command that prints nothing tell its result to a person.
func saying(result string, do action) action {
	return func(ctx context.Context, c call) error {
		err := do(ctx, c)
		if err == nil {
			c.tell("%s", result)
		}

		return err
	}
}

// alias gives a command a second name.
func alias(name string, c *cli.Command) *cli.Command {
	c.Aliases = append(c.Aliases, name)
	return c
}

// destructive builds a command that asks for confirmation.
func (b builder) destructive(synopsis, help string, do action, flags ...cli.Flag) *cli.Command {
	return b.command(synopsis, help, func(ctx context.Context, c call) error {
		if err := c.confirm(ctx); err != nil {
			return err
		}
		return do(ctx, c)
	}, append(flags, yesFlag())...)
}

func (b builder) run(c *cli.Context, do action) error {
	api, err := newClient(config.Source{Flags: config.GivenFlags(c), Env: b.process.Env})
	if err != nil {
		return err
	}

	ctx, cancel := b.process.UntilSignal(c.Context)
	defer cancel()

	err = do(ctx, call{c, b.process, api})
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted")
	}

	return withRemedy(c, err)
}

func newClient(source config.Source) (*client.Client, error) {
	c, err := source.LoadClient()
	if err != nil {
		return nil, err
	}
	tlsConfig := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: c.ServerName}
	if c.CA != "" {
		roots, err := pki.ReadCertificates(c.CA)
		if err != nil {
			return nil, fmt.Errorf("-ca: %w", err)
		}
		tlsConfig.RootCAs = x509.NewCertPool()
		for _, cert := range roots {
			tlsConfig.RootCAs.AddCert(cert)
		}
	}
	return client.New(c.Addr, c.Token, tlsConfig), nil
}

func yesFlag() cli.Flag { return &cli.BoolFlag{Name: "yes", Usage: "skip the confirmation"} }

func (c call) isInteractive() bool {
	return !c.Bool("yes") && command.IsTerminal(c.process.Stdin) && command.IsTerminal(c.process.Stderr)
}

// confirm asks the user at a terminal whether to proceed. Scripts and -yes are not asked. The
// prompt repeats the command with the given flags.
func (c call) confirm(ctx context.Context, flags ...string) error {
	return c.confirmEffect(ctx, c.Command.Usage, flags...)
}

// confirmEffect is confirm for a command whose effect depends on its flags or on the state.
func (c call) confirmEffect(ctx context.Context, effect string, flags ...string) error {
	if !c.isInteractive() {
		return nil
	}
	words := slices.Concat([]string{c.Command.HelpName}, c.Args().Slice(), flags)
	_, _ = fmt.Fprintf(c.process.Stderr, "%s: %s\nAre you sure? [y/N] ", command.Printable(strings.Join(words, " ")), effect)
	answered := make(chan string, 1)
	go func() { // may leak: the read cannot be cancelled, but the process exits soon
		line, _ := bufio.NewReader(c.process.Stdin).ReadString('\n')
		answered <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case answer := <-answered:
		if answer == "y" || answer == "yes" {
			return nil
		}
		return errors.New("not done: nothing has changed")
	case <-ctx.Done():
		return ctx.Err()
	}
}
