package operator

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/proxy/admin"
)

func (b builder) signCommand() *cli.Command {
	return b.command("sign STREAM", "print signed addresses, which work for a limited time", sign,
		&cli.StringFlag{Name: "for", Value: "1h", Usage: "how long the addresses admit new clients, such as 10m or 7d"},
		&cli.BoolFlag{Name: "publish", Usage: "sign for a publisher instead of players"},
		&cli.StringFlag{Name: "host", Usage: "host name in the addresses (default: the peer's)"})
}

// sign prints one address a line, so that scripts can pick one.
func sign(ctx context.Context, c call) error {
	const path = "/api/v1/sign"
	valid, err := config.ParseDuration(c.String("for"))
	if err != nil || valid < time.Second {
		return command.UsageErrorf("-for %q is not a duration of at least a second, such as 10m or 7d", c.String("for"))
	}
	request := admin.SignRequest{Stream: c.Args().First(), For: valid.String(), Publish: c.Bool("publish"), Host: c.String("host")}
	if c.wantsJSON() {
		return c.send(ctx, http.MethodPost, path, request)
	}

	var signed admin.Signed
	_, err = c.ask(ctx, http.MethodPost, path, request, &signed)
	if err != nil {
		return err
	}

	for _, address := range signed.Addresses {
		_, err = fmt.Fprintln(c.process.Stdout, address.URL)
		if err != nil {
			return err
		}
	}
	return nil
}
