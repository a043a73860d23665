package srt

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/identify"
	"srsx/proxy/media/splice"
	"srsx/proxy/srt/wire"
)

// Source pulls streams from upstream for an edge.
type Source struct {
	VHosts  identify.VHosts
	NodeID  string // of this peer, in the hop mark
	Origins Fleet  // if set, the only origin gets more time for its first reply
}

var _ edge.Source = Source{}

// Open implements edge.Source.
func (s Source) Open(ctx context.Context, session proxy.Session, ask edge.Request) (edge.Feed, error) {
	if strings.ContainsAny(identify.PathOf(ask.Upstream), "=,;&?#") { // a stream ID cannot hold these
		return nil, fmt.Errorf("%w: %w", wire.ErrStreamID, proxy.ErrAmbiguous)
	}
	for {
		origin := session.Origin()
		f, err := s.dial(ctx, session.Permit(), origin, ask)
		switch {
		case err == nil:
			return f, nil
		case !errors.Is(err, proxy.ErrUnreachable) || ctx.Err() != nil:
			return nil, err
		default:
			err = session.Unreachable(ctx, origin, err)
			if err != nil {
				return nil, err
			}
		}
	}
}

func (s Source) dial(ctx context.Context, permit *proxy.Permit, origin lb.Origin, ask edge.Request) (*feed, error) {
	replyTimeout := firstReplyTimeout
	if isOnlyOrigin(s.Origins, origin.ID) {
		replyTimeout = connectTimeout // it may only be slow
	}

	addr, err := addressOf(ctx, origin, replyTimeout)
	if err != nil {
		return nil, fmt.Errorf("origin %s: %w", origin.ID, err)
	}

	conn, err := dialPull(ctx, permit, addr, s.streamIDOf(origin, ask), replyTimeout)
	if err != nil {
		return nil, fmt.Errorf("origin %s: %w", origin.ID, explainRejection(ctx, origin, err))
	}
	return &feed{splice.NewTSReader(conn), conn}, nil
}

// streamIDOf builds a play request with the viewer's parameters. Others share the pull, so these are always escaped.
func (s Source) streamIDOf(origin lb.Origin, ask edge.Request) string {
	id := wire.StreamID{Path: identify.PathOf(ask.Upstream), Host: hostKey(ask.Upstream.VHost)}
	id = id.WithParameters(hopParameter(ask.Hops, s.NodeID) + "&" + ask.Query)

	return writeStreamID(s.VHosts.WithGuard(nil), origin, id)
}

// feed is an [edge.Feed] and an [edge.LinkFeed]. SRT has no end-of-stream signal, so it never ends with io.EOF.
type feed struct {
	*splice.TSReader
	*pullConn
}
