package operator

import (
	"context"

	"srsx/proxy/admin/client"
)

func endShow(ctx context.Context, c call) error {
	request := client.EndShowRequest{Stream: c.Args().First()}

	return postAndDescribe(ctx, c, "/api/v1/shows/end", request, func(ended client.EndedShow) []string {
		if ended.HadEncoder {
			return []string{"the show has ended, and its encoder is disconnected"}
		}

		return []string{"the show has ended; no encoder was connected to a peer"}
	})
}
