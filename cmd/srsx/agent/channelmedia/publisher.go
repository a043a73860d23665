package channelmedia

import (
	"context"

	"srsx/cmd/srsx/agent/origins"
	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/channel"
	"srsx/proxy/media/codec"
	"srsx/proxy/rtmp"
)

// channelPublisher publishes channels as encoders of this peer. It keeps them from coming back too
// soon to an origin that would lock their stream.
type channelPublisher struct {
	config rtmp.Config
	query  string // for an origin that wants a password or token; may be empty
	kinds  *origins.Kinds
}

func (p *channelPublisher) publish(ctx context.Context, stream lb.Stream) (channel.Sink, error) {
	sink := &channelSink{owner: p, ctx: ctx}
	config := p.config
	config.Opener = sink
	var err error
	sink.Publisher, err = rtmp.NewServer(config).Publish(ctx, stream, p.query)
	if err != nil {
		return nil, err
	}

	sink.Multitrack = p.kinds.Of(sink.session.Origin()).Multitrack
	return sink, nil
}

// channelSink is one publication of a channel, and the opener of its session.
type channelSink struct {
	*rtmp.Publisher

	owner       *channelPublisher
	ctx         context.Context //nolint:containedctx // interrupts Close
	session     proxy.Session
	unpublished bool
}

func (s *channelSink) Open(ctx context.Context, r proxy.Request) (proxy.Session, error) {
	session, err := s.owner.config.Opener.Open(ctx, r)
	if err != nil {
		return nil, err
	}

	s.session = session
	origin := session.Origin()
	if s.owner.kinds.Await(ctx, origin).LocksStreams {
		client := s.owner.kinds.Client(origin)
		s.owner.kinds.Workarounds(origin).BeforePublish(ctx, client, r.Stream)
	}

	return session, nil
}

// Refuses implements [channel.LimitedSink].
func (s *channelSink) Refuses(sound string) bool {
	isG711 := sound == codec.PCMA || sound == codec.PCMU
	return isG711 && s.owner.kinds.Of(s.session.Origin()).NoG711
}

func (s *channelSink) Unpublish() error {
	s.unpublished = true
	return s.Publisher.Unpublish()
}

func (s *channelSink) Close() error {
	err := s.Publisher.Close()
	origin := s.session.Origin()
	if s.owner.kinds.Of(origin).LocksStreams {
		awaitTurn := s.owner.kinds.Workarounds(origin).AfterPublish(origin.ID)
		if !s.unpublished { // a successor follows
			awaitTurn(s.ctx)
		}
	}
	return err
}
