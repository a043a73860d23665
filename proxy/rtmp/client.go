package rtmp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/inet"
	"srsx/proxy/panics"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/rtmpwire"
)

// client is a connection in its command phase, before publish or play.
type client struct {
	idle *sync.Map // see [Server.CloseIdle]

	config     *Config
	conn       *rtmpwire.Conn
	addr       netip.AddrPort // the real client, if a trusted proxy named it
	acceptedAt time.Time

	tcURL          string           // as the client has sent it in connect
	app            string           // the same
	originURL      string           // the tcUrl for origins, once the stream is known
	pass           string           // for upstream, at an edge with a token
	keyID          string           // of its stream key, if it has one
	keyAsName      *streamkey.Shown // nil unless the key stands for the name
	connect        rtmpwire.Command
	prelude        []rawCommand // commands to replay at the origin
	preludeSize    int          // bytes of the prelude
	maxTransaction float64      // highest transaction ID so far
	streams        uint32       // message streams created
	redirects      int          // followed so far

	handedOff bool   // the relay or the edge now owns the connection
	onClose   func() // called when the connection is closed
}

// rawCommand is a command and the message that it came in.
type rawCommand struct {
	command rtmpwire.Command
	message *rtmpwire.Message
}

// start is a publish or play command.
type start struct {
	rawCommand
	publish bool
	forEdge bool // the player is an edge
	target  identify.Target
}

var (
	errNotConnected    = errors.New("command before connect")
	errTooManyCommands = errors.New("too many commands before publish or play")
	errPreludeSize     = errors.New("commands before publish or play are too long")
)

// Limits of the command phase.
const (
	maxCommands = 64
	maxPrelude  = 64 << 10 // bytes
)

// startStep sets the deadline for the handshake or for the next command.
func (c *client) startStep() error {
	timeout := min(c.config.StepTimeout, c.config.SetupTimeout-time.Since(c.acceptedAt))
	return c.conn.SetDeadline(time.Now().Add(timeout))
}

func (c *client) handshake() error {
	if err := c.startStep(); err != nil {
		return err
	}
	c.addr = inet.AddrPortOf(c.conn.RemoteAddr())
	claimed, err := readClientAddress(c.conn)
	if err != nil {
		return err
	}
	if claimed.IsValid() && c.config.Trusted.Contains(c.addr.Addr()) {
		c.addr = netip.AddrPortFrom(claimed, 0)
	}
	if c.sendsProxyHeader() {
		return errUntrustedProxy
	}
	c.conn.SetLimit(rtmpwire.MaxCommand)
	return rtmpwire.Accept(c.conn)
}

// serveCommands answers commands until publish or play, then starts the session.
func (c *client) serveCommands(ctx context.Context) error {
	for range maxCommands {
		if err := c.startStep(); err != nil {
			return err
		}
		m, err := c.conn.ReadMessage()
		if err != nil {
			return fmt.Errorf("read command: %w", err)
		}
		command, err := rtmpwire.ParseCommand(m)
		if errors.Is(err, rtmpwire.ErrNotCommand) {
			continue // user control, or data too early
		}
		if err != nil {
			return err
		}
		c.idle.Delete(c)
		if rtmpwire.IsDisguised(m) {
			return rtmpwire.ErrDisguised
		}
		if c.connected() && isStart(command.Name) {
			return c.startSession(ctx, rawCommand{command, m}) // m stays valid until the next read
		}
		if err := c.answer(rawCommand{command, m}); err != nil {
			return fmt.Errorf("answer %.40q: %w", command.Name, err)
		}
	}
	return errTooManyCommands
}

func isStart(name string) bool { return name == "publish" || name == "play" }

// clone copies a message, which the next read would overwrite.
func clone(m *rtmpwire.Message) *rtmpwire.Message {
	copied := *m
	copied.Body = bytes.Clone(m.Body)
	return &copied
}

func (c *client) connected() bool { return c.connect.Name != "" }

// answer replies to a command and adds it to the prelude.
func (c *client) answer(s rawCommand) error {
	command := s.command
	if !c.connected() && command.Name != "connect" {
		return errNotConnected
	}
	c.maxTransaction = max(c.maxTransaction, command.Transaction, 1)
	var result any
	switch command.Name {
	case "connect":
		return c.answerConnect(command)
	case "deleteStream", "closeStream", "FCUnpublish":
		return nil // nothing was started
	case "createStream":
		c.streams++
		result = float64(c.streams)
	case "getStreamLength":
		result = 0.0 // live
	default: // releaseStream, FCPublish, FCSubscribe, _checkbw and others
		result = rtmpwire.Undefined{}
	}
	c.preludeSize += len(s.message.Body)
	if c.preludeSize > maxPrelude {
		return errPreludeSize
	}
	if s.isCreateStream() { // the origin needs only the last one
		c.prelude = slices.DeleteFunc(c.prelude, rawCommand.isCreateStream)
	}
	c.prelude = append(c.prelude, rawCommand{s.command, clone(s.message)})
	if command.Transaction != 0 || s.isCreateStream() { // transaction 0 expects no reply
		c.conn.QueueCommand(command.Result(result))
	}
	return nil
}

func (s rawCommand) isCreateStream() bool { return s.command.Name == "createStream" }

// addressOf returns what the client has sent to name the stream of a command.
func (c *client) addressOf(command rtmpwire.Command) identify.RTMP {
	return identify.RTMP{TcURL: c.tcURL, App: c.app, Name: command.Text(0)}
}

func (c *client) identify(command rtmpwire.Command) (identify.Target, error) {
	return c.config.VHosts.Identify(c.addressOf(command))
}

func (c *client) startSession(ctx context.Context, first rawCommand) error {
	first = c.takeStreamKey(first)
	s := start{rawCommand: first, publish: first.command.Name == "publish"}
	s.forEdge = !s.publish && c.hops() != ""
	session, err := c.open(ctx, &s)
	if err != nil {
		c.refuse(refusalStatus(s, proxy.RefusalOf(err).Reason))
		return err
	}
	defer panics.Unwind(session.End)
	c.pass = hop.PassOf(session.Context()) //nolint:contextcheck // only the session has it

	if c.isShared(s) {
		c.serveFromEdge(session.Context(), session, s) //nolint:contextcheck // the session's context comes from ctx
		return nil
	}
	c.serve(session.Context(), session, s) //nolint:contextcheck // as above
	return nil                             // the session logs its end
}

// open identifies the stream and admits the client.
func (c *client) open(ctx context.Context, s *start) (proxy.Session, error) {
	if err := hop.Check(c.hops(), c.config.NodeID); err != nil {
		return nil, err
	}
	var err error
	s.target, err = c.identify(s.command)
	if err != nil {
		return nil, err
	}
	c.writeForOrigin(s)
	request := s.target.Request()
	request.Protocol = lb.RTMP
	request.Kind = proxy.KindRTMP
	request.Publish = s.publish
	request.Client = c.addr
	request.Connected = c.acceptedAt
	request.Page = c.connectObject().Text("pageUrl")
	request.UserAgent = proxy.NewUserAgent(c.connectObject().Text("flashVer"))
	request.FromPeer = c.hops() != ""
	_, request.Pass = hop.CutPass(c.hops())
	request.TcURL = c.tcURL
	request.Shared = c.isShared(*s)
	request.Movable = !request.Shared
	request.KeyID = c.keyID
	if s.publish {
		request.Login = c.login()
	}
	return c.config.Opener.Open(ctx, request)
}

// login returns the user and password in the tcUrl, and the extra arguments of connect.
func (c *client) login() string {
	user, _, hasUser := strings.Cut(c.tcURL, "@")
	if !hasUser {
		user = ""
	}
	if len(c.connect.Args) == 0 {
		return user
	}
	return fmt.Sprint(user, c.connect.Args)
}

// hops returns the hop mark that the client sent.
func (c *client) hops() string { return c.connectObject().Text(hop.Property) }

// isShared reports whether the edge serves this client.
func (c *client) isShared(s start) bool { return !s.publish && c.config.Edge != nil }

// serve connects to the origin and starts the relay.
func (c *client) serve(ctx context.Context, session proxy.Session, s start) {
	up, err := c.openUpstream(ctx, session, s)
	for err == nil {
		x := newExchange(c, up, session, s)
		err = x.awaitStart()
		if !isRedirect(err) {
			c.relay(ctx, x, err)
			return
		}
		_ = up.Close()
		up, err = c.followRedirects(ctx, session.Permit(), err, s)
	}
	c.fail(session, s, cause(ctx, err))
}

// relay runs an exchange whose start ended with err.
func (c *client) relay(ctx context.Context, x *exchange, err error) {
	defer x.setup.stop()
	defer panics.Unwind(x.setup.abort)
	c.handedOff = true
	if err == nil {
		c.config.Metrics.exchanges.Inc()
		x.run(ctx)
		return
	}
	err = cause(ctx, err)
	if !isUnreachable(err) {
		c.refuse(statusOf(x.start, err))
	}
	_ = c.conn.Close()
	_ = x.setup.Close()
	x.finish(err)
}

// cause prefers the reason for a cancellation to the I/O error that it caused.
func cause(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// fail sends the client the reason and ends the session.
func (c *client) fail(session proxy.Session, s start, err error) {
	c.refuse(statusOf(s, err))
	session.End(err)
}

func (c *client) refuse(status *rtmpwire.Message) {
	if c.conn.Send(status) == nil {
		linger(c.conn.Conn, lingerTimeout)
	}
}

// linger half-closes and drains a connection. Closing with unread bytes would reset it, and the
// other end could lose the last messages.
func linger(conn net.Conn, timeout time.Duration) {
	const maxDrain = 1 << 20 // bytes that an encoder may have in flight
	tcp, ok := listen.TCPConn(conn)
	if !ok || listen.CloseWrite(conn) != nil || tcp.SetReadDeadline(time.Now().Add(timeout)) != nil {
		return
	}
	_, _ = io.CopyN(io.Discard, tcp, maxDrain) // until the other end closes
}
