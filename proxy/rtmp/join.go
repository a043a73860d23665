package rtmp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"srsx/proxy"
	"srsx/proxy/identify"
	"srsx/proxy/listen"
	"srsx/proxy/relay"
	"srsx/proxy/rtmp/wire"
)

// Once the origin has answered publish or play, and both sides mean the same by their
// chunks, an engine moves those as they are. What this peer is there for it sees all the
// same: a [wire.Follower] each way shows it the commands.

// firstMedia is how long the engine waits for the first bytes of a stream that is about to
// begin. What comes ahead of it does not wait for its tick.
const firstMedia = 50 * time.Millisecond

// errAside interrupts the engine: this peer has something to say to the client.
var errAside = errors.New("something to say to the client")

// chunks is what an exchange knows of those that an engine moves.
type chunks struct {
	up, down wire.Follower
	unsaid   *wire.Message // with errAside
}

// align prepares each side for the chunks of the other. It reports false when one needs
// them made anew.
func (x *exchange) align() bool {
	client, origin := x.client.conn, x.up.conn
	up, down := origin.Expect(client), client.Expect(origin)
	err := errors.Join(origin.Flush(), client.Flush()) // the next write reports it again
	id := x.start.command.StreamID
	sameIDs := x.client.streams <= 1 && x.streams.atOrigin(id) == id
	return up && down && sameIDs && err == nil
}

// join hands both connections over. The exchange ends by itself from then on.
func (x *exchange) join(ctx context.Context) {
	sender := x.up.conn
	if x.start.publish {
		sender = x.client.conn
	}
	sender.Await(firstMedia)
	client, origin := relay.Side{Conn: x.client.conn.Conn}, relay.Side{Conn: x.up.conn.Conn}
	x.place = listen.SlotOf(client.Conn)
	x.chunks.up, client.Ahead = x.client.conn.Follow(x.fromClient)
	x.chunks.up.Guard()
	x.chunks.down, origin.Ahead = x.up.conn.Follow(x.fromOrigin)
	x.reply = func(m *wire.Message) error {
		x.chunks.unsaid = m
		return errAside
	}
	x.forget()
	x.move(ctx, client, origin)
}

// forget drops what the first second needed, and hours do not.
func (x *exchange) forget() {
	c, s := x.client, &x.start
	c.conn, c.prelude, c.connect = nil, nil, wire.Command{}
	s.said = said{command: wire.Command{StreamID: s.command.StreamID, AMF3: s.command.AMF3}}
	s.target = identify.Target{Stream: s.target.Stream, Aliases: s.target.Aliases}
	x.up = upstream{unanswered: slices.Clone(x.up.unanswered)}
}

// move has the engine move chunks until it has a reason to stop.
func (x *exchange) move(ctx context.Context, client, origin relay.Side) {
	config := x.client.config
	client.Patience, origin.Patience = config.WriteTimeout, config.WriteTimeout
	client.Parting = lastWords
	if x.start.publish {
		client.Silence = config.IdleTimeout
	}
	client.Look = func(b []byte) (int, error) {
		pass, err := x.chunks.up.Follow(b)
		x.session.Count(x.chunks.up.Media(), 0)
		return pass, err
	}
	origin.Look = func(b []byte) (int, error) {
		pass, err := x.chunks.down.Follow(b)
		x.session.Count(0, x.chunks.down.Media())
		return pass, err
	}
	moving := config.Engine.Join(client, origin, x.moved)
	context.AfterFunc(ctx, func() { moving.Stop(context.Cause(ctx)) }) // End ends it, too
}

// moved goes on after the engine has stopped.
func (x *exchange) moved(end relay.End) {
	ctx := x.session.Context()
	err := cause(ctx, x.reason(end))
	if errors.Is(err, errAside) {
		if err = x.sayAside(ctx, end); err == nil {
			return
		}
	}
	if !errors.Is(err, errClientLeft) && !errors.Is(err, proxy.ErrSlow) {
		if origin, _, takeErr := end.Take(relay.Origin); takeErr == nil {
			defer origin.Close()
			if client, takeErr := x.takeClient(end, origin); takeErr == nil {
				defer client.Close()
				x.client.conn = client
			}
		}
	}
	x.part(err)
	x.place.Release()
	x.client.left()
}

// reason says why an exchange has ended whose chunks an engine moved.
func (x *exchange) reason(end relay.End) error {
	err := end.Err
	if end.Taking {
		err = writeError{err}
	}
	if (end.Side == relay.Client) != end.Taking {
		return x.endOfClient(err)
	}
	return x.endOfOrigin(err)
}

// sayAside says to the client what it has to know, and has the engine go on.
func (x *exchange) sayAside(ctx context.Context, end relay.End) error {
	origin, owed, err := end.Take(relay.Origin)
	if err != nil {
		return fmt.Errorf("go on with origin: %w", err)
	}
	client, err := x.takeClient(end, origin)
	if err != nil {
		_ = origin.Close()
		return x.endOfOrigin(writeError{err})
	}
	x.chunks.unsaid.CSID = wire.CSIDAside
	if err = client.Send(x.chunks.unsaid); err == nil {
		_, err = origin.Write(owed)
	}
	if err = errors.Join(err, client.SetDeadline(time.Time{}), origin.SetDeadline(time.Time{})); err != nil {
		_, _ = client.Close(), origin.Close()
		return fmt.Errorf("go on after a refusal: %w", err)
	}
	x.move(ctx, relay.Side{Conn: client.Conn, Ahead: end.Held(relay.Client)},
		relay.Side{Conn: origin, Ahead: end.Held(relay.Origin)})
	return nil
}

// takeClient takes the client's connection from the engine, for a message between two
// chunks: the client gets the rest of the present one before.
func (x *exchange) takeClient(end relay.End, origin net.Conn) (*wire.Conn, error) {
	timeout := x.client.config.WriteTimeout
	conn, owed, err := end.Take(relay.Client)
	if err != nil {
		return nil, err
	}
	err = errors.Join(conn.SetDeadline(time.Now().Add(timeout)), origin.SetDeadline(time.Now().Add(lastWords)))
	if err == nil {
		_, err = conn.Write(owed)
	}
	if err == nil && len(end.Held(relay.Origin)) == 0 { // else the rest is held back whole
		err = x.finishChunk(conn, origin)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return x.chunks.down.Conn(conn, timeout), nil
}

// finishChunk passes on what the present chunk of the origin still has.
func (x *exchange) finishChunk(client io.Writer, origin io.Reader) error {
	b := make([]byte, min(16<<10, x.chunks.down.Left()))
	for len(b) > 0 {
		n, err := origin.Read(b)
		if err != nil {
			return err
		}
		if _, err = x.chunks.down.Follow(b[:n]); err != nil {
			return err
		}
		if _, err = client.Write(b[:n]); err != nil {
			return err
		}
		b = b[:min(len(b), x.chunks.down.Left())]
	}
	return nil
}
