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

// In pass-through mode a relay copies the chunks unchanged (ADR 0017). A [wire.Follower] in each
// direction still shows the commands to the filters.

// firstMediaTimeout bounds the wait for the first frame, which then skips the relay's tick.
const firstMediaTimeout = 50 * time.Millisecond

// errInject stops the relay so that a message can be sent to the client.
var errInject = errors.New("message to inject")

type passThrough struct {
	up, down wire.Follower
	pending  *wire.Message // set with errInject
}

// align prepares each side for the other's chunks, and reports whether they can pass unchanged.
func (x *exchange) align() bool {
	client, origin := x.client.conn, x.up.conn
	up, down := origin.Expect(client), client.Expect(origin)
	err := errors.Join(origin.Flush(), client.Flush()) // the next write reports it again
	id := x.start.command.StreamID
	sameIDs := x.client.streams <= 1 && x.streams.atOrigin(id) == id
	return up && down && sameIDs && err == nil
}

// startPassThrough hands both connections to the relay engine.
func (x *exchange) startPassThrough(ctx context.Context) {
	if x.start.publish { // awaitMedia has waited for a player
		x.client.conn.Await(firstMediaTimeout)
	}
	client, origin := relay.Side{Conn: x.client.conn.Conn}, relay.Side{Conn: x.up.conn.Conn}
	x.slot = listen.SlotOf(client.Conn)
	x.chunks.up, client.Buffered = x.client.conn.Follow(x.fromClient)
	x.chunks.up.Guard()
	x.chunks.down, origin.Buffered = x.up.conn.Follow(x.fromOrigin)
	x.reply = func(m *wire.Message) error {
		x.chunks.pending = m
		return errInject
	}
	x.client.dropSetupState(&x.start)
	x.up = upstream{unanswered: slices.Clone(x.up.unanswered)}
	x.startRelay(ctx, client, origin)
}

// dropSetupState frees the memory that only the command phase needs.
func (c *client) dropSetupState(s *start) {
	c.conn, c.prelude, c.connect = nil, nil, wire.Command{}
	s.rawCommand = rawCommand{command: wire.Command{StreamID: s.command.StreamID, AMF3: s.command.AMF3}}
	s.target = identify.Target{Stream: s.target.Stream, Upstream: s.target.Upstream, Aliases: s.target.Aliases}
}

func (x *exchange) startRelay(ctx context.Context, client, origin relay.Side) {
	config := x.client.config
	client.WriteTimeout, origin.WriteTimeout = config.WriteTimeout, config.WriteTimeout
	client.HalfCloseTimeout = halfCloseTimeout
	if x.start.publish {
		client.ReadTimeout = config.IdleTimeout
	}
	client.Filter = func(b []byte) (int, error) {
		pass, err := x.chunks.up.Follow(b)
		x.session.Count(x.chunks.up.Media(), 0)
		return pass, err
	}
	origin.Filter = func(b []byte) (int, error) {
		pass, err := x.chunks.down.Follow(b)
		x.session.Count(0, x.chunks.down.Media())
		return pass, err
	}
	running := config.Engine.Join(client, origin, x.relayEnded)
	context.AfterFunc(ctx, func() { running.Stop(context.Cause(ctx)) }) // Session.End cancels ctx
}

func (x *exchange) relayEnded(end relay.End) {
	ctx := x.session.Context()
	err := cause(ctx, x.relayError(end))
	if errors.Is(err, errInject) {
		if err = x.inject(ctx, end); err == nil {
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
	x.finish(err)
	x.slot.Release()
	x.client.onClose()
}

func (x *exchange) relayError(end relay.End) error {
	err := end.Err
	if end.Writing {
		err = writeError{err}
	}
	if (end.Side == relay.Client) != end.Writing {
		return x.clientError(err)
	}
	return x.originError(err)
}

// inject sends the pending message to the client and restarts the relay.
func (x *exchange) inject(ctx context.Context, end relay.End) error {
	origin, unsent, err := end.Take(relay.Origin)
	if err != nil {
		return fmt.Errorf("take origin connection: %w", err)
	}
	client, err := x.takeClient(end, origin)
	if err != nil {
		_ = origin.Close()
		return x.originError(writeError{err})
	}
	x.chunks.pending.CSID = wire.CSIDInjected
	if err = client.Send(x.chunks.pending); err == nil {
		_, err = origin.Write(unsent)
	}
	if err = errors.Join(err, client.SetDeadline(time.Time{}), origin.SetDeadline(time.Time{})); err != nil {
		_, _ = client.Close(), origin.Close()
		return fmt.Errorf("resume after a refusal: %w", err)
	}
	x.startRelay(ctx, relay.Side{Conn: client.Conn, Buffered: end.Held(relay.Client)},
		relay.Side{Conn: origin, Buffered: end.Held(relay.Origin)})
	return nil
}

// takeClient takes the client's connection back and brings it to a chunk boundary.
func (x *exchange) takeClient(end relay.End, origin net.Conn) (*wire.Conn, error) {
	timeout := x.client.config.WriteTimeout
	conn, unsent, err := end.Take(relay.Client)
	if err != nil {
		return nil, err
	}
	err = errors.Join(conn.SetDeadline(time.Now().Add(timeout)), origin.SetDeadline(time.Now().Add(halfCloseTimeout)))
	if err == nil {
		_, err = conn.Write(unsent)
	}
	if err == nil && len(end.Held(relay.Origin)) == 0 { // held bytes start at a boundary
		err = x.finishChunk(conn, origin)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return x.chunks.down.Conn(conn, timeout), nil
}

// finishChunk forwards the rest of the origin's current chunk.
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
