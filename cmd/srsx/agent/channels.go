package agent

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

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
	"srsx/proxy/rtmp"
	"srsx/proxy/session/sessions"
	"srsx/proxy/transport/listen"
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
	a.channelLimits.Store(next)
	if a.hasDevChannel(next) {
		a.channels.Configure([]control.Definition{devChannel()})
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

// unlimitedKey marks the context of a connection to an address that the peer's own file names.
type unlimitedKey struct{}

// newChannelMedia connects the channels to the protocols, within the limits of the configuration.
func (a *agent) newChannelMedia(rtmpConfig rtmp.Config) channel.Config {
	dialer := &net.Dialer{KeepAliveConfig: listen.KeepAlive(), ControlContext: a.checkChannelDial}
	open := func(path string) (*os.File, error) { return a.channelLimits.Load().OpenChannelFile(path) }
	media := a.channelMedia(rtmpConfig, dialer.DialContext, open)
	media.OnSwitch = a.channels.Switched
	media.RunsOnlyHere = a.channels.RunsOnlyHere
	media.Publish = a.channels.Fence(media.Publish, a.originWorks)
	marked := func(ctx context.Context, address channel.Address) context.Context {
		return context.WithValue(ctx, unlimitedKey{}, a.channelLimits.Load().IsOwnAddress(address))
	}
	fetch := media.Fetch
	media.Fetch = func(ctx context.Context, address channel.Address) (channel.Source, error) {
		return fetch(marked(ctx, address), address)
	}
	push := media.Push
	media.Push = func(ctx context.Context, address channel.Address) (channel.Sink, error) {
		return push(marked(ctx, address), address)
	}
	return media
}

// checkChannelDial sees each address after DNS and after each redirect.
func (a *agent) checkChannelDial(ctx context.Context, _, address string, _ syscall.RawConn) error {
	if ctx.Value(unlimitedKey{}) == true {
		return nil
	}
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	return a.channelLimits.Load().CheckChannelAddr(to.Addr())
}

func (a *agent) originWorks(ctx context.Context, stream lb.Stream) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, origin, isPlaced := a.balancer.Lookup(stream)
	return isPlaced && probeOrigin(ctx, origin) == nil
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
