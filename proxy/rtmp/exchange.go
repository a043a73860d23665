package rtmp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/relay"
	"srsx/proxy/transport/rtmpwire"
)

var (
	errClientLeft  = errors.New("client left") // a normal end
	errOriginEnded = proxy.ErrOriginEnded
)

// relayedRefusalError is an origin's error status that the client has already received.
type relayedRefusalError string

func (e relayedRefusalError) Error() string { return "origin refused: " + string(e) }

func (relayedRefusalError) Unwrap() error { return proxy.ErrRefused }

// exchange is a session after publish or play. A goroutine waits for the origin's answer, and then
// the relay's event loops carry it (relay.go).
type exchange struct {
	// mu guards everything once the relay runs. What a frame needs comes first, and by value, which
	// saves cache misses.
	mu        sync.Mutex
	session   proxy.Session
	direction direction
	legs      []*leg  // oldest first; only the first talks to the client
	firstOnly [1]*leg // backs legs at first
	toClient  endpoint
	first     leg

	// What the client has asked for.
	stopped     bool // it has unpublished, or closed its stream
	paused      bool
	otherStarts int         // refused attempts to start another stream
	headers     headerCache // of a publisher
	start       start
	script      script

	// What the client has been told.
	answered    bool   // the origin has answered publish or play
	streamEnded bool   // the origin has announced the end of the stream
	refusal     string // the origin's status if it refused

	client   *client
	setup    *originConn // the first origin, until the relay starts
	follower *follow.Follower
	slot     *listen.Slot // the client's place in the connection limits
}

func newExchange(c *client, conn *originConn, session proxy.Session, s start) *exchange {
	x := &exchange{client: c, setup: conn, session: session, start: s, script: newScript(c, s), slot: listen.SlotOf(c.conn.Conn)}
	x.first = leg{x: x, ids: newTranslator(c, conn, s)}
	if s.publish {
		x.direction = &publishing{exchange: x}
	} else {
		player := &playing{exchange: x}
		x.direction = player
		session.Meter().MeasureViewer(player)
	}
	return x
}

// awaitStart forwards the origin's messages until it has answered publish or play.
func (x *exchange) awaitStart() error {
	defer panics.Unwind(x.setup.abort)
	client := x.client.conn
	origin := x.setup.conn
	x.setup.setTimeout(x.client.config.StepTimeout)
	client.UseLargeChunks()
	if x.start.publish { // see originConn.await
		origin.BeforeRead = listen.QuickAck
	} else {
		x.setup.setTimeout(max(x.client.config.StepTimeout, x.client.config.SourceTimeout))
	}
	for !x.answered {
		if err := x.forwardOne(); err != nil {
			return err
		}
	}
	if !x.start.publish && x.refusal == "" {
		if err := x.awaitMedia(); err != nil {
			return err
		}
	}
	// Only a closed connection refuses this. The relay then reports that side's end as usual.
	_ = client.SetReadDeadline(time.Time{})
	_ = origin.SetReadDeadline(time.Time{})
	return nil
}

// forwardOne forwards the origin's next message, or returns it as an error if it is a redirect.
func (x *exchange) forwardOne() error {
	client := x.client.conn
	origin := x.setup.conn
	m, err := origin.ReadMessage()
	if err != nil {
		return x.originError(err)
	}
	if bytes.Contains(m.Body, []byte("redirect")) { // saves parsing each status twice
		_, err = playStatus(m)
		if isRedirect(err) {
			return err
		}
	}
	if !x.first.ids.toClient(m) || (x.start.publish && m.IsMedia()) {
		return nil
	}
	if p, isPlayer := x.direction.(*playing); isPlayer && m.IsMedia() {
		p.note(m)
	}
	x.recordStatus(statusInfo(m))
	name := rtmpwire.CommandName(m)
	x.answered = x.answered || m.IsMedia() || isReply(name) || name == "onStatus"
	err = client.Send(m)
	if err != nil {
		return clientWriteError(err)
	}
	return nil
}

// clientWriteError classifies a failed write to the client.
func clientWriteError(err error) error {
	if isTimeout(err) {
		return proxy.ErrSlow
	}
	return errClientLeft
}

// clientFailure classifies the end of the client's socket.
func (x *exchange) clientFailure(end relay.End) error {
	isStalledPlayer := !x.start.publish && isTimeout(end.Err) // a read may be the first to get the kernel's error
	if end.Writing || isStalledPlayer {
		return clientWriteError(end.Err)
	}
	return x.clientError(end.Err)
}

// originFailure classifies the end of an origin's socket.
func (x *exchange) originFailure(end relay.End) error {
	if end.Writing {
		return fmt.Errorf("write to origin: %w", end.Err)
	}
	return x.originError(end.Err)
}

// clientError classifies an error of reading from the client.
func (x *exchange) clientError(err error) error {
	switch {
	case isGone(err):
		return errClientLeft
	case isTimeout(err) && x.start.publish:
		return errIdle
	default:
		return fmt.Errorf("read from client: %w", err)
	}
}

// originError classifies an error of reading from an origin.
func (x *exchange) originError(err error) error {
	switch {
	case isTimeout(err) && !x.answered:
		return errOriginTimeout
	case !isGone(err):
		return fmt.Errorf("read from origin: %w", err)
	case x.answered:
		return errOriginEnded
	default:
		return errOriginClosed
	}
}

// isUnreachable reports whether the client would not read another message after err. A panic may
// have left half a message on its connection.
func isUnreachable(err error) bool {
	return errors.Is(err, errClientLeft) || errors.Is(err, proxy.ErrSlow) || errors.Is(err, panics.ErrPanic)
}

// lastStatus returns what tells the client about err, or nil if the origin has done that.
func (x *exchange) lastStatus(err error) *rtmpwire.Message {
	knowsEnd := errors.Is(err, errOriginEnded) && x.streamEnded
	if x.refusal != "" || knowsEnd {
		return nil
	}
	return statusOf(x.start, err)
}

// finish ends the session.
func (x *exchange) finish(err error) {
	publishing := x.start.publish && x.answered && !x.stopped
	switch {
	case x.refusal != "": // regardless of which side closed first
		err = relayedRefusalError(x.refusal)
	case errors.Is(err, errClientLeft) && publishing:
		err = proxy.ErrPublisherLost
	case errors.Is(err, errClientLeft):
		err = nil
	case errors.Is(err, errOriginClosed) && x.start.publish && !x.answered: // how SRS refuses a second publisher
		err = fmt.Errorf("%w: %w", err, proxy.ErrRefused)
	case errors.Is(err, proxy.ErrRefused) && x.answered: // by a later origin, so the hooks must hear of an end
		err = fmt.Errorf("%w: %s", errOriginEnded, err.Error())
	}
	x.session.End(err)
	x.slot.Release()
	x.client.onClose()
}

// isGone reports whether the other end closed or reset the connection.
func isGone(err error) bool {
	for _, gone := range []error{io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE, syscall.ETIMEDOUT} {
		if errors.Is(err, gone) {
			return true
		}
	}
	return false
}

func isTimeout(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.As(err, &timeout) && timeout.Timeout()
}
