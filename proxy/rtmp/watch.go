package rtmp

import (
	"context"
	"errors"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/rtmp/wire"
)

// watch has the edge serve a player. It returns when that goes on by itself, or when the
// player has been told why not.
func (c *client) watch(ctx context.Context, session proxy.Session, s start) {
	watcher, err := c.server.config.Edge.Watch(ctx, edge.Ask{Stream: s.target.Stream, Client: c.addr, Query: s.target.Query, Hops: c.hops()})
	if err != nil {
		err = cause(ctx, err)
		c.refuse(s, statusOf(s, err))
		session.End(err)
		return
	}
	if err = errors.Join(c.conn.UseLargeChunks(), c.conn.Send(Beginning(s.command)...)); err != nil {
		watcher.Close()
		session.End(nil) // the player has left
		return
	}
	c.joined = true
	play, left, conn := start{said: said{command: s.command}}, c.left, c.conn.Conn
	ears := readCommands(c.conn)
	ended := func(reason error) {
		if errors.Is(reason, errClientLeft) {
			reason = nil
		}
		session.End(reason)
		_ = conn.Close()
		left()
	}
	if _, err = ears.hear(nil); err != nil { // what came with play
		watcher.Close()
		ended(err)
		return
	}
	watcher.Serve(ctx, edge.Output{
		Conn: conn, Format: Chunks{play.command.StreamID}, Heard: ears.hear, Patience: c.server.config.WriteTimeout,
		Sent: func(n int) { session.Count(0, int64(n)) },
		Last: func(reason error) []byte {
			return statusMessage(play.command, statusOf(play, reason)).AppendChunks(nil)
		},
	}, ended)
}

// ears hear what a player says while it plays: that it is done.
type ears struct {
	follower wire.Follower
	held     []byte // the beginning of a command
}

// readCommands takes over what is read from a connection.
func readCommands(conn *wire.Conn) *ears {
	e := &ears{}
	e.follower, e.held = conn.Follow(func(m *wire.Message) (pass bool, err error) {
		switch wire.CommandName(m) {
		case "deleteStream", "closeStream":
			return true, errClientLeft
		case "play", "publish":
			return true, errRestless // a connection plays one stream
		default:
			return true, nil
		}
	})
	return e
}

func (e *ears) hear(b []byte) (answer []byte, err error) {
	b = append(e.held, b...)
	done, err := e.follower.Follow(b)
	if e.held = append([]byte(nil), b[done:]...); err == nil && len(e.held) > wire.MaxCommand {
		err = wire.ErrCommandSize
	}
	return nil, err
}
