package rtmp

import (
	"context"
	"errors"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/rtmp/wire"
)

// serveFromEdge hands a player to the edge, or refuses it.
func (c *client) serveFromEdge(ctx context.Context, session proxy.Session, s start) {
	watcher, err := c.config.Edge.Watch(ctx, edge.Request{Stream: s.target.Stream, Client: c.addr, Query: s.target.Query, Hops: c.hops()})
	if err != nil {
		c.fail(session, s, cause(ctx, err))
		return
	}
	c.conn.UseLargeChunks()
	if err = c.conn.Send(PlayResponse(s.command)...); err != nil {
		watcher.Close()
		session.End(nil) // the player has left
		return
	}
	c.handedOff = true
	play, onClose, conn := start{rawCommand: rawCommand{command: s.command}}, c.onClose, c.conn.Conn
	onRead := playerCommands(c.conn)
	ended := func(reason error) {
		if errors.Is(reason, errClientLeft) {
			reason = nil
		}
		session.End(reason)
		_ = conn.Close()
		onClose()
	}
	if _, err = onRead(nil); err != nil { // bytes that arrived with play
		watcher.Close()
		ended(err)
		return
	}
	watcher.Serve(ctx, edge.Output{
		Conn: conn, Format: Chunks{play.command.StreamID}, OnRead: onRead, WriteTimeout: c.config.WriteTimeout,
		OnSent:  func(n int) { session.Count(0, int64(n)) },
		Trailer: func(reason error) []byte { return statusOf(play, reason).AppendChunks(nil, wire.LargeChunkSize) },
	}, ended)
}

// playerCommands takes over reading from conn. The function it returns parses the player's
// bytes, and fails when the player is done.
func playerCommands(conn *wire.Conn) func(b []byte) (reply []byte, err error) {
	follower, held := conn.Follow(func(m *wire.Message) (pass bool, err error) {
		switch wire.CommandName(m) {
		case "deleteStream", "closeStream":
			return true, errClientLeft
		case "play", "publish":
			return true, errTooManyStarts // a connection plays one stream
		default:
			return true, nil
		}
	})
	return func(b []byte) ([]byte, error) {
		b = append(held, b...)
		done, err := follower.Follow(b)
		if held = append([]byte(nil), b[done:]...); err == nil && len(held) > wire.MaxCommand {
			err = wire.ErrCommandSize
		}
		return nil, err
	}
}
