// Package rtmp proxies RTMP. The origin is unknown until publish or play names the stream, so the
// server answers earlier commands itself, replays them at the origin, and then relays.
package rtmp

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/inet"
	"srsx/proxy/panics"
	"srsx/proxy/ratelimit"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/relay"
	"srsx/proxy/transport/rtmpwire"
	"srsx/proxy/transport/uplink"
)

// Config of a [Server]. Zero values mean the defaults.
type Config struct {
	Opener  proxy.Opener    // finds origins; required
	VHosts  identify.VHosts // configured virtual hosts
	Keys    streamkey.Keys  // default: none
	Trusted inet.Networks   // may send a client address in an F3 header
	NodeID  string          // of this peer, in the hop mark
	Log     *slog.Logger    // default: none
	Engine  *relay.Engine   // moves the media; default: one without a tick
	Metrics *Metrics        // default: registered nowhere
	Edge    *edge.Edge      // serves players; default: each connects to the origin

	// Registered finds the origin at a redirect's address. Default: no redirect is followed.
	Registered func(addr string) (origin lb.Origin, ok bool)
	// SendClientAddress selects the origins that get the client's address in an F3 header. Optional.
	SendClientAddress func(origin lb.Origin) bool
	// SendProxy selects the origins that get a PROXY protocol v2 header. Optional.
	SendProxy func(origin lb.Origin) bool
	// TcURLPort returns the port that an origin gets in a publisher's tcUrl. Default: 0, the client's own.
	TcURLPort func(origin lb.Origin) uint16

	StepTimeout   time.Duration // for each step until publish or play; default 10 s
	SourceTimeout time.Duration // the least time that a player waits for its origin, which may first start a source
	SetupTimeout  time.Duration // for all of them; default 30 s
	WriteTimeout  time.Duration // for a write without progress; default 30 s
	IdleTimeout   time.Duration // for a publisher that sends nothing; default 60 s

	Uplink *uplink.Dialer // does TLS to origins; optional
}

// Server serves RTMP on one listener.
type Server struct {
	config    Config
	refusals  *ratelimit.RefusalLog
	proxyHint *rate.Limiter // for errUntrustedProxy
	idle      sync.Map      // the net.Conn of each *client that has sent no command yet
}

// NewServer returns a server.
func NewServer(config Config) *Server {
	config.Log = cmp.Or(config.Log, slog.New(slog.DiscardHandler))
	config.Engine = cmp.Or(config.Engine, relay.New(0))
	config.Metrics = cmp.Or(config.Metrics, NewMetrics(nil))
	config.StepTimeout = cmp.Or(config.StepTimeout, defaultStepTimeout)
	config.SetupTimeout = cmp.Or(config.SetupTimeout, 30*time.Second)
	config.WriteTimeout = cmp.Or(config.WriteTimeout, listen.WriteTimeout)
	config.IdleTimeout = cmp.Or(config.IdleTimeout, time.Minute)
	if config.TcURLPort == nil {
		config.TcURLPort = func(lb.Origin) uint16 { return 0 }
	}
	if config.Registered == nil {
		config.Registered = func(string) (lb.Origin, bool) { return lb.Origin{}, false }
	}
	return &Server{config: config, refusals: ratelimit.NewRefusalLog(config.Log, "rtmp"), proxyHint: rate.NewLimiter(rate.Every(time.Hour), 1)}
}

// Serve accepts clients until ln is closed, then waits for them. Ending ctx disconnects them.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	var clients sync.WaitGroup
	defer clients.Wait()
	for {
		conn, err := ln.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				return nil
			}
			return err
		}
		clients.Add(1)
		go s.serve(ctx, conn, sync.OnceFunc(clients.Done))
	}
}

// CloseIdle closes the connections that have sent no command. Edges keep one as a health check, and so learn of a
// shutdown as quickly as of a crash.
func (s *Server) CloseIdle() {
	for _, value := range s.idle.Range {
		conn, _ := value.(net.Conn)
		_ = conn.Close()
	}
}

// serve runs the command phase. onClose may be called long after it returns, and twice after a panic.
func (s *Server) serve(ctx context.Context, conn net.Conn, onClose func()) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	defer panics.Recover(func(error) {
		_ = conn.Close()
		onClose()
	})
	c := &client{config: &s.config, conn: rtmpwire.NewConn(conn, s.config.WriteTimeout), acceptedAt: time.Now(), onClose: onClose}
	c.idle = &s.idle
	s.idle.Store(c, conn)
	defer s.idle.Delete(c)

	err := c.handshake()
	if err == nil {
		err = c.serveCommands(ctx)
	}
	if c.handedOff {
		return
	}
	if err != nil && ctx.Err() == nil && s.isWorthLogging(c, err) {
		s.refusals.Log(inet.AddrPortOf(conn.RemoteAddr()), err)
	}
	_ = conn.Close()
	onClose()
}

// originWriteTimeout is shorter than a client's, because another origin may take over.
func (c *Config) originWriteTimeout() time.Duration { return min(c.WriteTimeout, 10*time.Second) }
