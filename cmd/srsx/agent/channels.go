package agent

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"srsx/cmd/srsx/agent/dev"
	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/lb/replicated"
	"srsx/proxy"
	"srsx/proxy/admin"
	"srsx/proxy/channel"
	"srsx/proxy/channel/assign"
	"srsx/proxy/channel/control"
	"srsx/proxy/session/sessions"
)

func (a *agent) newChannels() *control.Controller {
	c := control.Config{
		ID: a.dir.NodeID(), Name: a.node, Store: a.store, Timing: assign.DefaultTiming(a.config.RaftMultiplier),
		Reserve: a.config.Role == "edge", HasViewers: a.hasViewers, IsPublished: a.isPublished,
		OnReserved: func() { go a.endRivals() },
		OnEvent:    func(e admin.ChannelEvent) { a.admin.AddChannelEvent(e) },
		Metrics:    a.registry, Log: a.log,
	}
	if a.group != nil {
		c.Group = channelGroup{a.group, a.asker(topicChannel, 0), a.balancer.Leads}
	}
	channels := control.New(c)
	if a.predecessor != nil {
		channels.Inherit(a.inherited.Channels, a.predecessor.Ask)
	}
	return channels
}

// configureChannels puts the channels of a configuration in force, after their limits.
func (a *agent) configureChannels(next *config.Config) {
	a.channelMedia.SetLimits(next)
	if dev.HasChannel(a.config, next) {
		a.channels.Configure([]control.Definition{dev.Channel()})
		return
	}
	a.channels.Configure(next.Definitions())
}

// runChannels waits until the peer knows whether the shared configuration replaces its own channels.
func (a *agent) runChannels(ctx context.Context) {
	if a.configs.AwaitCaughtUp(ctx) != nil {
		return
	}
	a.channels.Run(ctx, func(ctx context.Context, spec channel.Spec) control.Runner { return channel.Start(ctx, a.media, spec) })
}

func (a *agent) hasViewers(stream lb.Stream) bool {
	return slices.ContainsFunc(a.router.OfStream(stream), func(e *sessions.Entry) bool { return !e.Request.Publish })
}

// endRivals ends the encoders that were publishing under a name before it became a channel's.
func (a *agent) endRivals() {
	for _, e := range a.clientSessions() {
		request := proxy.Request{Stream: e.Request.Stream, Publish: e.Request.Publish}
		if err := a.channels.CheckPublisher(request); err != nil {
			a.router.End(e.ID, err)
		}
	}
}

// clientSessions returns the open sessions without those of channels.
func (a *agent) clientSessions() []*sessions.Entry {
	return slices.DeleteFunc(a.router.All(), func(e *sessions.Entry) bool { return e.Request.Kind == channel.Kind })
}

// closeChannelsAfterClients keeps the channels that no other peer has taken on air, until the last
// client has left or ctx ends.
func (a *agent) closeChannelsAfterClients(ctx context.Context) {
	const poll = 100 * time.Millisecond
	for ctx.Err() == nil && len(a.channels.Running()) > 0 && len(a.clientSessions()) > 0 {
		jobs.Sleep(ctx, poll)
	}
	a.channels.Close()
}

// leaderHandler answers the requests to the leader. Those of channels are JSON objects, and those of the
// balancer start with a small number.
type leaderHandler struct {
	*replicated.Balancer
	*group.Group

	agent *agent
}

func (h leaderHandler) AnswerAsLeader(ctx context.Context, from string, request []byte) ([]byte, error) {
	if !bytes.HasPrefix(request, []byte("{")) {
		return h.Group.AnswerAsLeader(ctx, from, request)
	}
	if h.agent.peerHandlers.Load() == nil {
		return nil, errors.New("the leader is starting")
	}
	return h.agent.channels.AnswerAsLeader(request), nil
}

// channelGroup implements control.Group.
type channelGroup struct {
	group peerGroup
	asker asker
	leads func() bool
}

func (g channelGroup) AskLeader(ctx context.Context, question []byte) ([]byte, error) {
	return g.group.Ask(ctx, question)
}

func (g channelGroup) AskOne(ctx context.Context, id string, question []byte) []byte {
	return g.asker.one(ctx, id, question)
}

func (g channelGroup) TellAll(ctx context.Context, question []byte) {
	for range g.asker.all(ctx, question) { // the answers are empty
	}
}

func (g channelGroup) Barrier(ctx context.Context) error { return apiError(g.group.Barrier(ctx)) }
func (g channelGroup) Leads() bool                       { return g.leads() && g.group.Decisive() == nil }
func (g channelGroup) Size() int                         { return g.group.size() }
