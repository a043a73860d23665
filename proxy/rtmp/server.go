// Package rtmp serves RTMP clients: it answers what comes before publish or
// play itself, finds the origin of the stream, says there what the client said
// here, and relays from then on.
package rtmp

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/identify"
	"srsx/proxy/relay"
	"srsx/proxy/rtmp/wire"
)

// Config of a [Server]. Zero values mean the defaults.
type Config struct {
	Opener  proxy.Opener      // finds origins; required
	VHosts  identify.VHosts   // the virtual hosts that are their own
	Trusted identify.Networks // whose F3 client address is believed
	NodeID  string            // of this peer, in the hop mark
	Log     *slog.Logger      // default: none
	Engine  *relay.Engine     // moves the media; default: one without a tick
	Metrics *Metrics          // default: registered nowhere
	Edge    *edge.Edge        // serves who plays; default: each player has a connection to the origin

	// Registered returns the origin that serves RTMP at an address to which
	// another redirects; ok is false for any other address. Default: none is.
	Registered func(addr string) (origin lb.Origin, ok bool)
	// TellClient says to which origins the client's address is sent, in an F3
	// header before the handshake. Default: to none.
	TellClient func(origin lb.Origin) bool
	// SendProxy says to which it is sent by the PROXY protocol, version 2. Default: to none.
	SendProxy func(origin lb.Origin) bool

	StepTimeout  time.Duration // for each step until publish or play; default 10 s
	SetupTimeout time.Duration // for all of them; default 30 s
	WriteTimeout time.Duration // for a reader that does not read; default 10 s
	IdleTimeout  time.Duration // for a publisher that sends nothing; default 60 s
}

// Server serves RTMP on one listener.
type Server struct {
	config   Config
	refusals *proxy.RefusalLog
}

// NewServer returns a server.
func NewServer(config Config) *Server {
	config.Log = cmp.Or(config.Log, slog.New(slog.DiscardHandler))
	config.Engine = cmp.Or(config.Engine, relay.New(0))
	config.Metrics = cmp.Or(config.Metrics, NewMetrics(nil))
	config.StepTimeout = cmp.Or(config.StepTimeout, 10*time.Second)
	config.SetupTimeout = cmp.Or(config.SetupTimeout, 30*time.Second)
	config.WriteTimeout = cmp.Or(config.WriteTimeout, 10*time.Second)
	config.IdleTimeout = cmp.Or(config.IdleTimeout, time.Minute)
	if config.Registered == nil {
		config.Registered = func(string) (lb.Origin, bool) { return lb.Origin{}, false }
	}
	return &Server{config: config, refusals: proxy.NewRefusalLog(config.Log, "rtmp")}
}

// Serve accepts clients until ln is closed, and returns when the last of them
// has gone. When ctx ends their connections are closed.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	var clients sync.WaitGroup
	defer clients.Wait()
	next := make(chan net.Conn)
	defer close(next)
	for {
		conn, err := ln.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				return nil
			}
			return err
		}
		clients.Add(1)
		select {
		case next <- conn:
		default:
			clients.Go(func() { s.work(ctx, conn, next, clients.Done) })
		}
	}
}

// work serves a client, and the next ones until none comes for a while: their sessions need
// a stack that has grown, and to grow one takes a tenth of the time that a client takes.
func (s *Server) work(ctx context.Context, conn net.Conn, next <-chan net.Conn, left func()) {
	for more := true; more; {
		s.serve(ctx, conn, left)
		select {
		case conn, more = <-next:
		case <-time.After(time.Second):
			more = false
		}
	}
}

// serve is one client from accept until publish or play has been dealt with. left is
// called when its connection has been closed, which may be much later.
func (s *Server) serve(ctx context.Context, conn net.Conn, left func()) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	c := &client{config: &s.config, conn: wire.NewConn(conn, s.config.WriteTimeout), came: time.Now(), left: left}
	err := c.handshake()
	if err == nil {
		err = c.command(ctx)
	}
	if c.joined {
		return
	}
	if err != nil && !errors.Is(err, io.EOF) && ctx.Err() == nil {
		s.refusals.Log(identify.AddrPortOf(conn.RemoteAddr()), err)
	}
	_ = conn.Close()
	left()
}
