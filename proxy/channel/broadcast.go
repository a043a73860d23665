package channel

import (
	"context"
	"slices"
	"time"

	"srsx/proxy/edge"
)

// startTime is the timestamp of a broadcast's first frame, in ms. Sound may lag behind that picture,
// and must not wrap around.
const startTime = 1000

// broadcast is one publication of a channel, from its first frame until it goes off air or changes
// peers. The channel's lock guards it.
type broadcast struct {
	hub     *edge.Hub
	joiner  joiner
	origin  *output
	outputs []*output
	wasLive bool // an input other than a file has been on air
}

// startBroadcast connects to the origin. The caller holds the lock.
func (c *Channel) startBroadcast(ctx context.Context, at uint32) *broadcast {
	b := &broadcast{hub: edge.NewHub(0)}
	publisher, _ := b.hub.Publish("") // a new hub has no other
	b.joiner = joiner{write: publisher.Write, start: at}
	earlier := c.lastOrigin
	b.origin = &output{
		hub: b.hub, retry: backoff{min: 100 * time.Millisecond, max: time.Second}, after: earlier,
		open: func(ctx context.Context) (Sink, error) { return c.config.Publish(ctx, c.name) },
		report: func(state State, reason string) {
			if state == Down {
				c.log.WarnContext(ctx, "channel is not published", "reason", reason)
			}
		},
	}
	b.origin.start(ctx, &c.workers)
	c.lastOrigin = b.origin.done
	c.setOutputs(ctx, b)
	return b
}

// setOutputs makes a broadcast's outputs those of the spec. They wait for the origin, which accepts
// only one of two peers that both believe that they run the channel.
func (c *Channel) setOutputs(ctx context.Context, b *broadcast) {
	old := b.outputs
	b.outputs = nil
	for _, address := range c.spec.Outputs {
		if i := slices.IndexFunc(old, func(o *output) bool { return o.address == address }); i >= 0 {
			b.outputs = append(b.outputs, old[i])
			old = slices.Delete(old, i, i+1)
			continue
		}
		o := &output{
			address: address, hub: b.hub, retry: backoff{min: 250 * time.Millisecond, max: 10 * time.Second}, after: b.origin.started,
			open:   func(ctx context.Context) (Sink, error) { return c.config.Push(ctx, address) },
			report: func(state State, reason string) { c.logOutput(ctx, address, state, reason) },
		}
		o.start(ctx, &c.workers)
		b.outputs = append(b.outputs, o)
	}
	for _, o := range old {
		o.end(errFinished)
	}
}

func (c *Channel) logOutput(ctx context.Context, address Address, state State, reason string) {
	switch state {
	case Sending:
		c.log.InfoContext(ctx, "channel output connected", "output", address.String())
	case Down:
		c.log.WarnContext(ctx, "channel output failed", "output", address.String(), "reason", reason)
	default:
	}
}

// end stops the origin and the outputs after the frames so far.
func (b *broadcast) end(why error) {
	b.origin.end(why)
	for _, o := range b.outputs {
		o.end(why)
	}
}
