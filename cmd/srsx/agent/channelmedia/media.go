// Package channelmedia connects channels to protocols and files, within the limits of the configuration.
package channelmedia

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"srsx/cmd/srsx/agent/origins"
	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/channel"
	"srsx/proxy/channel/camera"
	"srsx/proxy/channel/channelview"
	"srsx/proxy/channel/control"
	"srsx/proxy/edge"
	"srsx/proxy/gate/permits"
	"srsx/proxy/rtmp"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/relay"
)

// Media gives channels their inputs and outputs. Call [Media.SetLimits] before a channel starts.
type Media struct {
	Channels      *control.Controller
	Balancer      lb.Balancer
	Kinds         *origins.Kinds
	UpstreamQuery string
	Log           *slog.Logger

	limits atomic.Pointer[config.Config]
}

// Connect returns what a channel needs to run. cfg is that of the RTMP server. Every remote address and
// every file is checked against the limits.
func (m *Media) Connect(cfg rtmp.Config) channel.Config {
	cfg.Opener = channelOpener{cfg.Opener}
	cfg.Log = nil // a channel logs a refusal once, and not for each attempt

	inputs := cfg
	inputs.Engine = relay.New(channel.InputTick)

	server := rtmp.NewServer(cfg)
	pulls := edge.Config{Opener: cfg.Opener, Source: rtmp.NewSource(inputs), Protocol: lb.RTMP, Query: m.UpstreamQuery}
	publisher := &channelPublisher{config: cfg, kinds: m.Kinds}
	if m.UpstreamQuery != edge.ViewersQuery {
		publisher.query = m.UpstreamQuery
	}

	dialer := &net.Dialer{KeepAliveConfig: listen.KeepAlive(), ControlContext: m.checkDial}
	remote := rtmp.Remote{Dial: dialer.DialContext, Engine: inputs.Engine}
	cameras := camera.NewClient(dialer)
	cameras.Origins = m.Kinds

	return channel.Config{
		Log:          m.Log,
		OnSwitch:     m.Channels.Switched,
		RunsOnlyHere: m.Channels.RunsOnlyHere,
		Play: func(ctx context.Context, stream lb.Stream) (channel.Source, error) {
			target, err := server.Identify(stream)
			if err != nil {
				return nil, err
			}

			self := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), 0)
			return channel.Play(ctx, pulls, edge.Request{Stream: target.Stream, Upstream: target.Upstream, Client: self})
		},
		Fetch: func(ctx context.Context, address channel.Address) (channel.Source, error) {
			ctx = m.markIfOwn(ctx, address)
			if cam, isCamera := address.Camera(); isCamera {
				return cameras.Open(ctx, cam)
			}
			if strings.HasPrefix(address.URL().Scheme, "http") {
				return channel.FetchFLV(ctx, dialer.DialContext, address)
			}
			return remote.Play(ctx, address.Reveal())
		},
		Loop: func(path string) (channel.File, error) {
			file, err := m.limits.Load().OpenChannelFile(path)
			if err != nil {
				return nil, err
			}
			return channel.LoopFile(file)
		},
		Publish: m.Channels.Fence(publisher.publish, m.originWorks),
		AnswersEarly: func(stream lb.Stream) bool {
			_, origin, isPlaced := m.Balancer.Lookup(stream)
			return isPlaced && m.Kinds.Of(origin).AnswersEarly
		},
		Push: func(ctx context.Context, address channel.Address) (channel.Sink, error) {
			return remote.Publish(m.markIfOwn(ctx, address), address.Reveal())
		},
	}
}

// channelOpener marks the sessions of channels.
type channelOpener struct{ proxy.Opener }

func (o channelOpener) Open(ctx context.Context, r proxy.Request) (proxy.Session, error) {
	r.Kind = channel.Kind
	r.Permit = permits.Channel(r.Stream, r.Publish)
	r.FromPeer = true
	return o.Opener.Open(ctx, r)
}

func (m *Media) originWorks(ctx context.Context, stream lb.Stream) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	_, origin, isPlaced := m.Balancer.Lookup(stream)
	return isPlaced && m.Kinds.CheckPorts(ctx, origin) == nil
}

// Visit returns the visit of a channel on demand, if upstream may list the segments of earlier ones.
func (m *Media) Visit(stream lb.Stream, upstream lb.Origin) channelview.Visit {
	visit := m.Channels.Visit(stream)
	if visit.ID == 0 {
		return visit
	}

	_, isOrigin := m.Balancer.Origin(upstream.ID) // else it is a peer of the cluster, which hides them itself
	if !isOrigin || m.Kinds.Of(upstream).DropsPlaylists {
		return channelview.Visit{}
	}

	return visit
}
