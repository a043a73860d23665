package operator

import (
	"context"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/proxy"
	"srsx/proxy/admin/client"
)

func (b builder) accessCommand() *cli.Command {
	return &cli.Command{Name: "access", Usage: "list the access rules, and test an address against them", Subcommands: []*cli.Command{
		b.command("list", "print the access rules in force, without their secrets", listAccess),
		alias("inspect", b.command("explain URL", "say whether a client would be admitted, and why", explainAccess,
			&cli.StringFlag{Name: "from", Usage: "IP address of the client", DefaultText: "one that no rule names"},
			&cli.BoolFlag{Name: "publish", Usage: "ask for a publisher instead of a player"})),
	}}
}

func listAccess(ctx context.Context, c call) error {
	effective, err := c.api.Config(ctx)
	if err != nil {
		return err
	}

	for _, section := range effective.Sections {
		if section.Name == "access" && section.Source != "default" {
			return c.printTextOrData(printableLines("# from "+section.Source+"\n"+section.Text), section)
		}
	}

	c.note("this peer has no access rules; srsx key list shows the stream keys")

	return c.printTextOrData("", client.ConfigSection{Name: "access"})
}

func explainAccess(ctx context.Context, c call) error {
	d, err := c.api.ExplainAccess(ctx, client.AccessQuestion{URL: c.Args().First(), From: c.String("from"), Publish: c.Bool("publish")})
	if err != nil {
		return err
	}

	verdict := "refused"
	switch {
	case d.Hook:
		verdict = "admitted if the hook consents"
	case d.Admitted:
		verdict = "admitted"
	}

	from := "a network that no rule names"
	if c.IsSet("from") {
		from = d.From
	}

	text := fmt.Sprintf("%s: %s %s from %s\n  %s\n", verdict, proxy.Request{Publish: d.Publish}.Direction(), d.Stream, from, d.Reason)
	if !d.Grant.Until.IsZero() {
		text += "  until " + d.Grant.Until.Format(time.RFC3339) + "\n"
	}
	return c.printTextOrData(printableLines(text), d)
}

// printCloses prints what a change closes, unless the output is JSON. What it opens is a warning.
func (c call) printCloses(lines []string) {
	if c.wantsJSON() {
		return
	}

	_ = c.printLines(lines)
}
