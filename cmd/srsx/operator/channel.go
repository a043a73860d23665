package operator

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/lb"
	"srsx/proxy/admin/client"
)

const channelsPath = "/api/v1/channels"

func (b builder) channelCommand() *cli.Command {
	return &cli.Command{Name: "channel", Usage: "add cameras, and switch streams that have a backup encoder", Subcommands: []*cli.Command{
		b.command("list", "list the channels, and what each has on air", listChannels, startFlag(), countFlag()),
		b.command("inspect CHANNEL", "show what is on air and why, and each input and output", onPath(channelPath, inspectChannel)),
		b.command("switch CHANNEL INPUT", "put one input on air by hand", onPath(channelPath, switchChannel)),
		b.addChannelCommand(),
		b.destructive("remove CHANNEL", "remove a channel that was added, and end its stream", saying("the channel is removed", onPath(channelPath, removeChannel))),
	}}
}

func listChannels(ctx context.Context, c call) error {
	name := renamed("channel", streamName())
	return c.printList(ctx, c.withQuery(channelsPath, "start", "count"), "channels", layout{
		wide: []string{"stream", "state", "input", "pinned", "peer", "on_demand", "switches", "reason"},
		short: []column{
			name, field("state"), field("input"), field("pinned"), field("peer"), optional(timeAgo("since", "since")),
			optional(outputCount()), field("reason"),
		},
	})
}

// outputCount shows how many outputs are sending.
func outputCount() column {
	return column{header: "outputs", value: func(r row) string {
		outputs := rowsOf(r["outputs"])
		sending := 0
		for _, output := range outputs {
			if output.text("state") == "sending" {
				sending++
			}
		}
		if len(outputs) == 0 {
			return ""
		}
		return fmt.Sprintf("%d of %d", sending, len(outputs))
	}}
}

// rowsOf returns the objects of a list. Null means empty.
func rowsOf(list any) []row {
	items, _ := list.([]any)
	rows := make([]row, 0, len(items))
	for _, item := range items {
		if r, isObject := item.(map[string]any); isObject {
			rows = append(rows, r)
		}
	}

	return rows
}

func channelPath(c call) (string, error) {
	name, err := lb.ParseStream(c.Args().First())
	if err != nil || strings.Contains(c.Args().First(), "://") { // an address may have a password
		return "", command.UsageErrorf("CHANNEL is not app/name or vhost/app/name; see srsx channel list")
	}
	return channelsPath + "/" + name.String(), nil
}

func inspectChannel(ctx context.Context, c call, path string) error {
	if c.wantsJSON() || !command.WantsShort(c.Context) {
		return c.printObject(ctx, path, nil)
	}
	l, err := c.fetch(ctx, path, "")
	if err != nil {
		return err
	}
	if reason := l.data.text("peer_reason"); reason != "" {
		l.data["peer"] = l.data.text("peer") + " (" + reason + ")"
	}

	_ = c.printFields(l, []column{ // the short form reports no error
		renamed("channel", field("display")), field("state"), field("input"), field("reason"), timeAgo("since", "since"),
		field("pinned"), field("switches"), field("peer"), renamed("on demand", yesNo("on_demand")),
	})

	c.printChannelParts("input", rowsOf(l.data["inputs"]), optional(field("codecs")))
	c.printChannelParts("output", rowsOf(l.data["outputs"]), optional(number("sent", "bytes", "%.1f MB", 1e-6)), number("failures", "failures", "%.0f", 1))

	for _, in := range rowsOf(l.data["inputs"]) {
		if warning := in.text("warning"); warning != "" {
			_ = c.printLine("") // the tables report no error either
			c.printLabelled(fmt.Sprintf("%-13s", "warning"), in.text("name")+": "+warning)
			c.printLabelled(fmt.Sprintf("%-13s", "do"), in.text("advice"))
		}
	}
	return nil
}

func (c call) printChannelParts(header string, rows []row, details ...column) {
	if len(rows) == 0 {
		return
	}
	for i, r := range rows {
		r["#"] = strconv.Itoa(i + 1)
	}

	name := renamed(header, field("name"))
	columns := append([]column{field("#"), name, field("state"), optional(timeAgo("since", "since"))}, details...)
	_ = c.printLine("") // the table reports no error either
	c.printShort(append(columns, field("reason")), rows)
}

func switchChannel(ctx context.Context, c call, path string) error {
	input := c.Args().Get(1)
	if c.wantsJSON() {
		return c.send(ctx, http.MethodPut, path+"/input", client.SwitchRequest{Input: input})
	}
	channel, warnings, err := c.api.SwitchChannel(ctx, c.Args().First(), input)
	if err != nil {
		return err
	}
	c.warnOf(warnings)
	if channel.State == client.ChannelUnknown || channel.State == client.ChannelUnassigned {
		c.note("srsx: warning: the switch is stored, but not in force yet: %s", cmp.Or(channel.Reason, channel.State))
		return nil
	}

	c.tell("the choice is stored; srsx channel list shows what is on air")

	return nil
}
