package rtmp

import (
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
	unanswered []float64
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

var (
	errRedirect  = errors.New("origin redirects to an address that is no registered origin")
	errRedirects = errors.New("origin redirects in a circle")
	errSilent    = errors.New("origin closed the connection without a word")
	errNoStream  = errors.New("origin refused createStream")
)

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

// followRedirects goes where the origin's refusal sends it, or returns that.
func (c *client) followRedirects(ctx context.Context, refused refusedError, s start) (*upstream, error) {
	for range maxRedirects {
		to := redirectOf(refused.info)
		if to == "" {
			return nil, refused
		}
		conn, origin, err := c.follow(ctx, to)
		if err != nil {
			return nil, err
		}
		up, err := c.greet(ctx, conn, origin, s)
		if !errors.As(err, &refused) {
			return up, err
		}
	}
	if redirectOf(refused.info) == "" {
		return nil, refused
	}
	return nil, errRedirects
}

// redirectOf returns the address of a 302, empty when it is none.
func redirectOf(info wire.Object) string {
	ex, ok := info.Get("ex").(wire.Object)
	if !ok || ex.Get("code") != 302.0 {
		return ""
	}
	for _, name := range []string{"redirect2", "redirect"} {
		if u, err := url.Parse(ex.Text(name)); err == nil && u.Host != "" {
			if u.Port() == "" {
				return net.JoinHostPort(u.Hostname(), "1935")
			}
			return u.Host
		}
	}
	return ""
}

// follow dials the address of a redirect, if it is an origin's: any other would
// let an origin point this peer wherever it likes.
func (c *client) follow(ctx context.Context, addr string) (net.Conn, lb.Origin, error) {
	origin, ok := c.server.config.Registered(addr)
	if !ok {
		return nil, lb.Origin{}, errRedirect
	}
	ctx, cancel := context.WithTimeout(ctx, c.server.config.StepTimeout)
	defer cancel()
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, lb.Origin{}, fmt.Errorf("follow redirect: %w", err)
	}
	return conn, origin, nil
}

// greet does everything up to publish or play on a connection to an origin. It
// closes the connection when that fails.
func (c *client) greet(ctx context.Context, conn net.Conn, origin lb.Origin, s start) (up *upstream, err error) {
	reached := wire.NewConn(conn, c.server.config.WriteTimeout)
	stop := context.AfterFunc(ctx, func() { reached.StopReading(time.Now()) })
	defer func() {
		if err != nil {
			stop()
			_ = conn.Close()
		}
	}()
	patience := c.server.config.StepTimeout
	if s.relayed {
		patience = min(patience, handshakeTimeout)
	}
	if err := reached.SetReadDeadline(time.Now().Add(patience)); err != nil {
		return nil, fmt.Errorf("reach origin: %w", err)
	}
	up = &upstream{conn: reached, stop: stop}
	rw := reached.BeforeMessages()
	if c.server.config.SendProxy(origin) {
		header := proxyproto.HeaderProxyFromAddrs(2, net.TCPAddrFromAddrPort(c.addr), conn.RemoteAddr())
		if _, err := header.WriteTo(rw); err != nil {
			return nil, handshakeError{fmt.Errorf("tell origin the client's address: %w", err)}
		}
	}
	if c.server.config.TellClient(origin) {
		if _, err := rw.Write(appendClientAddress(nil, c.addr.Addr())); err != nil {
			return nil, handshakeError{fmt.Errorf("tell origin the client's address: %w", err)}
		}
	}
	if err := wire.Connect(rw); err != nil {
		return nil, handshakeError{fmt.Errorf("handshake with origin: %w", unexpected(err))}
	}
	if s.relayed {
		if err := reached.SetReadDeadline(time.Now().Add(c.server.config.StepTimeout)); err != nil {
			return nil, fmt.Errorf("reach origin: %w", err)
		}
	}
	if err := up.connect(c); err != nil {
		return nil, fmt.Errorf("connect at origin: %w", err)
	}
	if err := up.begin(c, s); err != nil {
		return nil, fmt.Errorf("%s at origin: %w", s.command.Name, err)
	}
	return up, nil
}

// unexpected keeps the end of an origin's connection from being taken for that
// of a client that was done.
func unexpected(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errSilent
	}
	return err
}

// connect says the client's own connect, with the hop mark, and again what the client said
// between it and publish or play, the creation of its stream among that: all in one go,
// since nothing needs an answer first.
func (u *upstream) connect(c *client) error {
	command, object := c.connect, c.connectObject()
	object.Props = slices.Clone(object.Props)
	object.Set(proxy.HopProperty, proxy.AppendHop(c.hops(), c.server.config.NodeID))
	command.Object = object
	if err := u.conn.Announce(false); err != nil {
		return err
	}
	if err := u.conn.WriteCommand(command, wire.CSIDCommand); err != nil {
		return err
	}
	prelude, creates := c.sayAgain()
	for i, s := range prelude {
		if i != creates {
			u.unanswered = append(u.unanswered, s.command.Transaction)
		}
		if err := u.conn.WriteMessage(s.message); err != nil {
			return err
		}
	}
	if creates < 0 {
		return u.await(command.Transaction, nil)
	}
	return u.await(command.Transaction, &prelude[creates].command.Transaction)
}

// begin says publish or play, and before that how the client's chunks are made.
func (u *upstream) begin(c *client, s start) error {
	first := *s.message
	if u.streamID != 0 && first.StreamID != 0 { // some encoders publish on the connection itself
		first.StreamID = u.streamID
	}
	if c.conn != nil { // there is none for a pull
		if _, err := u.conn.Expect(c.conn); err != nil {
			return err
		}
	}
	return u.conn.Send(&first)
}

// sayAgain returns the prelude and the place of createStream in it, -1 when the
// client said none. Its transaction is its own, so that its answer can be told.
func (c *client) sayAgain() (prelude []said, creates int) {
	prelude = slices.Clone(c.prelude)
	creates = slices.IndexFunc(prelude, said.creates)
	if creates < 0 {
		return prelude, creates
	}
	same := 0
	create := &prelude[creates]
	for _, s := range prelude {
		if s.command.Transaction == create.command.Transaction {
			same++
		}
	}
	if same > 1 {
		create.command.Transaction = c.highest + 1
		create.message = create.command.Message(create.message.CSID)
	}
	return prelude, creates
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
		case u.forget(answer.Transaction):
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

// forget reports whether an answer belongs to what this peer has answered.
func (u *upstream) forget(transaction float64) bool {
	i := slices.Index(u.unanswered, transaction)
	if i < 0 {
		return false
	}
	u.unanswered = slices.Delete(u.unanswered, i, i+1)
	return true
}
