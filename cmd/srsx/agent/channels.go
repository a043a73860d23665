package agent

import (
	"context"
	"slices"
	"time"

	"srsx/cmd/srsx/agent/dev"
	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/admin/client"
	"srsx/proxy/channel"
	"srsx/proxy/channel/assign"
	"srsx/proxy/channel/control"
	"srsx/proxy/session/sessions"
)

func (a *agent) newChannels() *control.Controller {
	c := control.Config{
		Group: a.peers, Store: a.store, Timing: assign.DefaultTiming(a.config.RaftMultiplier),
		Reserve: a.config.Role.IsEdge(), HasViewers: a.hasViewers, IsPublished: a.isPublished, IsGuarded: a.policy.IsGuarded,
		OnReserved: func() { go a.endRivals() },
		OnEvent:    func(e client.ChannelEvent) { a.admin.AddChannelEvent(e) },
		Metrics:    a.registry, Log: a.log, ServeAlone: a.config.ServeAlone,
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
		a.channels.Configure(append([]control.Definition{dev.Channel()}, next.Definitions()...))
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
