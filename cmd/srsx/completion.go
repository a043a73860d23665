package main

import (
	"embed"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
)

//go:embed completion
var completions embed.FS

func completionCommand() *cli.Command {
	return &cli.Command{
		Name: "completion", Usage: "print a completion script for bash, zsh or fish", ArgsUsage: "SHELL", Category: command.Tools,
		UsageText: "srsx completion bash > /etc/bash_completion.d/srsx",
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return command.UsageErrorf("completion takes one shell: bash, zsh or fish")
			}
			script, err := completions.ReadFile("completion/srsx." + c.Args().First())
			if err != nil {
				return command.UsageErrorf("no completion for %q; bash, zsh and fish have one", c.Args().First())
			}
			return command.Print(c, string(script), map[string]any{"script": string(script)})
		},
	}
}
