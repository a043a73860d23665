// Package rtsp serves encoders and players of RTSP 1.0 (RFC 2326).
//
// The server answers a client itself, and has a dialogue of its own with each origin. Only the request that the gate
// admits names a stream, so no later one can reach another. The [proxy.Opener] decides on access, and package follow
// on origins.
//
// A goroutine runs the dialogue up to PLAY or RECORD (dialogue.go). The relay's event loops then carry the packets
// (relay.go). Inside the package, track n has its RTP on channel 2n and its RTCP on channel 2n+1.
package rtsp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/inet"
	"srsx/proxy/panics"
	"srsx/proxy/ratelimit"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/relay"
	"srsx/proxy/transport/rtspwire"
)

// Config of a [Server]. Zero values mean the defaults.
type Config struct {
	Opener proxy.Opener    // admits clients and finds origins; required
	VHosts identify.VHosts // configured virtual hosts
	Keys   streamkey.Keys  // default: none
	NodeID string          // of this peer, in the hop mark
	Log    *slog.Logger    // default: none
	Engine *relay.Engine   // moves the media; default: one without a tick
	Source Source          // serves players; default: each connects to the origin
	UDP    Ports           // default: none, so all clients use TCP

	Metrics prometheus.Registerer // default: none

	// SourceTimeout is the least time that a player waits for its origin, which may first start a source. Optional.
	SourceTimeout time.Duration

	// IsStarting reports whether a channel on demand has just been started, so that its players should wait. Optional.
	IsStarting func(lb.Stream) bool

	freshFor  time.Duration // default: the constant
	shortages prometheus.Counter
}

// Server serves RTSP on one listener.
type Server struct {
	config   Config
	refusals *ratelimit.RefusalLog
	isClosed atomic.Bool // the listener
}

// NewServer returns a server. It panics if its metrics are registered already.
func NewServer(config Config) *Server {
	config.Log = cmp.Or(config.Log, slog.New(slog.DiscardHandler))
	config.Engine = cmp.Or(config.Engine, relay.New(0))
	config.freshFor = cmp.Or(config.freshFor, freshFor)
	config.shortages = promauto.With(config.Metrics).NewCounter(prometheus.CounterOpts{
		Name: "srsx_rtsp_port_shortages_total", Help: "Requests for UDP that found no free port in -rtsp-udp.",
	})

	return &Server{config: config, refusals: ratelimit.NewRefusalLog(config.Log, "rtsp")}
}

// Serve accepts clients until ln is closed, then waits for them. Ending ctx disconnects them.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	var clients sync.WaitGroup
	defer clients.Wait()
	defer s.isClosed.Store(true)

	for {
		conn, err := ln.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			return err
		}

		clients.Go(func() { s.serve(ctx, conn) })
	}
}

// serve returns when the client has gone, and all that it held is released.
func (s *Server) serve(ctx context.Context, conn net.Conn) {
	defer panics.Recover(nil)
	defer listen.SlotOf(conn).Release()
	defer conn.Close()

	c := &connection{config: &s.config, conn: conn, in: rtspwire.Reader{IsStrict: true}, addr: inet.AddrPortOf(conn.RemoteAddr())}
	defer func() { _ = c.conn.Close() }()

	c.allow(setupTimeout)

	for goesOn := true; goesOn; {
		goesOn = s.serveUntilTeardown(ctx, &client{connection: c})
	}

	if errors.Is(c.refusal, lb.ErrNoOrigin) || errors.Is(c.refusal, proxy.ErrNotServed) {
		c.refusal = fmt.Errorf("%w (an origin needs rtsp: [PORT]; to play without that, set -role both)", c.refusal)
	}
	if c.refusal != nil {
		s.refusals.Log(c.addr, c.refusal)
	}
}

// serveUntilTeardown reports whether the connection may have another session. After a hot restart, that one belongs to
// the new process.
func (s *Server) serveUntilTeardown(ctx context.Context, c *client) (goesOn bool) {
	err := panics.Call(func() error { return c.run(ctx) })
	wasAdmitted := c.routes != nil
	c.release(err)

	if !errors.Is(err, errTeardown) {
		return false
	}

	if s.isClosed.Load() {
		sendLast(c.conn, c.farewell)
		return false
	}

	if wasAdmitted {
		c.allow(standbyTimeout)
	}

	_, err = c.conn.Write(c.farewell)

	return err == nil
}
