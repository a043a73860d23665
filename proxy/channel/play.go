package channel

import (
	"context"

	"srsx/proxy/edge"
	"srsx/proxy/gate/permits"
)

// Play opens a stream of this cluster as an edge's pull does, so the source follows the stream from
// origin to origin. It serves [Config.Play].
func Play(ctx context.Context, config edge.Config, request edge.Request) (Source, error) {
	solo, err := edge.OpenSolo(ctx, permits.Channel(request.Stream, false), config, request)
	if err != nil {
		return nil, err
	}
	return solo, nil
}
