package main

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
)

func commandTree() *cli.Command {
	var p command.Process
	return command.Root(command.NewApp(p, commands(p)))
}

// withDescendants returns some commands, and all visible ones below them.
func withDescendants(parents ...*cli.Command) (all []*cli.Command) {
	for _, c := range parents {
		all = append(append(all, c), withDescendants(c.VisibleCommands()...)...)
	}

	return all
}

// dryRun parses a command line as srsx does, and counts its arguments. It calls visit instead of the command.
func dryRun(t *testing.T, line string, visit func(*cli.Context)) {
	t.Helper()

	var errs strings.Builder
	p := command.Process{Args: strings.Fields(line), Stdout: io.Discard, Stderr: &errs}
	tree := commands(p)
	ran := p.Args[1] == "version" // which is not in this tree
	for _, c := range withDescendants(tree...) {
		if c.Action != nil {
			c.Action = command.WithArgs(func(parsed *cli.Context) error {
				ran = true
				visit(parsed)

				return nil
			})
		}
	}

	if code := agenttest.RunCommands(t.Context(), p, tree); code != command.ExitOK || !ran {
		t.Errorf("%s runs no command: %d %s", line, code, &errs)
	}
}

func TestEveryHelpHasAnExampleThatParses(t *testing.T) {
	t.Parallel()

	tooWide := regexp.MustCompile(`.{81}`)
	for _, c := range withDescendants(commandTree()) {
		_, help, _ := runLine(t.Context(), nil, append(strings.Fields(c.HelpName)[1:], "-h")...)
		_, examples, found := strings.Cut(help, "\nExamples:\n")
		if !found || tooWide.MatchString(help) {
			t.Errorf("%s: want examples, and 80 columns:\n%s", c.HelpName, help)
		}

		if len(c.Subcommands) > 0 && c.UsageText == "" { // it shows those of its subcommands
			continue
		}

		examples, _, _ = strings.Cut(examples, "\n\n")
		for example := range strings.Lines(examples) {
			example, _, _ = strings.Cut(example, " > ")
			example, _, _ = strings.Cut(example, " # ")
			dryRun(t, example, func(parsed *cli.Context) {
				if !strings.HasPrefix(parsed.Command.HelpName, c.HelpName) {
					t.Errorf("%s is no example of %s", example, c.HelpName)
				}
			})
		}
	}
}

func TestEveryNounHasListAndInspect(t *testing.T) {
	t.Parallel()

	for _, c := range commandTree().VisibleCommands() {
		isNoun := len(c.Subcommands) > 0 && c.Name != "plan"
		if isNoun && (c.Command("list") == nil || c.Command("inspect") == nil) {
			t.Errorf("%s lacks list or inspect", c.HelpName)
		}
	}
}

// Each line of the file is a released command with all its flags. Add to it at a release, and remove nothing.
func TestReleasedCommandsAndFlagsStillParse(t *testing.T) {
	t.Parallel()

	released, err := os.ReadFile("testdata/released-commands.txt")
	if err != nil {
		t.Fatal(err)
	}

	for line := range strings.Lines(strings.ReplaceAll(string(released), "\\\n", "")) {
		dryRun(t, line, func(parsed *cli.Context) {
			if !command.WantsJSON(parsed) {
				t.Errorf("%s loses its flags", line)
			}
		})
	}
}

func TestHelpLeadsToTheRightCommand(t *testing.T) {
	t.Parallel()

	for want, lines := range map[string][]string{
		`Every day:\s+agent [^\n]*\s+status .*Origins and edges:`: {"", "help", "h", "-h", "--help"},
		`^srsx origin drain - .*Flags:\s+--deadline `: {
			"help origin drain", "origin help drain", "origin drain -h", "origin drain origin-1 -wait -help", "-h origin drain",
		},
		"srsx key`.*srsx keygen`.*srsx keyring`":             {"key", "keygen -h", "keyring"},
		"stream health`.*placement list`.*stream list`":      {"stream", "stream list -h", "stream health -h", "placement list -h"},
		"-cert`[^\n]*viewers.*-tls-cert`[^\n]*between peers": {"tls", "agent -h"},
	} {
		for _, line := range lines {
			code, out, errs := runLine(t.Context(), nil, strings.Fields(line)...)
			if code != command.ExitOK || !regexp.MustCompile("(?s)"+want).MatchString(out) {
				t.Errorf("srsx %s does not match %s:\n%s%s", line, want, out, errs)
			}
		}
	}

	if slices.ContainsFunc(commandTree().VisibleCommands(), func(c *cli.Command) bool { return c.Category == "" }) {
		t.Error("a command has no heading")
	}
}
