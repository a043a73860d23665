package rtmp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	proxyproto "github.com/pires/go-proxyproto"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/rtmp/wire"
)

// upstream is the connection to the origin, on which publish or play was said.
type upstream struct {
	conn     *wire.Conn
	stop     func() bool // has the end of the session no longer end the reading
	streamID uint32      // that was created; 0: the client asked for none
	// unanswered are transactions that this peer has answered to the client:
	// the origin's answers to them may still come.
	unanswered transactions
}

// refusedError is the origin's refusal of a command, in its own words.
type refusedError struct {
	command string
	info    wire.Object
}

func (e refusedError) Error() string {
	return fmt.Sprintf("origin refused %s: %s %s", e.command, e.info.Text("code"), e.info.Text("description"))
}

// Unwrap returns what that means to clients of any protocol.
func (e refusedError) Unwrap() error {
	if known := proxy.ParseRefusal(e.info.Text("description")); known != nil {
		return known // another peer's
	}
	if strings.Contains(e.info.Text("code"), "NotFound") {
		return lb.ErrNotFound
	}
	return proxy.ErrRefused
}

// handshakeError means that an origin took the connection and does not speak
// RTMP on it: it hangs, is at its limit, or is something else.
type handshakeError struct{ error }

func (e handshakeError) Unwrap() error { return e.error }

const (
	maxRedirects = 2 // that a session follows
	maxOrigins   = 3 // that a session tries

	// handshakeTimeout is for an origin of whom an edge wants a stream: its viewers may have
	// lost it, and do not wait for as long as one who has just come.
	handshakeTimeout = 3 * time.Second
)

// openUpstream connects to the origin and says there what the client said here.
// An origin that accepts and then hangs or hangs up counts as unreachable.
func (c *client) openUpstream(ctx context.Context, session proxy.Session, s start) (*upstream, error) {
	for tried := 1; ; tried++ {
		conn, err := session.Dial(ctx)
		if err != nil {
			return nil, err
		}
		up, err := c.greet(ctx, conn, session.Origin(), s)
		var refused refusedError
		var mute handshakeError
		switch {
		case errors.As(err, &refused):
			return c.followRedirects(ctx, refused, s)
		case errors.As(err, &mute) && ctx.Err() == nil && tried < maxOrigins:
			if unreachable := session.Unreachable(ctx, err); unreachable != nil {
				return nil, unreachable
			}
		default:
			return up, err
		}
	}
}

// followRedirects returns the refusal unless it is a redirect. It dials registered origins only,
// so that an origin cannot point this peer at an arbitrary address.
func (c *client) followRedirects(ctx context.Context, refused refusedError, s start) (*upstream, error) {
	dialer := net.Dialer{Timeout: c.config.StepTimeout}
	for followed := 0; ; followed++ {
		addr := redirectOf(refused.info)
		if addr == "" {
			return nil, refused
		}
		if followed == maxRedirects {
			return nil, errRedirects
		}
		origin, ok := c.config.Registered(addr)
		if !ok {
			return nil, errRedirect
		}
		conn, err := dialer.DialContext(ctx, "tcp", addr)
		if err != nil {
			return nil, fmt.Errorf("follow redirect: %w", err)
		}
		if up, err := c.greet(ctx, conn, origin, s); !errors.As(err, &refused) {
			return up, err
		}
	}
}

// redirectOf returns the address of a 302, empty when it is none.
func redirectOf(info wire.Object) string {
	ex, ok := info.Get("ex").(wire.Object)
	if !ok || ex.Get("code") != 302.0 {
		return ""
	}
	for _, name := range []string{"redirect2", "redirect"} {
		if u, err := url.Parse(ex.Text(name)); err == nil && u.Host != "" {
			return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "1935"))
		}
	}
	return ""
}

// greet runs everything up to publish or play on a new connection, and closes it on failure.
func (c *client) greet(ctx context.Context, conn net.Conn, origin lb.Origin, s start) (*upstream, error) {
	u := &upstream{conn: wire.NewConn(conn, c.config.WriteTimeout)}
	u.stop = context.AfterFunc(ctx, func() { u.conn.StopReading(time.Now()) })
	err := u.handshake(c, origin, s)
	if err == nil {
		err = u.replay(c, s)
	}
	if err != nil {
		_ = u.Close()
		return nil, err
	}
	return u, nil
}

func (u *upstream) Close() error {
	u.stop()
	return u.conn.Close()
}

// setTimeout sets the read deadline. If that fails, so does the next read.
func (u *upstream) setTimeout(timeout time.Duration) {
	_ = u.conn.SetReadDeadline(time.Now().Add(timeout))
}

func (u *upstream) handshake(c *client, origin lb.Origin, s start) error {
	u.setTimeout(c.config.StepTimeout)
	if s.relayed {
		u.setTimeout(min(c.config.StepTimeout, handshakeTimeout))
		defer u.setTimeout(c.config.StepTimeout)
	}
	if send := c.config.SendProxy; send != nil && send(origin) {
		header := proxyproto.HeaderProxyFromAddrs(2, net.TCPAddrFromAddrPort(c.addr), u.conn.RemoteAddr())
		if _, err := header.WriteTo(u.conn); err != nil {
			return handshakeError{fmt.Errorf("send PROXY header: %w", err)}
		}
	}
	if send := c.config.TellClient; send != nil && send(origin) {
		_, _ = u.conn.Write(appendClientAddress(nil, c.addr.Addr()))
	}
	if err := wire.Connect(u.conn); err != nil {
		return handshakeError{fmt.Errorf("handshake with origin: %w", unexpected(err))}
	}
	return nil
}

// unexpected keeps the end of an origin's connection from being taken for that
// of a client that was done.
func unexpected(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errSilent
	}
	return err
}

// replay sends the client's connect, with the hop mark, and its prelude in one write. Once the
// origin has accepted them it sends the client's chunk settings, then publish or play.
func (u *upstream) replay(c *client, s start) error {
	connect, object := c.connect, c.connectObject()
	object.Props = slices.Clone(object.Props)
	object.Set(proxy.HopProperty, proxy.AppendHop(c.hops(), c.config.NodeID))
	connect.Object = object
	u.conn.AnnounceClient()
	u.conn.QueueCommand(connect)
	if err := u.await(connect.Transaction, u.queuePrelude(c)); err != nil {
		return fmt.Errorf("connect at origin: %w", err)
	}

	first := *s.message
	if u.streamID != 0 && first.StreamID != 0 { // some encoders publish on stream 0
		first.StreamID = u.streamID
	}
	if c.conn != nil { // a pull has no client connection
		u.conn.Expect(c.conn)
	}
	if err := u.conn.Send(&first); err != nil {
		return fmt.Errorf("%s at origin: %w", s.command.Name, err)
	}
	return nil
}

// queuePrelude returns the transaction of createStream, or nil if the client sent none.
func (u *upstream) queuePrelude(c *client) (create *float64) {
	for _, s := range c.prelude {
		if !s.creates() {
			u.unanswered = append(u.unanswered, s.command.Transaction)
		}
	}
	for _, s := range c.prelude {
		if s.creates() {
			if slices.Contains(u.unanswered, s.command.Transaction) { // its reply must be recognizable
				s.command.Transaction = c.highest + 1
				s.message = s.command.Message(s.message.CSID)
			}
			create = new(s.command.Transaction)
		}
		u.conn.Queue(s.message)
	}
	return create
}

// streamOf reads the answer to createStream; ok is false when it is a refusal.
func streamOf(answer wire.Command) (id uint32, ok bool) {
	if answer.Name != "_result" || len(answer.Args) == 0 {
		return 0, false
	}
	n, ok := answer.Args[0].(float64)
	if !ok || !(n >= 0 && n <= 1<<31) {
		return 0, false
	}
	return uint32(n), true
}

// await reads until the origin has answered connect and, unless that is nil, createStream.
// Some do so in another order.
func (u *upstream) await(connect float64, create *float64) error {
	for connected := false; !connected || create != nil; {
		answer, err := u.answer()
		switch {
		case err != nil:
			return err
		case !connected && answer.Transaction == connect:
			connected = true
		case create != nil && answer.Transaction == *create:
			id, ok := streamOf(answer)
			if !ok {
				return errNoStream
			}
			u.streamID, create = id, nil
			continue
		case u.unanswered.remove(answer.Transaction):
			continue
		default:
			connected = true // some origins say 1 whatever the client said
		}
		if answer.Name == "_error" {
			return refusedError{"connect", answer.Info(0)}
		}
	}
	return nil
}

// answer reads the next answer to any command.
func (u *upstream) answer() (wire.Command, error) {
	for {
		m, err := u.conn.ReadMessage()
		if err != nil {
			return wire.Command{}, fmt.Errorf("await answer: %w", unexpected(err))
		}
		if isAnswer(wire.CommandName(m)) {
			return wire.ParseCommand(m)
		}
	}
}

// isAnswer tells the commands that answer one.
func isAnswer(name string) bool { return name == "_result" || name == "_error" }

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
