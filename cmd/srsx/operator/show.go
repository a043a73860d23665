package operator

import (
	"context"

	"srsx/proxy/admin"
)

func endShow(ctx context.Context, c call) error {
	request := admin.EndShowRequest{Stream: c.Args().First()}

	return postAndDescribe(ctx, c, "/api/v1/shows/end", request, func(ended admin.EndedShow) []string {
		if ended.HadEncoder {
			return []string{"the show has ended, and its encoder is disconnected"}
		}

		return []string{"the show has ended; no encoder was connected to a peer"}
	})
}
