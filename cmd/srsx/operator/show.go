package operator

import (
	"context"

	"github.com/urfave/cli/v2"

	"srsx/proxy/admin"
)

func (b builder) showCommand() *cli.Command {
	return &cli.Command{Name: "show", Usage: "end a show, so that its guests do not get the next one", Subcommands: []*cli.Command{
		b.destructive("end STREAM", "end the show of a stream now", endShow),
	}}
}

func endShow(ctx context.Context, c call) error {
	request := admin.EndShowRequest{Stream: c.Args().First()}

	return postAndDescribe(ctx, c, "/api/v1/shows/end", request, func(ended admin.EndedShow) []string {
		if ended.HadEncoder {
			return []string{"the show has ended, and its encoder is disconnected"}
		}

		return []string{"the show has ended; no encoder was connected to a peer"}
	})
}
