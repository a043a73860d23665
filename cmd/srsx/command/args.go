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
		case c.NArg() > want && TakesValue(c.Command.Flags, "config"):
			return UsageErrorf("stray argument %q; a configuration file needs -config", c.Args().Get(want))
		case c.NArg() > want && strings.Contains(c.Args().Get(want), "@"): // it may have a password
			return UsageErrorf("stray argument number %d", want+1)
		case c.NArg() > want:
			return UsageErrorf("stray argument %q", c.Args().Get(want))
		case c.NArg() < want-optional:
			name := strings.TrimPrefix(c.Command.HelpName, "srsx ")
			return UsageErrorf("%s needs %s, as in: %s", name, c.Command.ArgsUsage, Examples(c.Command)[0])
		}
		return action(c)
	}
}

// invocation is a command line, sorted into its parts.
type invocation struct {
	command   *cli.Command
	names     []string // of the commands that lead to it
	flags     []string // with their values
	arguments []string
	wantsHelp bool
}

// parse sorts the words after the program's name. It leaves unknown flags for the library to report.
func parse(root *cli.Command, words []string) (*invocation, error) {
	in := &invocation{command: root}
	for i := 0; i < len(words); i++ {
		word := words[i]
		switch {
		case word == "--":
			in.arguments = append(in.arguments, words[i+1:]...)
			return in, nil
		case in.asksForHelp(word):
			in.wantsHelp = true
		case !strings.HasPrefix(word, "-") || word == "-":
			if err := in.addWord(word); err != nil {
				return nil, err
			}
		case !TakesValue(in.command.Flags, word):
			in.flags = append(in.flags, word)
		case i+1 == len(words):
			return nil, UsageErrorf("%s needs a value", word)
		default:
			i++
			in.flags = append(in.flags, word, words[i])
		}
	}

	return in, nil
}

func (in *invocation) asksForHelp(word string) bool {
	isFlag := slices.Contains([]string{"-h", "--h", "-help", "--help"}, word)
	isCommand := len(in.arguments) == 0 && (word == "help" || word == "h")

	return isFlag || isCommand
}

// addWord takes the name of a subcommand, or an argument.
func (in *invocation) addWord(word string) error {
	followsStrayFlag := len(in.flags) > 0 && !TakesValue(in.command.Flags, "format") // only a group lacks it
	if len(in.command.Subcommands) == 0 || followsStrayFlag {
		in.arguments = append(in.arguments, word)
		return nil
	}

	sub := in.command.Command(word)
	if sub == nil {
		return unknownCommand(in.command, word)
	}

	sub.HelpName = in.command.HelpName + " " + word // so that messages repeat an alias as it was typed
	in.command = sub
	in.names = append(in.names, word)

	return nil
}

// flagsFirst returns the command line with the flags before the arguments, because the library stops at the first argument.
func (in *invocation) flagsFirst() []string {
	line := slices.Concat([]string{"srsx"}, in.names, in.flags)
	if slices.ContainsFunc(in.arguments, func(a string) bool { return strings.HasPrefix(a, "-") }) {
		line = append(line, "--")
	}

	return append(line, in.arguments...)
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
