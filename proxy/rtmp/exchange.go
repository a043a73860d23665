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
	"srsx/proxy/listen"
	"srsx/proxy/rtmp/wire"
)

var (
	errClientLeft  = errors.New("client left") // a normal end
	errOriginEnded = errors.New("origin ended the stream")
)

// relayedRefusalError is an origin's error status that the client has already received.
type relayedRefusalError string

func (e relayedRefusalError) Error() string { return "origin refused: " + string(e) }

func (relayedRefusalError) Unwrap() error { return proxy.ErrRefused }

// halfCloseTimeout lets the origin answer deleteStream after the client's EOF.
const halfCloseTimeout = 500 * time.Millisecond

// exchange relays between a client and its origin after publish or play. It passes chunks through
// where it can (passthrough.go), and otherwise re-chunks each message.
type exchange struct {
	client  *client
	up      upstream
	session proxy.Session
	start   start
	streams streamTable
	reply   func(*wire.Message) error // to the client
	chunks  passThrough
	slot    *listen.Slot // the client's place in the connection limits

	// Used by the client-to-origin direction.
	otherStarts int // refused attempts to start another stream

	// Used by the origin-to-client direction.
	answered    bool   // the origin has answered publish or play
	streamEnded bool   // the origin has announced the end of the stream
	refusal     string // the origin's status if it refused
}

func newExchange(c *client, up *upstream, session proxy.Session, s start) *exchange {
	client, origin := s.command.StreamID, up.streamID
	if client == 0 || origin == 0 {
		client, origin = 0, 0
	}
	return &exchange{client: c, up: *up, session: session, start: s, streams: newStreamTable(client, origin, c.streams), reply: c.conn.Reply}
}

// awaitStart forwards the origin's messages until it has answered publish or play.
func (x *exchange) awaitStart() error {
	client, origin := x.client.conn, x.up.conn
	x.up.setTimeout(x.client.config.StepTimeout)
	// Do this first: afterwards it would disturb the last headers.
	client.Expect(origin)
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
	client.SetLimit(wire.MaxMessage)
	if err := errors.Join(client.SetReadDeadline(time.Time{}), origin.SetReadDeadline(time.Time{})); err != nil {
		return fmt.Errorf("reach client and origin: %w", err)
	}
	return nil
}

// forwardOne forwards the origin's next message, or returns it as an error if it is a redirect.
func (x *exchange) forwardOne() error {
	client, origin := x.client.conn, x.up.conn
	m, err := origin.ReadMessage()
	if err != nil {
		return x.originError(err)
	}
	if bytes.Contains(m.Body, []byte("redirect")) { // saves parsing each status twice
		if _, err = playStatus(m); isRedirect(err) {
			return err
		}
	}
	pass, err := x.fromOrigin(m)
	if err == nil && pass {
		// A peer as the origin announces its final chunk size only now.
		client.MatchChunkSize(origin)
		err = failedWrite(client.Send(m))
	}
	if err != nil {
		return x.originError(err)
	}
	return nil
}

// relayMessages relays message by message until both directions have stopped.
func (x *exchange) relayMessages() error {
	client, origin := x.client.conn, x.up.conn
	var idle time.Duration
	if x.start.publish {
		origin.UseLargeChunks()
		idle = x.client.config.IdleTimeout
	}
	ended := make(chan error, 2) // the first error is the cause
	var upwards sync.WaitGroup
	upwards.Go(func() {
		err := x.clientError(pump(client, origin, x.fromClient, idle))
		ended <- err
		if errors.Is(err, errClientLeft) {
			origin.StopReading(time.Now().Add(halfCloseTimeout))
			closeWrite(origin)
		} else {
			origin.StopReading(time.Now())
		}
	})
	ended <- x.originError(pump(origin, client, x.fromOrigin, 0))
	client.StopReading(time.Now())
	upwards.Wait()
	if x.refusal != "" { // regardless of which side closed first
		return relayedRefusalError(x.refusal)
	}
	return <-ended
}

// pump copies the messages that filter passes. A failed write is a [writeError]. idle is the read
// timeout; 0: none.
func pump(from, to *wire.Conn, filter func(*wire.Message) (pass bool, err error), idle time.Duration) error {
	// Flush only when a read has to wait, so that a burst costs one write.
	flush := func() error { return failedWrite(to.Flush()) }
	from.OnWait(flush)
	defer flush() //nolint:errcheck // the first error counts
	for extended := (time.Time{}); ; {
		if idle > 0 && time.Since(extended) > idle/16 { // setting a deadline costs more than reading the clock
			extended = time.Now()
			_ = from.SetReadDeadline(extended.Add(idle)) // the read reports a closed connection
		}
		m, err := from.ReadMessage()
		if err != nil {
			return err
		}
		pass, err := filter(m)
		if err != nil {
			return err
		}
		if pass {
			to.Queue(m)
		}
	}
}

// writeError marks a failure of the destination.
type writeError struct{ error }

func (w writeError) Unwrap() error { return w.error }

func failedWrite(err error) error {
	if err != nil {
		return writeError{err}
	}
	return nil
}

// clientError classifies an error of the client-to-origin direction.
func (x *exchange) clientError(err error) error {
	var w writeError
	var reply wire.ReplyError
	switch {
	case errors.As(err, &w):
		return fmt.Errorf("write to origin: %w", w.error)
	case errors.As(err, &reply) && isTimeout(err):
		return proxy.ErrSlow
	case isGone(err):
		return errClientLeft
	case isTimeout(err) && x.start.publish:
		return errIdle
	default:
		return fmt.Errorf("read from client: %w", err)
	}
}

// originError classifies an error of the origin-to-client direction.
func (x *exchange) originError(err error) error {
	var w writeError
	switch {
	case errors.As(err, &w) && isTimeout(err):
		return proxy.ErrSlow
	case errors.As(err, &w):
		return errClientLeft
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

// finish sends the client a final status where possible, and ends the session.
func (x *exchange) finish(err error) {
	c := x.client
	switch {
	case errors.Is(err, errClientLeft):
		err = nil
	case c.conn == nil, errors.Is(err, proxy.ErrSlow): // the client would not read it
	case errors.Is(err, proxy.ErrRefused), errors.Is(err, errOriginEnded) && x.streamEnded: // the origin has sent its own status
		c.linger()
	default:
		c.refuse(statusOf(x.start, err))
	}
	if x.start.publish && errors.Is(err, errOriginClosed) { // how SRS refuses a second publisher
		err = fmt.Errorf("%w: %w", err, proxy.ErrRefused)
	}
	x.session.End(err)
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

func closeWrite(conn *wire.Conn) {
	if tcp, ok := listen.TCPConn(conn.Conn); ok {
		_ = tcp.CloseWrite()
	}
}
