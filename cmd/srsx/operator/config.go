package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/proxy/admin/client"
	"srsx/proxy/gate/access"
)

func (b builder) configCommand() *cli.Command {
	base := &cli.IntFlag{Name: "base", Usage: "refuse unless this is the current version", DefaultText: "any"}
	return &cli.Command{Name: "config", Usage: "show the configuration, and change it for all peers", Subcommands: []*cli.Command{
		b.command("apply FILE", "put a file in force at all peers", applyConfig, base, strictFlag(), yesFlag()),
		b.command("diff FILE", "show what a file would change, without applying it", diffConfig),
		alias("inspect", b.command("show [VERSION]", "show the settings in force, or one shared version", showConfig)),
		alias("list", b.command("history", "list the versions of the shared configuration", configHistory)),
		b.command("rollback [VERSION]", "apply an earlier version again", rollBackConfig, base, strictFlag(), yesFlag()),
	}}
}

// readConfigFile validates the file here, so that errors have its name and lines.
func readConfigFile(c call) (*config.Shared, error) {
	file, err := config.ReadShared(c.Args().First())
	if err != nil {
		return nil, err
	}
	c.warnOf(file.Warnings())
	return file, nil
}

func diffConfig(ctx context.Context, c call) error {
	file, err := readConfigFile(c)
	if err != nil {
		return err
	}
	change, err := c.api.DiffConfig(ctx, client.ConfigRequest{Text: file.Text()})
	if err != nil {
		return file.Locate(err)
	}
	c.showChange(change, file)
	if change.Diff != "" {
		return c.printTextOrData("", change)
	}
	return c.printTextOrData(fmt.Sprintf("no difference from version %d\n", change.Base), change)
}

func applyConfig(ctx context.Context, c call) error {
	file, err := readConfigFile(c)
	if err != nil {
		return err
	}
	return file.Locate(c.changeConfig(ctx, client.ConfigRequest{Text: file.Text()}, file))
}

func rollBackConfig(ctx context.Context, c call) error {
	if c.Args().Present() {
		to, err := versionArgument(c)
		if err != nil {
			return err
		}
		return c.changeConfig(ctx, client.ConfigRequest{To: &to}, nil)
	}
	history, err := c.api.ConfigHistory(ctx)
	switch {
	case err != nil:
		return err
	case len(history) == 0:
		return errors.New("the cluster has no shared configuration")
	case len(history) == 1: // a slip must not remove all rules
		return fmt.Errorf("version %d is the only one; srsx config rollback 0 returns to the peers' own files", history[0].Version)
	}
	return c.changeConfig(ctx, client.ConfigRequest{To: &history[1].Version, Base: &history[0].Version}, nil)
}

func versionArgument(c call) (int, error) {
	number, err := strconv.Atoi(c.Args().First())
	if err != nil || number < 0 {
		return 0, command.UsageErrorf("%q is not the number of a version; see srsx config history", c.Args().First())
	}
	return number, nil
}

// changeConfig shows the difference, asks, and then commits on the version that it has shown. file
// is nil for a rollback.
func (c call) changeConfig(ctx context.Context, request client.ConfigRequest, file *config.Shared) error {
	if c.IsSet("base") {
		request.Base = new(c.Int("base"))
	}
	planned, err := c.api.DiffConfig(ctx, request)
	if err != nil {
		return err
	}
	c.showChange(planned, file)
	if planned.Diff != "" {
		err = c.confirmEffect(ctx, "put this in force at all peers")
		if err != nil {
			return err
		}
	}
	request.Base = &planned.Base
	change, err := c.api.ApplyConfig(ctx, request)
	if err != nil {
		return err
	}
	c.noteNew(change.Warnings, planned.Warnings, file)
	text := fmt.Sprintf("version %d is in force at %s\n", change.Version, plural(len(change.Confirmed), "peer"))
	if change.Version == change.Base {
		text = "no difference: " + text
	}
	if len(change.Unconfirmed) > 0 {
		text += "not confirmed by " + command.Printable(strings.Join(change.Unconfirmed, ", ")) + "; a peer applies it when it reaches the cluster again; srsx doctor shows the cause\n"
	}

	err = c.printTextOrData(text, change)
	if err != nil || len(change.Unconfirmed) == 0 {
		return err
	}

	isStrict := slices.ContainsFunc(planned.Closes, access.IsRevocation)
	if c.IsSet("strict") {
		isStrict = c.Bool("strict")
	}
	if isStrict {
		return unconfirmedError(strings.Join(change.Unconfirmed, ", "))
	}

	return nil
}

// showChange prints the difference, unless the output is JSON, and the warnings.
func (c call) showChange(change client.ConfigChange, file *config.Shared) {
	if !c.wantsJSON() {
		_, _ = io.WriteString(c.process.Stdout, printableLines(change.Diff))
	}
	c.printCloses(change.Closes)
	c.noteNew(change.Warnings, nil, file)
}

// noteNew prints the peer's warnings, except those that were shown. Those about the text have the
// lines of its stored form, and readConfigFile has printed them with the lines of the file.
func (c call) noteNew(warnings, shown []string, file *config.Shared) {
	if file != nil {
		shown = append(file.Warnings(), shown...)
	}
	for _, warning := range warnings {
		if !slices.Contains(shown, warning) && !strings.HasPrefix(warning, "text:") {
			c.note("srsx: warning: %s", warning)
		}
	}
}

func showConfig(ctx context.Context, c call) error {
	if !c.Args().Present() {
		effective, err := c.api.Config(ctx)
		if err != nil {
			return err
		}
		return c.printTextOrData(printableLines(formatEffective(effective)), effective)
	}
	number, err := versionArgument(c)
	if err != nil {
		return err
	}
	version, err := c.api.ConfigVersion(ctx, number)
	if err != nil {
		return err
	}
	return c.printTextOrData(printableLines("# "+describeVersion(version)+"\n"+version.Text), version)
}

func describeVersion(v client.ConfigVersion) string {
	if v.Version == 0 {
		return "The cluster has no shared configuration."
	}
	text := fmt.Sprintf("Shared configuration: version %d, applied at %s by %s", v.Version, v.Applied.Format(time.RFC3339), v.By)
	if v.Note != "" {
		text += " (" + v.Note + ")"
	}
	return text + "."
}

// formatEffective puts the sections last, where they stay on the screen.
func formatEffective(e client.EffectiveConfig) string {
	var text strings.Builder
	withSource := func(line, source string) { fmt.Fprintf(&text, "%-44s # %s\n", line, source) }
	fmt.Fprintf(&text, "# Settings in force at %s, each with its source.\n", e.Node)
	for _, s := range e.Settings {
		source := s.Source
		if s.Restart {
			source += "; a change waits for a restart"
		}
		withSource(s.Name+": "+strconv.Quote(s.Value), source)
	}
	fmt.Fprintf(&text, "\n# %s\n", describeVersion(e.Shared))
	text.WriteString("# A shared section replaces the whole section of the peer's own file.\n")
	for _, s := range e.Sections {
		source := s.Source
		if s.Replaces != "" {
			source += "; replaces " + s.Replaces
		}
		first, rest, _ := strings.Cut(s.Text, "\n")
		withSource(first, source)
		text.WriteString(rest)
	}
	if e.Problem != "" {
		fmt.Fprintf(&text, "\n# This peer refuses all clients: %s\n", e.Problem)
	}
	return text.String()
}

func configHistory(ctx context.Context, c call) error {
	l, err := c.fetch(ctx, "/api/v1/config/versions", "versions")
	if err != nil {
		return err
	}
	for _, r := range l.rows {
		r["sections"] = cmp.Or(strings.ReplaceAll(strings.Trim(r.text("sections"), "[]"), " ", ","), "-")
	}
	return c.printListing(l, "versions", plainLayout("version", "applied", "by", "sections", "note"))
}

func printableLines(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = command.Printable(line)
	}
	return strings.Join(lines, "\n")
}

// printTextOrData prints text or, with -format json, data.
func (c call) printTextOrData(text string, data any) error {
	if c.wantsJSON() {
		return c.printData(data)
	}
	_, err := io.WriteString(c.process.Stdout, text)
	return err
}
