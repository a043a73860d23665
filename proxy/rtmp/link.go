package rtmp

import (
	"errors"
	"fmt"
	"net"
	"time"

	"srsx/proxy/panics"
	"srsx/proxy/rtmp/wire"
	"srsx/proxy/transport/relay"
)

// link is one connection of a [bridge], which guards it.
type link struct {
	socket relay.Socket  // nil until it is attached
	in     *wire.Decoder // nil until it has replaced the follower
	out    wire.Encoder
	closed bool

	// What it inherits from the command phase or from pass-through mode.
	conn      net.Conn
	follower  *wire.Follower
	held      []byte // read, not passed on
	unsent    []byte
	chunkSize int // that the other end expects
	passing   *passing
}

// passing completes the messages that were on their way when pass-through mode ended. Until then
// their destination gets nothing else.
type passing struct {
	to     *link
	follow func([]byte) (pass int, err error)
}

// linkOf takes over a connection from the command phase.
func linkOf(conn *wire.Conn) *link {
	_ = conn.Flush() // the socket gets any error again
	follower, ahead := conn.Follow(nil)
	return &link{conn: conn.Conn, follower: &follower, held: ahead, chunkSize: conn.ChunkSize()}
}

// takeLink takes over one side of a relay.
func takeLink(end relay.End, side int, follower *wire.Follower, chunkSize int) (*link, error) {
	conn, unsent, err := end.Take(side)
	if err != nil {
		return nil, fmt.Errorf("take connection from relay: %w", err)
	}
	follower.Finish()
	return &link{conn: conn, follower: follower, held: end.Held(side), unsent: unsent, chunkSize: chunkSize}, nil
}

func (l *link) attach(engine *relay.Engine, config relay.SocketConfig) {
	l.socket = engine.Attach(l.conn, config)
	l.out = wire.NewEncoder(l.chunkSize)
	l.socket.Write(l.unsent)
	l.conn = nil
	l.unsent = nil
}

// passesTo reports whether unchanged chunks still go from l to other.
func (l *link) passesTo(other *link) bool { return l.passing != nil && l.passing.to == other }

// pass takes the next bytes, and returns those that are for the decoder. That exists from the first
// message boundary on.
func (l *link) pass(b []byte) (rest []byte, err error) {
	if l.in != nil {
		return b, nil
	}
	l.held = append(l.held, b...)
	if p := l.passing; p != nil && !p.to.closed && !l.follower.AtBoundary() {
		n, err := p.follow(l.held)
		p.to.socket.Write(l.held[:n])
		l.held = l.held[n:]
		switch {
		case err != nil && !errors.Is(err, errNeedsBridge):
			return nil, err
		case len(l.held) > maxHeld:
			return nil, relay.ErrHeld
		case !l.follower.AtBoundary():
			return nil, nil
		}
	}
	l.in, rest = l.follower.Decoder(l.held)
	l.follower = nil
	l.held = nil
	l.passing = nil
	return rest, nil
}

func (l *link) flush() { l.out.Flush(l.socket.Write) }

// backlog returns the number of bytes that the connection has yet to take.
func (l *link) backlog() int { return l.out.Len() + l.socket.Backlog() }

// hangUp delivers the backlog and closes in order. It blocks.
func (l *link) hangUp(writeTimeout, closeTimeout time.Duration) {
	conn, unsent, err := l.socket.Detach()
	if err != nil {
		return
	}
	defer conn.Close()
	defer panics.Recover(nil)
	_ = conn.SetWriteDeadline(time.Now().Add(writeTimeout)) // the write reports a closed connection
	_, err = conn.Write(unsent)
	if err == nil {
		linger(conn, closeTimeout)
	}
}
