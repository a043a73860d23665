package rtsp

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/relay"
	"srsx/proxy/transport/rtspwire"
)

// leg is an exchange's connection to one origin. It implements [follow.Conn]. Its other methods need the exchange's lock.
type leg struct {
	endpoint
	*originConn

	x        *exchange
	upstream follow.Upstream
	state    legState
	openedAt time.Time
	lead     *lead // of a player's further leg, until the player gets its packets
}

type legState uint8

const (
	idle      legState = iota // the follower has not asked for it yet
	preparing                 // it waits for an encoder's key frame, or reads ahead for a player
	active
	closed
)

// Open implements [follow.Protocol].
func (x *exchange) Open(ctx context.Context, origin lb.Origin, u follow.Upstream) (follow.Conn, error) {
	o, err := x.openOrigin(ctx, follow.At(x.session, origin))
	if err != nil {
		return nil, err
	}

	var l *leg
	defer func() {
		if l == nil {
			_ = o.conn.Close()
		}
	}()

	if !slices.EqualFunc(x.media.tracks, o.media.tracks, hasSameDecoder) {
		x.End(proxy.ErrCodecChanged)
		return nil, proxy.ErrCodecChanged
	}

	_, err = o.start(ctx)
	if err != nil {
		return nil, err
	}

	x.do(func() {
		l = x.addLeg(o)
		l.upstream = u
	})
	if l == nil {
		return nil, context.Canceled
	}

	return l, nil
}

func (x *exchange) addLeg(o *originConn) *leg {
	l := &leg{x: x, originConn: o, openedAt: time.Now()}
	l.socket = x.config.Engine.Attach(o.conn, relay.SocketConfig{
		OnRead:       func(b []byte) { l.do(func() { l.read(b) }) },
		OnDrain:      func() { l.do(func() {}) },
		OnError:      func(end relay.End) { l.do(func() { l.socketFailed(end) }) },
		WriteTimeout: originWriteTimeout,
	})
	x.legs = append(x.legs, l)

	return l
}

// do is [exchange.do] for a leg that is still open.
func (l *leg) do(f func()) {
	l.x.do(func() {
		if l.state != closed {
			f()
		}
	})
}

func (l *leg) Prepare() {
	l.do(func() {
		l.state = preparing
		l.x.direction.prepare(l)
		l.read(nil)
	})
}

func (l *leg) Switch() {
	l.do(func() {
		l.state = active
		l.x.direction.activate(l)
		l.read(nil)
	})
}

func (l *leg) Close() { l.do(l.close) }

// read handles new bytes, after those that the dialogue has left. Of the answers to keepalives it needs nothing.
func (l *leg) read(b []byte) {
	l.in.Feed(b)
	now := l.socket.ReadAt()

	var m rtspwire.Message
	for {
		isComplete, err := l.in.Next(&m)
		if err != nil {
			l.fail(err)
		}
		if !isComplete {
			return
		}

		if channel := slices.Index(l.channels, m.Channel); m.IsFrame() && channel >= 0 {
			l.x.direction.fromOrigin(l, channel, m.Body, now)
		}
	}
}

func (l *leg) socketFailed(end relay.End) {
	switch {
	case errors.Is(end.Err, panics.ErrPanic):
		l.x.End(end.Err)
	case end.Writing && listen.IsTimeout(end.Err):
		l.upstream.Stalled(fmt.Errorf("write to origin: %w", end.Err))
	default:
		l.fail(proxy.ErrOriginEnded)
	}
}

func (l *leg) fail(err error) {
	l.remove()
	l.socket.Close()
	l.upstream.Ended(err)
}

// close ends a leg on purpose. An encoder's origin still gets what was sent to it. Without TEARDOWN, a peer upstream
// knows that the encoder was lost, and keeps the players.
func (l *leg) close() {
	l.remove()

	if errors.Is(context.Cause(l.x.ctx), errTeardown) || !l.publish {
		l.queue(l.request("TEARDOWN", l.url, ""))
	}
	l.flush(nil)

	if l.publish {
		l.x.hangUp(&l.endpoint)
	} else {
		l.socket.Close()
	}
}

// remove takes a leg out of use. Loops over the legs are not disturbed.
func (l *leg) remove() {
	l.x.legs = slices.DeleteFunc(slices.Clone(l.x.legs), func(other *leg) bool { return other == l })
	l.state = closed
}
