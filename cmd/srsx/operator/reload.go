package operator

import (
	"context"
	"strings"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/reconfig"
	"srsx/proxy/admin/client"
)

func (b builder) reloadCommand() *cli.Command {
	return b.command("reload", "make one peer read its own configuration file again", reload,
		&cli.IntFlag{Name: "pid", Usage: "send SIGHUP to this process instead of calling -addr; needs -data-dir", DefaultText: "none"},
		&cli.StringFlag{Name: "data-dir", Usage: "data directory of the process -pid, where it leaves the result"})
}

func reload(ctx context.Context, c call) (err error) {
	var result client.Reloaded
	switch {
	case !c.IsSet("pid") && !c.IsSet("data-dir"):
		result, err = c.api.Reload(ctx)
	case c.Int("pid") <= 0 || c.String("data-dir") == "":
		return command.UsageErrorf("-pid needs the id of a process, and goes together with -data-dir")
	default:
		result, err = reconfig.ReloadBySignal(ctx, c.Int("pid"), c.String("data-dir"))
	}
	if err != nil {
		return err
	}
	c.printCloses(result.Closes)
	c.warnOf(result.Warnings)
	if len(result.Restart) > 0 {
		c.note("srsx: warning: changed settings wait for a restart: %s", strings.Join(result.Restart, ", "))
	}
	return c.printTextOrData("configuration reloaded\n", result)
}
