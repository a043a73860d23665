package agent

import (
	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
)

// Command returns the command "srsx agent".
func Command(p command.Process) *cli.Command {
	file := &cli.StringFlag{Name: "config", Usage: "configuration file (YAML)"}
	return &cli.Command{
		Name: "agent", Usage: "run a peer", Description: config.EnvironmentHelp(), CustomHelpTemplate: config.Help(),
		Flags: append([]cli.Flag{file}, config.Flags(config.Settings[config.Config]())...),
		Action: command.WithArgs(func(args *cli.Context) error {
			source := config.Source{Flags: config.GivenFlags(args), Env: p.Env, File: args.String("config")}
			c, err := source.Load()
			if err != nil {
				return err
			}
			if !c.Check {
				p.JSON = command.WantsJSON(args)
				return newAgent(p, source, c).run(args.Context)
			}
			err = checkStart(args.Context, p, c)
			if err != nil {
				return err
			}
			return command.Print(args, "configuration is valid\n", map[string]any{"valid": true})
		}),
	}
}
