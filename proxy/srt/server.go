// Package srt proxies SRT. It answers a caller's handshake until it has the stream ID, repeats the
// handshake at the stream's origin, and then relays packets unchanged. A live flow can repeat the
// handshake at further origins (leg.go, follow.go), also with a passphrase (keys.go).
package srt

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/origin/kind"
	"srsx/proxy/ratelimit"
	"srsx/proxy/srt/wire"
	"srsx/proxy/transport/datagram"
)

// maxDatagram is the size of a jumbo frame. By default SRT stays below 1500 bytes.
const maxDatagram = 9000

// maxLookups bounds the callers that wait for upstream to name their stream.
const maxLookups = 1024

// Channels starts the channels on demand.
type Channels interface {
	IsOnDemand(stream lb.Stream) bool
	// Start waits until an origin has the stream, for a limited time.
	Start(ctx context.Context, stream lb.Stream)
}

// Fleet lists the origins.
type Fleet interface {
	Origins() []lb.OriginStatus
}

// Config of a [Server]. Zero values mean the defaults.
type Config struct {
	Opener   proxy.Opener // finds origins; required
	VHosts   identify.VHosts
	Keys     streamkey.Keys // default: none
	Defaults Defaults
	NodeID   string       // of this peer, in the hop mark
	Log      *slog.Logger // default: none
	Metrics  *Metrics     // default: unregistered
	Edge     *edge.Edge   // shares MPEG-TS among players; default: each connects to the origin
	Channels Channels     // default: none

	// HandshakeTimeout bounds a caller's wait. Default 2.5 s, because libsrt gives up after 3 s.
	HandshakeTimeout time.Duration
	// OriginTimeout is the wait for an origin's first reply before failing over. Default 1 s.
	OriginTimeout time.Duration
	// Origins, if set, lets the only origin have the whole HandshakeTimeout.
	Origins Fleet
	// Profiles, if set, tells which origins need a publisher to start at a key frame.
	Profiles interface {
		Of(o lb.Origin) kind.Profile
	}
	// IdleTimeout ends a flow with a silent side. Default 30 s. SRT sends keepalives every second,
	// and libsrt itself gives up after 5 s.
	IdleTimeout time.Duration
	// JoinTime is how long a flow is connected to a further origin before it relies on it. SRS refuses
	// only after the handshake. Default 1 s.
	JoinTime time.Duration
	// Overlap is the least time for which a publisher then feeds the origin that it leaves. Default 4 s.
	// The publisher's latency adds to both times, and the overlap also waits for a key frame.
	Overlap time.Duration

	// Limits on handshakes in progress. Default 10000, and 3000 per IPv4 address or IPv6 /64.
	HalfOpen, HalfOpenPerClient int
	// Exempt lifts HalfOpenPerClient for an address. Default: none.
	Exempt func(netip.Addr) bool
}

func (c Config) withDefaults() Config {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Metrics == nil {
		c.Metrics = NewMetrics(nil)
	}
	c.HandshakeTimeout = cmp.Or(c.HandshakeTimeout, 2500*time.Millisecond)
	c.OriginTimeout = cmp.Or(c.OriginTimeout, firstReplyTimeout)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, 30*time.Second)
	c.JoinTime = cmp.Or(c.JoinTime, time.Second)
	c.Overlap = cmp.Or(c.Overlap, 4*time.Second)
	c.HalfOpen = cmp.Or(c.HalfOpen, 10_000)
	c.HalfOpenPerClient = cmp.Or(c.HalfOpenPerClient, 3000)
	return c
}

// Server serves SRT on one port.
type Server struct {
	port     *datagram.Socket
	config   Config
	metrics  *Metrics
	refusals *ratelimit.RefusalLog
	cookies  cookies
	table    *table
	origins  *originSockets
	local    *localOrigin   // nil unless this is an edge
	running  sync.WaitGroup // goroutines and established flows

	lookups     sync.Map // the callers whose stream key upstream is asked about
	lookupSlots chan struct{}

	answer []byte // scratch buffer of the port's reader
}

// NewServer returns a server for port.
func NewServer(port *datagram.Socket, config Config) *Server {
	config = config.withDefaults()
	return &Server{
		port: port, config: config, metrics: config.Metrics,
		refusals:    ratelimit.NewRefusalLog(config.Log, "srt"),
		cookies:     newCookies(),
		table:       newTable(config),
		origins:     newOriginSockets(config.Metrics),
		lookupSlots: make(chan struct{}, maxLookups),
		answer:      make([]byte, 0, wire.HandshakeSize),
	}
}

// Serve runs until ctx ends or the port fails. It shuts down every flow, then closes the port.
func (s *Server) Serve(ctx context.Context) error {
	defer s.port.Close() //nolint:errcheck // nothing to recover
	ctx, cancel := context.WithCancel(ctx)
	defer s.running.Wait()
	defer cancel()
	if s.config.Edge != nil {
		var err error
		s.local, err = s.listenLocal()
		if err != nil {
			return err
		}
		s.running.Go(func() { s.local.serve(ctx) })
	}
	s.running.Go(func() { s.expire(ctx) })
	err := s.port.Start(func(p []byte, from datagram.Path, out *datagram.Sender) { s.packet(ctx, p, from, out) })
	if err != nil {
		return fmt.Errorf("port %s: %w", s.port.Addr(), err)
	}
	select {
	case <-ctx.Done():
		s.port.Stop()
	case <-s.port.Done():
		err = fmt.Errorf("port %s: %w", s.port.Addr(), net.ErrClosed)
	}
	for _, f := range s.table.flows() {
		f.end(proxy.ErrShutdown)
	}
	return err
}

// send is best effort: SRT recovers from loss.
func (s *Server) send(p []byte, to datagram.Path) { _ = s.port.Send(p, to) }

func (s *Server) packet(ctx context.Context, p []byte, from datagram.Path, out *datagram.Sender) {
	if len(p) < wire.HeaderSize || len(p) > maxDatagram {
		s.metrics.drop(dropSize)
		return
	}
	id := wire.Destination(p)
	if id == 0 {
		s.handshake(ctx, p, from)
		return
	}
	f, known := s.table.find(id, from.Remote)
	switch {
	case f != nil:
		f.fromClient(p, out)
	case s.port.Unknown(p, from):
	case known: // libsrt treats this as an attack
		s.metrics.drop(dropForeign)
	default:
		s.metrics.drop(dropUnknown)
	}
}
