package command

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// WithArgs runs action only if the command got one argument for each word of its ArgsUsage. A word
// in brackets is optional.
func WithArgs(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		want := len(strings.Fields(c.Command.ArgsUsage))
		optional := strings.Count(c.Command.ArgsUsage, "[")
		switch {
		case c.NArg() > want:
			return UsageErrorf("stray argument %q", c.Args().Get(want))
		case c.NArg() < want-optional:
			return UsageErrorf("%s needs %s", strings.TrimPrefix(c.Command.HelpName, "srsx "), c.Command.ArgsUsage)
		}
		return action(c)
	}
}

// flagsFirst moves the flags before the arguments, because the library stops at the first argument.
func flagsFirst(app *cli.App, args []string) ([]string, error) {
	if len(args) == 0 || args[len(args)-1] == "--generate-bash-completion" {
		return args, nil
	}
	done := args[:1:1]
	rest := args[1:]
	commands := app.Commands
	flags := app.Flags
	for len(rest) > 0 {
		i := slices.IndexFunc(commands, func(c *cli.Command) bool { return c.HasName(rest[0]) })
		if i < 0 {
			break
		}
		done = append(done, rest[0])
		if len(done) > 2 {
			commands[i].HelpName = app.Name + " " + strings.Join(done[1:], " ") // so that errors repeat an alias as it was typed
		}
		flags = commands[i].Flags
		commands = commands[i].Subcommands
		rest = rest[1:]
	}
	var options, arguments []string
	for i := 0; i < len(rest); i++ {
		arg := rest[i]
		switch {
		case arg == "--":
			arguments = append(arguments, rest[i+1:]...)
			i = len(rest)
		case !strings.HasPrefix(arg, "-") || arg == "-":
			arguments = append(arguments, arg)
		default:
			options = append(options, arg)
			if TakesValue(flags, arg) {
				i++
				if i == len(rest) {
					return nil, UsageErrorf("%s needs a value", arg)
				}
				options = append(options, rest[i])
			}
		}
	}
	done = append(done, options...)
	if slices.ContainsFunc(arguments, func(a string) bool { return strings.HasPrefix(a, "-") }) {
		done = append(done, "--")
	}
	return append(done, arguments...), nil
}

// TakesValue reports whether arg is a flag whose value is the next argument.
func TakesValue(flags []cli.Flag, arg string) bool {
	name := strings.TrimLeft(arg, "-")
	for _, f := range flags {
		if slices.Contains(f.Names(), name) {
			_, isBool := f.(*cli.BoolFlag)
			return !isBool
		}
	}
	return false
}
