package rtmp

import (
	"context"
	"errors"
	"slices"
	"time"

	"srsx/proxy/panics"
	"srsx/proxy/rtmp/wire"
	"srsx/proxy/transport/relay"
)

// In pass-through mode a relay copies the chunks unchanged (ADR 0017). A [wire.Follower] in each
// direction still shows the commands to the filters.

// firstMediaTimeout bounds the wait for the first frame, which then skips the relay's tick.
const firstMediaTimeout = 50 * time.Millisecond

// maxHeld bounds the bytes of incomplete messages from an origin: the largest one, with its headers.
const maxHeld = 20 << 20

// errNeedsBridge ends pass-through when this peer has more to do than to copy.
var errNeedsBridge = errors.New("session needs a bridge")

type passThrough struct {
	up, down wire.Follower
	taken    *wire.Message // from the origin, with wire.ErrTaken
	broken   [2]error      // by side; a relay that ends for two reasons reports only one
}

// align prepares each side for the other's chunks, and reports whether they can pass unchanged.
func (x *exchange) align() bool {
	client := x.client.conn
	origin := x.up.conn
	up := origin.Expect(client)
	down := client.Expect(origin)
	err := errors.Join(origin.Flush(), client.Flush()) // the next write reports it again
	id := x.start.command.StreamID
	sameIDs := x.client.streams <= 1 && x.ids.streams.atOrigin(id) == id
	return up && down && sameIDs && err == nil
}

// startPassThrough hands both connections to the relay engine.
func (x *exchange) startPassThrough(ctx context.Context) {
	if x.start.publish { // awaitMedia has waited for a player
		x.client.conn.Await(firstMediaTimeout)
	}
	config := x.client.config
	client := relay.Side{
		Conn: x.client.conn.Conn, Filter: x.followClient,
		ReadTimeout: x.idleTimeout(), WriteTimeout: config.WriteTimeout, HalfCloseTimeout: halfCloseTimeout,
	}
	origin := relay.Side{Conn: x.up.conn.Conn, Filter: x.followOrigin, MaxHeld: maxHeld, WriteTimeout: config.WriteTimeout}
	x.chunks.up, client.Buffered = x.client.conn.Follow(x.passFromClient)
	x.chunks.down, origin.Buffered = x.up.conn.Follow(x.passFromOrigin)
	x.chunks.up.Guard()
	x.chunks.down.HoldMedia()
	if x.start.publish {
		x.chunks.up.Observe(x.headers.observe)
	} else {
		x.chunks.down.Observe(x.notePlayed)
		x.chunks.down.ShowEvents()
	}
	x.client.dropSetupState(&x.start)
	x.up = nil
	x.mu.Lock() // a bridge's Watch must come after this one
	defer x.mu.Unlock()
	running := config.Engine.Join(client, origin, x.relayEnded)
	context.AfterFunc(ctx, func() { running.Stop(context.Cause(ctx)) }) // Session.End cancels ctx
	x.session.Watch(func() { running.Pause(errNeedsBridge) })
}

// idleTimeout is how long the client may send nothing; 0: for ever.
func (x *exchange) idleTimeout() time.Duration {
	if x.start.publish {
		return x.client.config.IdleTimeout
	}
	return 0
}

func (x *exchange) followClient(b []byte) (pass int, err error) {
	pass, err = x.chunks.up.Follow(b)
	x.session.Count(x.chunks.up.Media(), 0)
	x.chunks.broken[relay.Client] = err
	if err == nil && len(x.replies) > 0 {
		err = errNeedsBridge
	}
	return pass, err
}

func (x *exchange) followOrigin(b []byte) (pass int, err error) {
	pass, err = x.chunks.down.Follow(b)
	x.session.Count(0, x.chunks.down.Media())
	if errors.Is(err, wire.ErrTaken) {
		return pass, errNeedsBridge
	}
	x.chunks.broken[relay.Origin] = err
	return pass, err
}

func (x *exchange) passFromClient(m *wire.Message) (pass bool, err error) {
	pass, err = x.fromClient(m)
	if pass {
		err = x.ids.toOrigin(m)
	}
	return pass, err
}

func (x *exchange) passFromOrigin(m *wire.Message) (pass bool, err error) {
	if x.announcesEnd(m) {
		x.chunks.taken = m
		return true, wire.ErrTaken
	}
	x.recordStatus(statusInfo(m))
	return x.ids.toClient(m), nil
}

// relayEnded hands the connections to a bridge, unless the client is gone.
func (x *exchange) relayEnded(end relay.End) {
	defer panics.Recover(x.finish)
	if err := cause(x.session.Context(), x.relayError(end)); isUnreachable(err) {
		x.finish(err)
		return
	}
	client, err := takeLink(end, relay.Client, &x.chunks.up, x.chunks.down.ChunkSize())
	if err != nil {
		x.finish(err)
		return
	}
	origin, err := takeLink(end, relay.Origin, &x.chunks.down, x.chunks.up.ChunkSize())
	if err != nil {
		_ = client.conn.Close()
		x.finish(err)
		return
	}
	client.passing, origin.passing = &passing{origin, x.followClient}, &passing{client, x.followOrigin}
	ends := []relay.End{{Side: relay.Client, Err: x.chunks.broken[relay.Client]}, end, {Side: relay.Origin, Err: x.chunks.broken[relay.Origin]}}
	x.startBridge(client, origin, slices.DeleteFunc(ends, func(e relay.End) bool { return e.Err == nil || errors.Is(e.Err, errNeedsBridge) }))
}
