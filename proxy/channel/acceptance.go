package channel

import (
	"context"
	"time"

	"srsx/proxy/media/splice"
)

// awaitPlayback returns when the origin serves the channel, which proves that it has accepted it, or
// when ctx ends.
func (c *Channel) awaitPlayback(ctx context.Context) {
	retry := backoff(originWait/2, originWait)
	for ctx.Err() == nil && !c.playsBack(ctx) {
		retry.Wait(ctx)
	}
}

func (c *Channel) playsBack(ctx context.Context) bool {
	source, err := c.config.Play(ctx, c.name)
	if err != nil {
		return false
	}
	defer func() { _ = source.Close() }()

	for {
		m, err := source.Next()
		if err != nil || m.Type == splice.Audio || m.Type == splice.Video {
			return err == nil
		}
	}
}

// awaitSoleRunner returns when no other peer can be feeding the outputs, or when ctx ends. If the
// cluster cannot tell, the origin decides, because it takes only one publisher.
func (c *Channel) awaitSoleRunner(ctx context.Context, origin *output) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-origin.started:
			return
		case <-time.After(originWait):
		}

		if c.config.RunsOnlyHere(ctx, c.name) {
			return
		}
	}
}
