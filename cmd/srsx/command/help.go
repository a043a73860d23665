package command

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/urfave/cli/v2"
)

// The headings of "srsx help" that several packages have commands for.
const (
	Everyday = "Every day"
	Tools    = "Tools"
)

// CommonFlags is the category of the flags that most commands share. The help lists them last.
const CommonFlags = "Common flags"

const helpWidth = 80 // columns

// Help returns the help of a command, or of [Root]. It reads these fields:
//
//   - Usage is the summary.
//   - Description has a paragraph on each line. One that starts with "- " is an item of a list.
//   - UsageText has an example on each line.
//   - Category is the heading of a command in its parent's help.
//   - CustomHelpTemplate replaces the list of flags.
func Help(c *cli.Command) string {
	var b strings.Builder
	b.WriteString(Wrap(helpWidth, "", c.HelpName+" - "+c.Usage))
	fmt.Fprintf(&b, "\nUsage: %s\n", Synopsis(c))

	heading := ""
	for _, sub := range c.VisibleCommands() {
		if next := cmp.Or(sub.Category, "Commands"); next != heading {
			heading = next
			fmt.Fprintf(&b, "\n%s:\n", heading)
		}

		b.WriteString(Wrap(helpWidth, fmt.Sprintf("  %-16s  ", strings.Join(sub.Names(), ", ")), sub.Usage))
	}

	for paragraph := range strings.Lines(c.Description) {
		if item, isItem := strings.CutPrefix(paragraph, "- "); isItem {
			b.WriteString(Wrap(helpWidth, "- ", item))
		} else {
			b.WriteString("\n" + Wrap(helpWidth, "", paragraph))
		}
	}

	b.WriteString("\nExamples:\n")
	for _, example := range Examples(c) {
		fmt.Fprintf(&b, "  %s\n", example)
	}

	return b.String() + cmp.Or(c.CustomHelpTemplate, flagList(c, "")+flagList(c, CommonFlags))
}

// Synopsis returns how a command is called, such as "srsx origin weight ID N [flags]".
func Synopsis(c *cli.Command) string {
	arguments := c.ArgsUsage
	if len(c.Subcommands) > 0 {
		arguments = "COMMAND"
	}

	return strings.TrimSpace(c.HelpName+" "+arguments) + " [flags]"
}

// Examples returns command lines. A command that has written none takes one from each of its first
// subcommands, or else is its own example.
func Examples(c *cli.Command) (examples []string) {
	const fromSubcommands = 3

	if c.UsageText != "" || len(c.Subcommands) == 0 {
		return strings.Split(cmp.Or(c.UsageText, c.HelpName), "\n")
	}

	for _, sub := range c.VisibleCommands() {
		examples = append(examples, Examples(sub)[0])
	}

	return examples[:min(len(examples), fromSubcommands)]
}

// FlagHelp describes one flag.
type FlagHelp struct {
	Syntax string // without dashes, such as "deadline DURATION"
	Text   string // with the default
}

// DescribeFlags returns the visible flags of a command in one category: [CommonFlags], or "" for its own.
func DescribeFlags(c *cli.Command, category string) (flags []FlagHelp) {
	type documented interface {
		cli.DocGenerationFlag
		cli.CategorizableFlag
	}

	for _, visible := range c.VisibleFlags() {
		f, ok := visible.(documented)
		if !ok || visible == cli.HelpFlag || f.GetCategory() != category {
			continue
		}

		help := FlagHelp{Syntax: f.Names()[0] + placeholder(f), Text: f.GetUsage()}
		if value := strings.Trim(f.GetDefaultText(), `"`); !slices.Contains([]string{"", "0", "false"}, value) {
			help.Text += " (default: " + value + ")"
		}

		flags = append(flags, help)
	}

	return flags
}

func placeholder(f cli.Flag) string {
	switch f.(type) {
	case *cli.BoolFlag:
		return ""
	case *cli.DurationFlag:
		return " DURATION"
	case *cli.IntFlag, *cli.UintFlag:
		return " N"
	default:
		return " VALUE"
	}
}

func flagList(c *cli.Command, category string) string {
	flags := DescribeFlags(c, category)
	if len(flags) == 0 {
		return ""
	}

	var b strings.Builder
	fmt.Fprintf(&b, "\n%s:\n", cmp.Or(category, "Flags"))
	for _, f := range flags {
		b.WriteString(HelpEntry("--"+f.Syntax, f.Text))
	}

	return b.String()
}

// HelpEntry returns the lines of one flag or variable in a help.
func HelpEntry(name, help string) string {
	const nameWidth = 20

	if len(name) > nameWidth {
		return "  " + name + "\n" + HelpEntry("", help)
	}

	return Wrap(helpWidth, fmt.Sprintf("  %-*s  ", nameWidth, name), help)
}

// Wrap wraps a paragraph beside its label, within a width in columns.
func Wrap(width int, label, paragraph string) string {
	var b strings.Builder
	for line := range strings.Lines(text.WrapSoft(strings.TrimSpace(paragraph), width-len(label))) {
		b.WriteString(label + strings.TrimSpace(line) + "\n")
		label = strings.Repeat(" ", len(label))
	}

	return b.String()
}
