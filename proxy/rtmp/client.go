package rtmp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/identify"
	"srsx/proxy/listen"
	"srsx/proxy/rtmp/wire"
)

// client is one client's connection until it publishes or plays.
type client struct {
	config *Config
	conn   *wire.Conn
	addr   netip.AddrPort // the real one
	came   time.Time

	tcURL   string       // of connect
	app     string       // likewise
	connect wire.Command // as the client said it
	prelude []said       // what has to be said again at the origin, in order
	size    int          // bytes of the prelude
	highest float64      // transaction so far
	streams uint32       // message streams created

	joined bool   // the connection is an engine's
	left   func() // to be called once that has closed it
}

// said is a command and the message that it came in.
type said struct {
	command wire.Command
	message *wire.Message
}

// start is the command that begins the media.
type start struct {
	said
	publish bool
	relayed bool // an edge plays it, for others
	target  identify.Target
}

var (
	errNotConnected = errors.New("command before connect")
	errTalkative    = errors.New("too many commands before publish or play")
	errLengthy      = errors.New("commands before publish or play are too long")
)

// The bounds of what a client says before it publishes or plays.
const (
	maxCommands = 64
	maxPrelude  = 64 << 10 // bytes
)

// startStep sets the deadline for the handshake or for the next command.
func (c *client) startStep() error {
	timeout := min(c.config.StepTimeout, c.config.SetupTimeout-time.Since(c.came))
	return c.conn.SetDeadline(time.Now().Add(timeout))
}

func (c *client) handshake() error {
	if err := c.startStep(); err != nil {
		return err
	}
	c.addr = identify.AddrPortOf(c.conn.RemoteAddr())
	claimed, err := readClientAddress(c.conn)
	if err != nil {
		return err
	}
	if claimed.IsValid() && c.config.Trusted.Contains(c.addr.Addr()) {
		c.addr = netip.AddrPortFrom(claimed, 0)
	}
	c.conn.SetLimit(wire.MaxCommand)
	return wire.Accept(c.conn)
}

// command answers the client until it publishes or plays, and then serves that.
func (c *client) command(ctx context.Context) error {
	for range maxCommands {
		if err := c.startStep(); err != nil {
			return err
		}
		m, err := c.conn.ReadMessage()
		if err != nil {
			return fmt.Errorf("read command: %w", err)
		}
		command, err := wire.ParseCommand(m)
		if errors.Is(err, wire.ErrNotCommand) {
			continue // user control, or data too early
		}
		if err != nil {
			return err
		}
		if wire.IsDisguised(m) {
			return wire.ErrDisguised
		}
		if c.connected() && isStart(command.Name) {
			return c.begin(ctx, said{command, m}) // nothing is read from the client until the origin has it
		}
		if err := c.answer(said{command, m}); err != nil {
			return fmt.Errorf("answer %.40q: %w", command.Name, err)
		}
	}
	return errTalkative
}

// isStart tells the commands that begin the media.
func isStart(name string) bool { return name == "publish" || name == "play" }

// clone copies a message that has to outlive the next.
func clone(m *wire.Message) *wire.Message {
	kept := *m
	kept.Body = bytes.Clone(m.Body)
	return &kept
}

func (c *client) connected() bool { return c.connect.Name != "" }

// answer answers one command other than publish and play.
func (c *client) answer(s said) error {
	command := s.command
	if !c.connected() && command.Name != "connect" {
		return errNotConnected
	}
	c.highest = max(c.highest, command.Transaction, 1)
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
	default: // releaseStream, FCPublish, FCSubscribe, _checkbw and what else clients try
		result = wire.Undefined{}
	}
	if c.size += len(s.message.Body); c.size > maxPrelude {
		return errLengthy
	}
	if s.creates() { // the origin needs the one that will be used
		c.prelude = slices.DeleteFunc(c.prelude, said.creates)
	}
	c.prelude = append(c.prelude, said{s.command, clone(s.message)})
	if command.Transaction != 0 || s.creates() { // transaction 0 expects no reply
		c.conn.QueueCommand(command.Result(result))
	}
	return nil
}

func (s said) creates() bool { return s.command.Name == "createStream" }

// identify tells which stream a publish or play is about.
func (c *client) identify(command wire.Command) (identify.Target, error) {
	return c.config.VHosts.IdentifyRTMP(c.tcURL, c.app, command.Text(0))
}

// begin opens the route and serves the media until either side ends it.
func (c *client) begin(ctx context.Context, first said) error {
	s := start{said: first, publish: first.command.Name == "publish"}
	s.relayed = !s.publish && c.hops() != ""
	session, err := c.open(ctx, &s)
	if err != nil {
		c.refuse(refusalStatus(s, proxy.RefusalOf(err).Reason))
		return err
	}
	if c.isShared(s) {
		c.watch(session.Context(), session, s) //nolint:contextcheck // the session's context comes from ctx
		return nil
	}
	c.serve(session.Context(), session, s) //nolint:contextcheck // as above
	return nil                             // the session logs its end
}

// open finds out which stream it is and admits the client to it.
func (c *client) open(ctx context.Context, s *start) (proxy.Session, error) {
	if err := proxy.CheckHops(c.hops(), c.config.NodeID); err != nil {
		return nil, err
	}
	var err error
	if s.target, err = c.identify(s.command); err != nil {
		return nil, err
	}
	if !c.namesAppOnce() {
		return nil, proxy.ErrAmbiguous
	}
	c.restrictPrelude(*s)
	return c.config.Opener.Open(ctx, proxy.Request{
		Stream: s.target.Stream, Protocol: lb.RTMP, Kind: "rtmp", Publish: s.publish, Client: c.addr, Connected: c.came, Shared: c.isShared(*s),
		Host: s.target.Host, Query: s.target.Query, Page: c.connectObject().Text("pageUrl"), Aliases: s.target.Aliases,
	})
}

// hops returns the hop mark that the client sent.
func (c *client) hops() string { return c.connectObject().Text(proxy.HopProperty) }

// isShared reports whether this peer fetches the stream once for all who play it.
func (c *client) isShared(s start) bool { return !s.publish && c.config.Edge != nil }

// serve connects to the origin and relays. The session has ended when it returns, or
// goes on by itself.
func (c *client) serve(ctx context.Context, session proxy.Session, s start) {
	up, err := c.openUpstream(ctx, session, s)
	if err != nil {
		c.fail(session, s, cause(ctx, err))
		return
	}
	defer up.stop()
	x := newExchange(c, up, session, s)
	err = x.settle()
	if err == nil && x.refusal == "" && x.align() {
		c.config.Metrics.exchanges.WithLabelValues(asChunks).Inc()
		c.joined = true
		x.join(ctx)
		return
	}
	if err == nil {
		c.config.Metrics.exchanges.WithLabelValues(asMessages).Inc()
		defer context.AfterFunc(ctx, func() { c.conn.StopReading(time.Now()) })()
		err = x.carry()
	}
	x.part(cause(ctx, err))
	_ = up.conn.Close()
}

// cause prefers the reason for which a session was ended to the broken
// connections that follow from it.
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

// refuse tells the client why it gets no media.
func (c *client) refuse(status *wire.Message) {
	if c.conn.Send(status) == nil {
		c.linger()
	}
}

// linger ends the connection and lets the client read what was said last:
// closing with unread bytes would reset it and lose that.
func (c *client) linger() {
	const (
		patience = 2 * time.Second
		most     = 1 << 20 // bytes that an encoder may have sent meanwhile
	)
	tcp, ok := listen.TCPConn(c.conn.Conn)
	if !ok || tcp.CloseWrite() != nil || tcp.SetReadDeadline(time.Now().Add(patience)) != nil {
		return
	}
	_, _ = io.CopyN(io.Discard, tcp, most) // until the client closes
}
