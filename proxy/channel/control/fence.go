package control

import (
	"context"
	"errors"
	"sync"

	"srsx/lb"
	"srsx/proxy/channel"
	"srsx/proxy/media/splice"
)

var errMayHaveMoved = errors.New("the origin has dropped this peer, which cannot reach the leader: another peer may have taken over")

// PublishFunc is the type of [channel.Config.Publish].
type PublishFunc func(ctx context.Context, stream lb.Stream) (channel.Sink, error)

// Fence keeps two peers from taking turns at an origin during a partition. SRS refuses a second
// publisher, but MediaMTX drops the first one for it. So a peer that a working origin has dropped
// publishes again only after the log has confirmed that the channel is still its own.
//
// originWorks reports whether the origin of a stream answers this peer.
func (c *Controller) Fence(publish PublishFunc, originWorks func(context.Context, lb.Stream) bool) PublishFunc {
	if c.config.Group.IsSingle() {
		return publish
	}
	var dropped sync.Map // of streams
	return func(ctx context.Context, stream lb.Stream) (channel.Sink, error) {
		if _, wasDropped := dropped.Load(stream); wasDropped {
			if originWorks(ctx, stream) && !c.isStillOwn(ctx, stream) {
				return nil, errMayHaveMoved
			}
			dropped.Delete(stream)
		}
		sink, err := publish(ctx, stream)
		if err != nil {
			return nil, err
		}
		return watchedSink{sink, func() {
			if ctx.Err() == nil {
				dropped.Store(stream, true)
			}
		}}, nil
	}
}

// RunsOnlyHere serves [channel.Config.RunsOnlyHere].
func (c *Controller) RunsOnlyHere(ctx context.Context, name lb.Stream) bool {
	if c.config.Group.IsSingle() {
		return true
	}

	c.runs.mu.Lock()
	current := c.runs.running[name]
	hasTakenOver := current != nil && current.hasTakenOver
	c.runs.mu.Unlock()

	return hasTakenOver && c.isStillOwn(ctx, name)
}

func (c *Controller) isStillOwn(ctx context.Context, name lb.Stream) bool {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if c.config.Group.Barrier(ctx) != nil {
		return false
	}
	c.catalog.refresh()
	a, isAssigned := c.catalog.now().assignments[name]
	return !isAssigned || a.Peer == c.config.Group.Self().ID
}

// watchedSink reports a failed write.
type watchedSink struct {
	channel.Sink

	onFailure func()
}

func (s watchedSink) Write(messages []splice.Message) error {
	err := s.Sink.Write(messages)
	if err != nil {
		s.onFailure()
	}
	return err
}

// Refuses implements [channel.LimitedSink].
func (s watchedSink) Refuses(sound string) bool {
	limited, isLimited := s.Sink.(channel.LimitedSink)
	return isLimited && limited.Refuses(sound)
}
