package rtmp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	proxyproto "github.com/pires/go-proxyproto"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/kind"
	"srsx/proxy/panics"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/freeze"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/rtmpwire"
	"srsx/proxy/transport/uplink"
)

// originConn is a connection to an origin that a goroutine reads.
type originConn struct {
	conn       *rtmpwire.Conn
	stop       func() bool // detaches conn from the session's context
	habits     kind.RTMPHabits
	multitrack bool         // announced in the reply to connect
	streamID   uint32       // 0 if the client sent no createStream
	unanswered transactions // answered by this peer, so the origin's replies are dropped
}

// refusedError is an origin's error status.
type refusedError struct {
	command string
	info    rtmpwire.Object
}

func (e refusedError) Error() string {
	return fmt.Sprintf("origin refused %s: %s %s", e.command, e.info.Text("code"), e.info.Text("description"))
}

// Unwrap maps the status to an error that all protocols know.
func (e refusedError) Unwrap() error {
	if known := proxy.ParseRefusal(e.info.Text("description")); known != nil {
		return known // upstream is another peer
	}
	if strings.Contains(e.info.Text("code"), "NotFound") {
		return lb.ErrNotFound
	}
	return proxy.ErrRefused
}

// handshakeError means that an origin accepted the connection but failed the handshake.
type handshakeError struct{ error }

func (e handshakeError) Unwrap() error { return e.error }

const maxOrigins = 3 // that a session tries

// openUpstream connects and replays the client's commands. A failed handshake counts as an
// unreachable origin.
func (c *client) openUpstream(ctx context.Context, session proxy.Session, s start) (*originConn, error) {
	for tried := 1; ; tried++ {
		conn, err := session.Dial(c.withProxyHeader(ctx))
		if err != nil {
			return nil, err
		}
		origin := session.Origin()
		up, err := c.setUpWhilePlaced(ctx, session, conn, s)
		var failed handshakeError
		switch {
		case isRedirect(err):
			return c.followRedirects(ctx, session.Permit(), err, s)
		case errors.As(err, &failed) && ctx.Err() == nil && tried < maxOrigins:
			if unreachable := session.Unreachable(ctx, origin, err); unreachable != nil {
				return nil, unreachable
			}
		default:
			return up, err
		}
	}
}

// setUpWhilePlaced is setUpOrigin for the session's origin. A new client waits long for one that is busy, but
// not after its stream has left.
func (c *client) setUpWhilePlaced(ctx context.Context, session proxy.Session, conn net.Conn, s start) (*originConn, error) {
	if c.isInAHurry(s) {
		return c.setUpOrigin(ctx, conn, session.Origin(), s)
	}

	stop := follow.CloseIfGone(ctx, session, conn)
	up, err := c.setUpOrigin(ctx, conn, session.Origin(), s)
	if stop() {
		return up, err
	}

	if up != nil {
		_ = up.Close()
	}

	return nil, handshakeError{proxy.ErrOriginLost}
}

// isInAHurry reports whether a connection is for an edge or a running session; see handshakeTimeout.
func (c *client) isInAHurry(s start) bool { return s.forEdge || c.conn == nil }

// setUpOrigin runs everything up to publish or play on a new connection, and closes it on failure.
func (c *client) setUpOrigin(ctx context.Context, conn net.Conn, origin lb.Origin, s start) (*originConn, error) {
	u := &originConn{conn: rtmpwire.NewConn(conn, c.config.originWriteTimeout())}
	u.stop = context.AfterFunc(ctx, func() { u.conn.StopReading(time.Now()) })
	defer panics.Unwind(u.abort)
	err := u.handshake(c, origin, s)
	if err == nil {
		err = u.replay(c, origin, s) //nolint:contextcheck // RTMPHabits does no I/O
	}
	if err == nil {
		freeze.Await() // media may have come with the last answer
		err = context.Cause(ctx)
	}
	if err != nil {
		_ = u.Close()
		return nil, err
	}
	return u, nil
}

func (u *originConn) Close() error {
	u.stop()
	return u.conn.Close()
}

func (u *originConn) abort(error) { _ = u.Close() }

// setTimeout sets the read deadline. If that fails, so does the next read.
func (u *originConn) setTimeout(timeout time.Duration) {
	_ = u.conn.SetReadDeadline(time.Now().Add(timeout))
}

func (u *originConn) handshake(c *client, origin lb.Origin, s start) error {
	u.setTimeout(c.config.StepTimeout)
	if c.isInAHurry(s) {
		u.setTimeout(min(c.config.StepTimeout, handshakeTimeout))
		defer u.setTimeout(c.config.StepTimeout)
	}
	if !lb.IsEncrypted(origin) {
		if err := c.sendProxyHeader(u.conn, origin); err != nil {
			return handshakeError{fmt.Errorf("send PROXY header: %w", err)}
		}
	}
	if send := c.config.SendClientAddress; send != nil && send(origin) && readsAddress(origin, c.addr.Addr()) {
		_, _ = u.conn.Write(appendClientAddress(nil, c.addr.Addr()))
	}
	if err := rtmpwire.Connect(u.conn); err != nil {
		uplink.ResetAtClose(u.conn.Conn)
		return handshakeError{fmt.Errorf("handshake with origin: %w", originEOF(err))}
	}
	return nil
}

// sendProxyHeader does nothing unless the origin has send_proxy.
func (c *client) sendProxyHeader(conn net.Conn, origin lb.Origin) error {
	if send := c.config.SendProxy; send == nil || !send(origin) {
		return nil
	}

	from := conn.LocalAddr() // for a pull that viewers share
	if c.addr.IsValid() {
		from = net.TCPAddrFromAddrPort(c.addr)
	}

	_, err := proxyproto.HeaderProxyFromAddrs(2, from, conn.RemoteAddr()).WriteTo(conn)
	return err
}

// withProxyHeader returns the context for a dial. With TLS, the header comes before the handshake
// (PROXY protocol, section 2).
func (c *client) withProxyHeader(ctx context.Context) context.Context {
	return uplink.WithPreamble(ctx, func(tcp net.Conn, endpoint string) {
		if origin, known := c.config.Registered(uplink.Address(endpoint)); known {
			_ = c.sendProxyHeader(tcp, origin) // the handshake fails too
		}
	})
}

// originEOF replaces an origin's EOF, which would be logged as a normal end.
func originEOF(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errOriginClosed
	}
	return err
}

// replay sends the client's connect, with the hop mark, and its prelude in one write. Once the
// origin has accepted them it sends publish or play.
func (u *originConn) replay(c *client, origin lb.Origin, s start) error {
	connect := c.connect
	object := c.connectObject()
	object.Props = append(make([]rtmpwire.Property, 0, len(object.Props)+1), object.Props...)
	object.Set(hop.Property, hop.AddPass(hop.Append(c.hops(), c.config.NodeID), c.pass))
	if port := c.config.TcURLPort(origin); s.publish && port != 0 {
		object.Set("tcUrl", identify.WithPort(object.Text("tcUrl"), port))
	}
	connect.Object = object
	u.conn.AnnounceClient()
	u.conn.QueueCommand(connect)
	pending := &connect.Transaction
	// The reply to connect shows SRS. Other servers pay a round trip for it, so a new client waits
	// only for an origin with an API.
	mayWait := c.conn == nil || len(origin.Endpoints.API) > 0
	if s.publish && mayWait {
		if err := u.await(pending, nil); err != nil {
			return fmt.Errorf("connect at origin: %w", err)
		}
		pending = nil
	}
	// SRS 7.0.18 may clean up a new source between releaseStream and publish, and its players then
	// get nothing. A crowd would hit that, so SRS gets both at once. Its stream is always 1.
	create := u.queuePrelude(c)
	atOnce := u.habits.StartsAtOnce
	if atOnce {
		u.queueStart(s, 1)
	}
	if err := u.await(pending, create); err != nil {
		return fmt.Errorf("connect at origin: %w", err)
	}
	if !atOnce {
		u.queueStart(s, u.streamID)
	}
	if err := u.conn.Flush(); err != nil {
		return fmt.Errorf("%s at origin: %w", s.command.Name, err)
	}
	return nil
}

// queueStart queues the client's publish or play for a message stream of the origin.
func (u *originConn) queueStart(s start, stream uint32) {
	if s.publish {
		u.conn.UseLargeChunks()
	}
	u.conn.Queue(s.onStream(stream))
}

// onStream returns the command for an origin's message stream.
func (s start) onStream(id uint32) *rtmpwire.Message {
	m := *s.message
	if id != 0 && m.StreamID != 0 { // some encoders publish on stream 0
		m.StreamID = id
	}
	return &m
}

// queuePrelude returns the transaction of createStream, or nil if the client sent none.
func (u *originConn) queuePrelude(c *client) (create *float64) {
	for _, s := range c.prelude {
		if !s.isCreateStream() {
			u.unanswered = append(u.unanswered, s.command.Transaction)
		}
	}
	for _, s := range c.prelude {
		if s.isCreateStream() {
			if slices.Contains(u.unanswered, s.command.Transaction) { // its reply must be recognizable
				s.command.Transaction = c.maxTransaction + 1
				s.message = s.command.Message(s.message.CSID)
			}
			create = new(s.command.Transaction)
		}
		u.conn.Queue(s.message)
	}
	return create
}

// streamOf parses the reply to createStream; ok is false for a refusal.
func streamOf(answer rtmpwire.Command) (id uint32, ok bool) {
	if answer.Name != "_result" || len(answer.Args) == 0 {
		return 0, false
	}
	n, ok := answer.Args[0].(float64)
	if !ok || !(n >= 0 && n <= 1<<31) {
		return 0, false
	}
	return uint32(n), true
}

// await waits for the replies to connect and createStream, in any order. nil: none is due.
func (u *originConn) await(connect, create *float64) error {
	// SRS replies in several small writes with Nagle's algorithm on, so a delayed ACK costs 40 ms.
	u.conn.BeforeRead = listen.QuickAck
	defer func() { u.conn.BeforeRead = nil }()
	for connected := connect == nil; !connected || create != nil; {
		answer, err := u.readReply()
		switch {
		case err != nil:
			return err
		case !connected && answer.Transaction == *connect:
			connected = true
			u.habits = detect.RTMPHabits(answer)
			u.multitrack = hasMultitrack(answer.Object) || hasMultitrack(answer.Info(0))
		case create != nil && answer.Transaction == *create:
			id, ok := streamOf(answer)
			if !ok {
				return errNoStream
			}
			u.streamID = id
			create = nil
			continue
		case u.unanswered.remove(answer.Transaction):
			continue
		default:
			connected = true // some origins always use transaction 1
		}
		if answer.Name == "_error" {
			return refusedError{"connect", answer.Info(0)}
		}
	}
	return nil
}

func (u *originConn) readReply() (rtmpwire.Command, error) {
	for {
		m, err := u.conn.ReadMessage()
		if err != nil {
			return rtmpwire.Command{}, fmt.Errorf("await answer: %w", originEOF(err))
		}
		if isReply(rtmpwire.CommandName(m)) {
			return rtmpwire.ParseCommand(m)
		}
	}
}

func isReply(name string) bool { return name == "_result" || name == "_error" }

// transactions are the IDs of commands that await a reply.
type transactions []float64

// remove reports whether id was in the list.
func (t *transactions) remove(id float64) bool {
	i := slices.Index(*t, id)
	if i >= 0 {
		*t = slices.Delete(*t, i, i+1)
	}
	return i >= 0
}
