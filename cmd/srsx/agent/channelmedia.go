package agent

import (
	"context"
	"net/netip"
	"os"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/channel"
	"srsx/proxy/edge"
	"srsx/proxy/rtmp"
)

// channelMedia connects channels to the protocols. cfg is that of the RTMP server. Every remote input
// and output goes through dial, and every file through open.
func (a *agent) channelMedia(cfg rtmp.Config, dial channel.Dialer, open func(path string) (*os.File, error)) channel.Config {
	cfg.Opener = channelOpener{cfg.Opener}
	cfg.Log = nil // a channel logs a refusal once, and not for each attempt
	server := rtmp.NewServer(cfg)
	pulls := edge.Config{Opener: cfg.Opener, Source: rtmp.NewSource(cfg), Protocol: lb.RTMP, Query: a.config.UpstreamQuery}
	publisher := &channelPublisher{config: cfg, kinds: a.kinds}
	if a.config.UpstreamQuery != edge.ViewersQuery {
		publisher.query = a.config.UpstreamQuery
	}

	remote := rtmp.Remote{Dial: dial}
	return channel.Config{
		Log: a.log,
		Play: func(ctx context.Context, stream lb.Stream) (channel.Source, error) {
			target, err := server.Identify(stream)
			if err != nil {
				return nil, err
			}
			self := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), 0)
			return channel.Play(ctx, pulls, edge.Request{Stream: target.Stream, Upstream: target.Upstream, Client: self})
		},
		Fetch: func(ctx context.Context, address channel.Address) (channel.Source, error) {
			if strings.HasPrefix(address.URL().Scheme, "http") {
				return channel.FetchFLV(ctx, dial, address)
			}
			return remote.Play(ctx, address.Reveal())
		},
		Loop: func(path string) (channel.File, error) {
			file, err := open(path)
			if err != nil {
				return nil, err
			}
			return channel.LoopFile(file)
		},
		Publish: publisher.publish,
		AnswersEarly: func(stream lb.Stream) bool {
			_, origin, isPlaced := a.balancer.Lookup(stream)
			return isPlaced && a.kinds.Of(origin).AnswersEarly
		},
		Push: func(ctx context.Context, address channel.Address) (channel.Sink, error) {
			return remote.Publish(ctx, address.Reveal())
		},
	}
}

// channelOpener marks the sessions of channels.
type channelOpener struct{ proxy.Opener }

func (o channelOpener) Open(ctx context.Context, r proxy.Request) (proxy.Session, error) {
	r.Kind = channel.Kind
	r.FromPeer = true
	return o.Opener.Open(ctx, r)
}
