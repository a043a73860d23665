package rtmp

import (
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

// How an exchange ends.
var (
	errClientLeft  = errors.New("client left") // as it may
	errRefused     = errors.New("origin refused")
	errOriginEnded = errors.New("origin ended the stream")
)

// lastWords is how long the origin may go on after the client has ended: the
// status that answers a deleteStream may be on its way.
const lastWords = 500 * time.Millisecond

// exchange carries messages between a client and an origin that was asked to
// publish or play. It knows message types and stream ids and looks into
// commands only; media passes as it is.
type exchange struct {
	client  *client
	up      upstream
	session proxy.Session
	start   start
	streams streams
	reply   func(*wire.Message) error // to the client
	chunks  chunks                    // once an engine moves them
	place   *listen.Slot              // of the client's connection, which is that engine's then

	// Belongs to the direction from the client.
	others int // starts of other streams that were refused

	// Belong to the direction from the origin.
	heard   bool   // the origin has answered publish or play
	over    bool   // it has said that the stream is over
	refusal string // of publish or play, in its own words; empty: none
}

func newExchange(c *client, up *upstream, session proxy.Session, s start) *exchange {
	client, origin := s.command.StreamID, up.streamID
	if client == 0 || origin == 0 {
		client, origin = 0, 0
	}
	return &exchange{client: c, up: *up, session: session, start: s, streams: newStreams(client, origin, c.streams), reply: c.conn.Reply}
}

// settle passes on what the origin says until it has answered publish or play.
func (x *exchange) settle() error {
	client, origin := x.client.conn, x.up.conn
	x.up.setTimeout(x.client.config.StepTimeout)
	// Before all that is relayed: afterwards it would have to be said again.
	client.Expect(origin)
	for !x.heard {
		m, err := origin.ReadMessage()
		if err != nil {
			return x.endOfOrigin(err)
		}
		pass, err := x.fromOrigin(m)
		if err == nil && pass {
			// A peer as the origin announces its final chunk size only now.
			client.MatchChunkSize(origin)
			err = failedWrite(client.Send(m))
		}
		if err != nil {
			return x.endOfOrigin(err)
		}
	}
	client.SetLimit(wire.MaxMessage)
	if err := errors.Join(client.SetReadDeadline(time.Time{}), origin.SetReadDeadline(time.Time{})); err != nil {
		return fmt.Errorf("reach client and origin: %w", err)
	}
	return nil
}

// carry relays message by message until one side ends, and returns why. It returns
// when both directions have stopped.
func (x *exchange) carry() error {
	client, origin := x.client.conn, x.up.conn
	var idle time.Duration
	if x.start.publish {
		origin.UseLargeChunks()
		idle = x.client.config.IdleTimeout
	}
	ended := make(chan error, 2) // the first is why, the other follows from it
	var upwards sync.WaitGroup
	upwards.Go(func() {
		err := x.endOfClient(pump(client, origin, x.fromClient, idle))
		ended <- err
		if errors.Is(err, errClientLeft) {
			origin.StopReading(time.Now().Add(lastWords))
			closeWrite(origin)
		} else {
			origin.StopReading(time.Now())
		}
	})
	ended <- x.endOfOrigin(pump(origin, client, x.fromOrigin, 0))
	client.StopReading(time.Now())
	upwards.Wait()
	if x.refusal != "" { // whoever closed first then
		return fmt.Errorf("%w: %s", errRefused, x.refusal)
	}
	return <-ended
}

// pump moves messages one way until one side fails. The failure of the side
// written to is a [writeError]. look decides which messages pass, and may
// change them; before each, alive is called unless it is nil.
func pump(from, to *wire.Conn, look func(*wire.Message) (pass bool, err error), idle time.Duration) error {
	// What is written goes out when reading has to wait, so that a burst costs
	// one write, and at the end, so that what came whole is not lost.
	flush := func() error { return failedWrite(to.Flush()) }
	from.OnWait(flush)
	defer flush() //nolint:errcheck // the end has its reason
	for extended := (time.Time{}); ; {
		if idle > 0 && time.Since(extended) > idle/16 { // setting a deadline costs more than reading the clock
			extended = time.Now()
			_ = from.SetReadDeadline(extended.Add(idle)) // the read reports a closed connection
		}
		m, err := from.ReadMessage()
		if err != nil {
			return err
		}
		pass, err := look(m)
		if err != nil {
			return err
		}
		if pass {
			to.Queue(m)
		}
	}
}

// writeError tells the failure of the side written to from that of the side
// read from.
type writeError struct{ error }

func (w writeError) Unwrap() error { return w.error }

func failedWrite(err error) error {
	if err != nil {
		return writeError{err}
	}
	return nil
}

// endOfClient says why the direction from the client has ended.
func (x *exchange) endOfClient(err error) error {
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

// endOfOrigin says why the direction from the origin has ended.
func (x *exchange) endOfOrigin(err error) error {
	var w writeError
	switch {
	case errors.As(err, &w) && isTimeout(err):
		return proxy.ErrSlow
	case errors.As(err, &w):
		return errClientLeft
	case isTimeout(err) && !x.heard:
		return errUnanswered // unless this peer has ended the session, which counts first
	case !isGone(err):
		return fmt.Errorf("read from origin: %w", err)
	case x.heard:
		return errOriginEnded
	default:
		return errSilent
	}
}

// part tells the client why the exchange has ended, if it can be told, and ends the
// session.
func (x *exchange) part(err error) {
	c := x.client
	switch {
	case errors.Is(err, errClientLeft):
		err = nil
	case c.conn == nil, errors.Is(err, proxy.ErrSlow): // it would not read the reason either
	case errors.Is(err, errRefused), errors.Is(err, errOriginEnded) && x.over: // the origin has sent its own status
		c.linger()
	default:
		c.refuse(statusOf(x.start, err))
	}
	x.session.End(err)
}

// isGone reports whether a peer closed or reset its connection, within a
// message or not.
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
