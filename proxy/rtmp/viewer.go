package rtmp

import (
	"context"
	"errors"
	"math"
	"time"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/panics"
	"srsx/proxy/transport/rtmpwire"
)

// serveFromEdge hands a player to the edge, or refuses it.
func (c *client) serveFromEdge(ctx context.Context, session proxy.Session, s start) {
	watcher, err := c.config.Edge.Watch(ctx, session.Permit(), edge.Request{
		Stream: s.target.Stream, Upstream: s.target.Upstream, Client: c.addr, Query: s.target.Query, Hops: c.hops(),
		Page: c.connectObject().Text("pageUrl"),
	})
	if err != nil {
		c.fail(session, s, cause(ctx, err))
		return
	}
	defer panics.Unwind(func(error) { watcher.Close() })
	c.conn.UseLargeChunks()
	err = c.conn.Send(PlayResponse(s.command)...)
	if err != nil {
		watcher.Close()
		session.End(nil) // the player has left
		return
	}
	c.handedOff = true
	conn := c.conn.Conn
	receiver := c.receiver() // newPlayer drops the connect command
	p, ahead := newPlayer(c, s)
	ended := func(reason error) {
		if errors.Is(reason, errClientLeft) || errors.Is(reason, edge.ErrDuration) {
			reason = nil
		}
		session.End(reason)
		_ = conn.Close()
		c.onClose()
	}
	head, err := p.read(ahead) // bytes that arrived with play
	if err != nil {
		watcher.Close()
		ended(err)
		return
	}
	watcher.Serve(ctx, edge.Output{
		Conn: conn, Format: Chunks{s.command.StreamID}, Receiver: receiver, Head: head, WriteTimeout: c.config.WriteTimeout,
		OnRead: p.read, Playback: &p.playback, Duration: durationOf(s.command), Meter: session.Meter(),
		OnSent:  func(n int) { session.Count(0, int64(n)) },
		Trailer: func(reason error) []byte { return statusOf(p.start, reason).AppendChunks(nil, rtmpwire.LargeChunkSize) },
	}, ended)
}

// durationOf returns the duration that play asks for, or 0. Clients send it in ms. The start before
// it means nothing for a live stream.
func durationOf(play rtmpwire.Command) time.Duration {
	if ms := play.Number(2); ms >= 1 && ms <= math.MaxInt32 {
		return time.Duration(ms) * time.Millisecond
	}
	return 0
}
