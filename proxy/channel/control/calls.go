package control

import (
	"context"
	"encoding/json"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy/channel/channelview"
)

const (
	callStatus  = group.Call[[]lb.Stream, statusAnswer](group.ChannelStatus)
	callInput   = group.Call[resolveQuestion, resolved](group.ChannelInput)
	callWatched = group.Call[[]lb.Stream, group.Nothing](group.ChannelWatched)
	callStart   = group.Call[lb.Stream, startAnswer](group.ChannelStart)
	callTry     = group.Call[tryQuestion, bool](group.ChannelTry)
	callRelease = group.Call[releaseQuestion, releaseAnswer](group.ChannelRelease)
	callEvents  = group.Call[[]channelview.ChannelEvent, group.Nothing](group.ChannelEvents)
)

func (c *Controller) handleCalls(g *group.Group) {
	callReport.Serve(g, c.leader.hear)
	callStatus.Serve(g, c.ownStatus)
	callInput.Serve(g, c.resolve)
	callTry.Serve(g, c.runs.try)
	callStart.Handle(g, c.runs.startForViewer)
	callRelease.Handle(g, c.runs.release)

	callWatched.Serve(g, func(names []lb.Stream) group.Nothing {
		c.runs.want(names...)
		return group.Nothing{}
	})
	callEvents.Serve(g, func(list []channelview.ChannelEvent) group.Nothing {
		c.events.show(list...)
		return group.Nothing{}
	})
}

// ask asks a channel's peer, whose ID is empty while there is none.
func ask[Q, A any](ctx context.Context, g *group.Group, call group.Call[Q, A], peer string, question Q, timeout time.Duration) (answer A, err error) {
	if peer == "" {
		return answer, group.ErrNoAnswer
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	return call.Ask(ctx, g, peer, question)
}

func encode(value any) []byte {
	encoded, _ := json.Marshal(value) // the types of this package cannot fail

	return encoded
}
