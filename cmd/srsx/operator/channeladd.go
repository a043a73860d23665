package operator

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"srsx/cluster/textfile"
	"srsx/cmd/srsx/command"
	"srsx/proxy/admin/client"
)

func (b builder) addChannelCommand() *cli.Command {
	return b.command("add CHANNEL ADDRESS [BACKUP]", "add a camera or another source, and print where to play it", onPath(channelPath, addChannel),
		&cli.BoolFlag{Name: "on-demand", Usage: "pull it only while it has viewers"},
		&cli.BoolFlag{Name: "no-try", Usage: "only store it, and do not wait for the source's answer"})
}

func addChannel(ctx context.Context, c call, _ string) error {
	request := client.ChannelRequest{OnDemand: c.Bool("on-demand"), Try: !c.Bool("no-try")}
	for _, argument := range c.Args().Tail() {
		address, err := c.readAddress(ctx, argument)
		if err != nil {
			return err
		}
		request.Inputs = append(request.Inputs, address)
	}

	added, warnings, err := c.api.AddChannel(ctx, c.Args().First(), request)
	if err != nil {
		return err
	}
	c.warnOf(warnings)

	err = c.printAdded(added)
	switch {
	case err != nil, !request.Try, slices.ContainsFunc(added.Inputs, answers):
		return err
	case slices.ContainsFunc(added.Inputs, isConnecting):
		return errors.New("the channel is stored, but has no media yet; srsx channel inspect shows how it goes on")
	default:
		return errors.New("the channel is stored, but gets no media; add it again to correct its address")
	}
}

func isConnecting(in client.ChannelInput) bool { return in.State == "connecting" }

// readAddress returns an argument, the line in the file of @FILE, or that of standard input for -.
func (c call) readAddress(ctx context.Context, argument string) (string, error) {
	var text []byte
	var err error

	switch path, isFile := strings.CutPrefix(argument, "@"); {
	case isFile:
		text, err = textfile.Read(path)
	case argument == "-":
		text, err = c.readStdin(ctx)
	default:
		return argument, nil
	}
	if err != nil {
		return "", err
	}

	address := strings.TrimSpace(string(text))
	if address == "" || strings.Contains(address, "\n") {
		return "", command.UsageErrorf("want one line with the address in the file or on standard input")
	}

	return address, nil
}

func (c call) readStdin(ctx context.Context) ([]byte, error) {
	const maxSize = 64 << 10 // bytes

	if c.process.Stdin == nil {
		return nil, nil
	}
	if command.IsTerminal(c.process.Stdin) {
		c.note("type the address, then Enter and Ctrl-D")
	}

	read := make(chan []byte, 1)
	go func() { // may leak: the read cannot be cancelled, but the process exits soon
		raw, _ := io.ReadAll(io.LimitReader(c.process.Stdin, maxSize))
		read <- raw
	}()

	select {
	case raw := <-read:
		return textfile.Decode("standard input", raw)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func answers(in client.ChannelInput) bool {
	return in.State == "on-air" || in.State == "ready" || in.State == "impaired"
}

func (c call) printAdded(added client.AddedChannel) error {
	if c.wantsJSON() {
		return c.printData(added)
	}

	lines := []string{"The channel " + added.Display + " is stored."}
	if !c.Bool("no-try") {
		lines = append(lines, describeTry(added.Channel)...)
	}

	lines = append(lines, "", "To play it:")
	lines = append(lines, describeAddresses(added.Addresses)...)

	return c.printLines(lines)
}

func describeTry(channel client.Channel) (lines []string) {
	for _, in := range channel.Inputs {
		switch {
		case answers(in):
			lines = append(lines, in.Name+" answers with "+in.Codecs+".")
		case isConnecting(in):
			lines = append(lines, in.Name+" is still connecting.")
		default:
			lines = append(lines, in.Name+" does not work: "+cmp.Or(in.Reason, channel.Reason)+".")
		}

		if in.Warning != "" && answers(in) {
			lines = append(lines, "  warning: "+in.Warning)
		}
		if in.Advice != "" {
			lines = append(lines, "  do: "+in.Advice)
		}
	}

	if channel.State != client.ChannelOnAir && slices.ContainsFunc(channel.Inputs, answers) {
		lines = append(lines, "The channel is not on air yet: "+channel.Reason+".")
	}

	return lines
}

func removeChannel(ctx context.Context, c call, path string) error {
	return c.send(ctx, http.MethodDelete, path, nil)
}
