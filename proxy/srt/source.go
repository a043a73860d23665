package srt

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/media/splice"
	"srsx/proxy/session/identify"
	"srsx/proxy/srt/wire"
)

// Source pulls streams from upstream for an edge.
type Source struct {
	NodeID  string // of this peer, in the hop mark
	Origins Fleet  // if set, the only origin gets more time for its first reply
}

var _ edge.Source = Source{}

// Open implements edge.Source.
func (s Source) Open(ctx context.Context, session proxy.Session, ask edge.Request) (edge.Feed, error) {
	if !playsOnly(s.streamIDOf(ask), ask.Upstream) {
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

	conn, err := dialPull(ctx, permit, addr, s.streamIDOf(ask), replyTimeout)
	if err != nil {
		return nil, fmt.Errorf("origin %s: %w", origin.ID, explainRejection(ctx, origin, err))
	}
	return &feed{splice.NewTSReader(conn), conn}, nil
}

// streamIDOf builds a play request with the viewer's parameters.
func (s Source) streamIDOf(ask edge.Request) string {
	keys := []string{"#!::r=" + identify.PathOf(ask.Upstream), "m=request", hopParameter(ask.Hops, s.NodeID)}
	if ask.Upstream.VHost != lb.DefaultVHost {
		keys = append(keys, "h="+ask.Upstream.VHost)
	}
	if ask.Query != "" {
		keys = append(keys, strings.ReplaceAll(ask.Query, "&", ","))
	}
	return strings.Join(keys, ",")
}

// feed is an [edge.Feed] and an [edge.LinkFeed]. SRT has no end-of-stream signal, so it never ends with io.EOF.
type feed struct {
	*splice.TSReader
	*pullConn
}
