package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/admin/client"
)

const (
	completeTimeout = 2 * time.Second // the shell waits meanwhile
	maxCompletions  = 500             // streams
)

// errFiles makes the completion scripts offer file names.
var errFiles = errors.New("complete a file name")

// completeCommand serves the completion scripts. Its arguments are the words of the command line,
// up to the one at the cursor. It prints one candidate a line, unquoted.
func (b builder) completeCommand() *cli.Command {
	return &cli.Command{Name: "__complete", Hidden: true, HideHelp: true, Action: func(c *cli.Context) error {
		if c.NArg() == 0 {
			return nil
		}
		line := parseLine(c.App, c.Args().Slice())
		api, _ := newClient(config.Source{Flags: line.flags, Env: b.process.Env}) // commands and flags need none
		ctx, cancel := context.WithTimeout(c.Context, completeTimeout)
		defer cancel()
		found, err := call{c, b.process, api}.candidates(ctx, line)
		slices.Sort(found)
		for _, word := range slices.Compact(found) {
			if word != "" && strings.HasPrefix(word, line.typed) && word == command.Printable(word) {
				_, _ = fmt.Fprintln(b.process.Stdout, line.assignment+word)
			}
		}
		return err
	}}
}

// partialLine is a command line up to the cursor.
type partialLine struct {
	group      string       // the first command
	command    *cli.Command // the last one
	flags      map[string]string
	wanted     string // a flag that lacks its value, a word of ArgsUsage, or "-" for a flag's name
	assignment string // such as "-to=", if the last word begins with one
	typed      string // the rest of the last word
}

func parseLine(app *cli.App, words []string) partialLine {
	l := partialLine{command: &cli.Command{Subcommands: app.Commands, Flags: app.Flags}, flags: make(map[string]string), typed: words[len(words)-1]}
	args := 0
	for _, word := range words[:len(words)-1] {
		name, value, _ := strings.Cut(strings.TrimLeft(word, "-"), "=")
		isFlag := strings.HasPrefix(word, "-")
		switch {
		case l.wanted != "":
			l.flags[l.wanted[1:]], l.wanted = word, ""
		case isFlag && command.TakesValue(l.command.Flags, word):
			l.wanted = "-" + name
		case isFlag:
			l.flags[name] = value
		case l.command.Command(word) != nil:
			l.group, l.command = cmp.Or(l.group, word), l.command.Command(word)
		default:
			args++
		}
	}
	name, value, assigns := strings.Cut(l.typed, "=")
	usage := strings.Fields(l.command.ArgsUsage)
	switch {
	case l.wanted != "":
	case strings.HasPrefix(name, "-") && assigns:
		l.wanted = "-" + strings.TrimLeft(name, "-")
		l.assignment = name + "="
		l.typed = value
	case strings.HasPrefix(name, "-"):
		l.wanted = "-"
	case args < len(usage):
		l.wanted = usage[args]
	}
	return l
}

// syntax returns the command's flags, with as many dashes as were typed, or its subcommands.
func (l partialLine) syntax() (words []string) {
	if l.wanted == "" {
		for _, sub := range l.command.VisibleCommands() {
			words = append(words, sub.Names()...)
		}
		if l.group == "" {
			words = append(words, "help")
		}
		return words
	}
	dashes := "-"
	if l.typed == "-" || strings.HasPrefix(l.typed, "--") {
		dashes = "--"
	}
	for _, f := range l.command.VisibleFlags() {
		words = append(words, dashes+f.Names()[0])
	}
	return words
}

func (c call) candidates(ctx context.Context, l partialLine) ([]string, error) {
	switch l.group + " " + l.wanted {
	case "session ID":
		return c.valuesOf(ctx, sessionsPath, "sessions", "id"), nil
	case "key ID":
		return c.valuesOf(ctx, keysPath, "keys", "id"), nil
	case "raft -to":
		l.wanted = "NODE"
	case "migrate -from", "migrate -to":
		return []string{"raft", "redis"}, nil
	}
	switch l.wanted {
	case "", "-":
		return l.syntax(), nil
	case "ID", "-origin", "-to":
		return c.valuesOf(ctx, originsPath, "origins", "device_id", "id"), nil
	case "STREAM", "-stream", "-prefix":
		return c.streamsWith(ctx, l.typed), nil
	case "CHANNEL":
		return c.valuesOf(ctx, channelsPath, "channels", "display"), nil
	case "INPUT":
		return c.channelInputs(ctx), nil
	case "NODE", "-peer":
		return c.valuesOf(ctx, membersPath, "members", "name"), nil
	case "EDGE":
		return c.valuesOf(ctx, edgeLoadsPath, "edges", "name"), nil
	case "FINGERPRINT":
		return c.valuesOf(ctx, keyringPath, "keys", "fingerprint"), nil
	case "SHELL":
		return []string{"bash", "zsh", "fish"}, nil
	case "-format":
		return command.Formats(), nil
	case "-protocol":
		return lb.AnyTrait.Names(), nil
	default:
		return nil, errFiles
	}
}

// fetchQuietly returns an empty list after any error, which a shell could not show.
func (c call) fetchQuietly(ctx context.Context, path, key string) (l listing) {
	if c.api != nil {
		l, _ = c.fetch(ctx, path, key)
	}
	return l
}

func (c call) valuesOf(ctx context.Context, path, key string, fields ...string) (values []string) {
	for _, r := range c.fetchQuietly(ctx, path, key).rows {
		for _, name := range fields {
			values = append(values, r.text(name))
		}
	}
	return values
}

// channelInputs returns the inputs of the channel that the command line names.
func (c call) channelInputs(ctx context.Context) []string {
	words := []string{client.AutoInput}
	for _, channel := range c.fetchQuietly(ctx, channelsPath, "channels").rows {
		if slices.Contains(c.Args().Slice(), channel.text("display")) {
			for _, input := range rowsOf(channel["inputs"]) {
				words = append(words, input.text("name"))
			}
		}
	}
	return words
}

// streamsWith returns the first streams with a prefix, and the last one. Without that, the shell
// would insert a prefix that only the first ones share.
func (c call) streamsWith(ctx context.Context, prefix string) (names []string) {
	page := func(start int) listing {
		return c.fetchQuietly(ctx, fmt.Sprintf("%s?prefix=%s&start=%d&count=%d", placementsPath, url.QueryEscape(prefix), start, maxCompletions), "placements")
	}
	found := page(0)
	if found.total() > len(found.rows) {
		found.rows = append(found.rows, page(found.total()-1).rows...)
	}
	for _, r := range found.rows {
		name := streamName().value(r)
		if !strings.HasPrefix(name, prefix) {
			name = r.text("stream")
		}
		names = append(names, name)
	}
	return names
}
