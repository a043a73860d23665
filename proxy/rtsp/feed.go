package rtsp

import (
	"context"
	"fmt"
	"slices"

	"srsx/lb"
	"srsx/proxy/transport/rtspwire"
)

// openOrRelay is [client.open], but a player that the source cannot serve gets a second session, as at a proxy. By RTMP,
// MediaMTX does not say whether it lacks the stream, wants a password, or cannot send the codecs.
func (c *client) openOrRelay(ctx context.Context, m *rtspwire.Message) (answer, error) {
	a, err := c.open(c.session.Context(), m) //nolint:contextcheck // it comes from ctx

	hasSourceFailed := err != nil && c.request.Shared && c.session.Context().Err() == nil
	if !hasSourceFailed || !c.config.Source.CanRelay() {
		return c.releaseOnError(a, err) //nolint:contextcheck // the session's context comes from ctx
	}

	c.release(err)
	c.unpulled = c.request.Stream

	return c.admitAndOpen(ctx, m)
}

// openFeed joins a player to the pull of its stream.
func (c *client) openFeed(ctx context.Context) (description, error) {
	timeout := sourceTimeout
	if c.config.Source.CanRelay() {
		timeout = relayAfter
	}
	if c.config.IsStarting != nil && c.config.IsStarting(c.request.Stream) {
		timeout = answerTimeout
	}

	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("%w: %w", errNoStream, lb.ErrNotFound))
	defer cancel()

	feed, err := c.config.Source.Open(ctx, c.session, c.pull)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return description{}, err
	}

	c.feed = feed

	return parseDescription(string(feed.Description()))
}

// playFeed sends the feed until it ends. It takes nothing for a player that is behind, so the pull can skip ahead.
func (x *exchange) playFeed() error {
	byUDP := false
	x.do(func() { byUDP = slices.ContainsFunc(x.routes, route.isUDP) })
	x.feed.Start(byUDP, x.request.UserAgent.String())

	for x.ctx.Err() == nil {
		buffers, err := x.feed.Next(x.ctx)
		if err != nil {
			return err
		}

		for len(buffers) > 0 && x.ctx.Err() == nil {
			x.do(func() { buffers = x.sendSome(buffers) })
			x.awaitRoom()
		}
	}

	return nil
}

// sendSome returns the buffers that would congest the connection. Those stay shared with other players.
func (x *exchange) sendSome(buffers [][]byte) [][]byte {
	for ; len(buffers) > 0 && x.sent < congestion; buffers = buffers[1:] {
		for channel, packet := range rtspwire.Frames(buffers[0]).All {
			x.send(channel, packet)
		}
	}

	return buffers
}

func (x *exchange) awaitRoom() {
	for x.toClient.socket.Backlog() >= congestion {
		select {
		case <-x.drained:
		case <-x.ctx.Done():
			return
		}
	}
}
