package channel

import (
	"context"
	"slices"

	"srsx/lb/jobs"
	"srsx/proxy/edge"
)

// startTime is the timestamp of a broadcast's first frame, in ms. Sound may lag behind that picture,
// and must not wrap around.
const startTime = 1000

// broadcast is one publication of a channel, from its first frame until it goes off air, or changes
// its format or its peer. The channel's lock guards it.
type broadcast struct {
	hub     *edge.Hub
	joiner  *joiner
	origin  *output
	outputs []*output
}

// publish starts a new broadcast with the head of a feed. The viewers of the broadcast before it wait as
// for an encoder that returns. The caller holds the lock.
func (c *Channel) publish(ctx context.Context, f *feed, wanted format) {
	var at uint32 = startTime
	var pictures earlyKey
	if old := c.broadcast; old != nil {
		c.log.InfoContext(ctx, "channel changed its format", "from", old.joiner.format.String(), "to", wanted.String())
		at = old.joiner.nextTime(&f.queue[0])
		pictures = old.joiner.earlyKey
		old.end(errContinued)
	} else if c.inherited != nil {
		at = c.inherited.timeOf(&f.queue[0])
		c.inherited = nil
	}

	c.broadcast = c.startBroadcast(ctx, wanted, at)
	c.broadcast.joiner.earlyKey = pictures
}

// startBroadcast connects to the origin. The caller holds the lock.
func (c *Channel) startBroadcast(ctx context.Context, f format, at uint32) *broadcast {
	b := &broadcast{hub: edge.NewHub(0)}
	publisher, _ := b.hub.Publish("") // a new hub has no other
	b.joiner = newJoiner(f, at, publisher.Write)

	b.origin = &output{
		hub: b.hub, retry: backoff(firstRetry, slowestLocalRetry), format: f,
		awaitProof:   c.awaitPlayback,
		answersEarly: func() bool { return c.config.AnswersEarly(c.name) },
		open:         func(ctx context.Context) (Sink, error) { return c.config.Publish(ctx, c.name) },
		report: func(state State, reason string) {
			if state == Down {
				c.log.WarnContext(ctx, "channel is not published", "reason", reason)
			}
		},
	}
	if earlier := c.lastOrigin; earlier != nil {
		b.origin.awaitTurn = func(context.Context) { <-earlier } // closeTimeout bounds that
	}

	b.origin.start(ctx, &c.workers)
	c.lastOrigin = b.origin.done
	c.setOutputs(ctx, b)
	return b
}

// setOutputs makes a broadcast's outputs those of the spec.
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
			address: address, hub: b.hub, retry: backoff(disposalTime, slowestOutputRetry), format: b.joiner.format,
			awaitTurn: c.turnOf(address, b.origin),
			open:      func(ctx context.Context) (Sink, error) { return c.config.Push(ctx, address) },
			report:    func(state State, reason string) { c.logOutput(ctx, address, state, reason) },
		}
		o.start(ctx, &c.workers)
		b.outputs = append(b.outputs, o)
	}
	for _, o := range old {
		o.end(errFinished)
	}
}

// turnOf returns the wait of a new output. After a change of format, the server must first have let go
// of the publication before it.
func (c *Channel) turnOf(address Address, origin *output) func(context.Context) {
	var earlier <-chan struct{}
	if c.broadcast != nil {
		if i := slices.IndexFunc(c.broadcast.outputs, func(o *output) bool { return o.address == address }); i >= 0 {
			earlier = c.broadcast.outputs[i].done
		}
	}

	return func(ctx context.Context) {
		if earlier != nil {
			<-earlier // closeTimeout bounds that
			jobs.Sleep(ctx, disposalTime)
		}
		c.awaitSoleRunner(ctx, origin)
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
