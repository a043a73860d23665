package channel

import (
	"context"
	"time"

	"srsx/proxy/media/splice"
)

const (
	// refusalTime is how long after its answer to publish a server may still refuse. MediaMTX answers at
	// once, reads 2 s of media, and waits for up to 4 s more if the password is wrong.
	refusalTime = 8 * time.Second
	// originWait is how long outputs wait for the origin before they ask whether they must.
	originWait = 500 * time.Millisecond
	// disposalTime passes between two publications at an output. SRS locks a stream that returns within 100 ms.
	disposalTime = 250 * time.Millisecond
)

// awaitPlayback returns when the origin serves the channel, which proves that it has accepted it, or
// when ctx ends.
func (c *Channel) awaitPlayback(ctx context.Context) {
	retry := backoff{min: 250 * time.Millisecond, max: 500 * time.Millisecond}
	for ctx.Err() == nil && !c.playsBack(ctx) {
		retry.wait(ctx, 0)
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

		if c.config.RunsOnlyHere != nil && c.config.RunsOnlyHere(ctx, c.name) {
			return
		}
	}
}
