package routing

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate"
	"srsx/proxy/inet/fence"
	"srsx/proxy/origin/health"
	"srsx/proxy/session/outcome"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/uplink"
)

// GateConfig is the part of [Config] that the router shares with its gate.
type GateConfig = gate.Config

// Config configures a [Router]. Zero values mean the defaults.
type Config struct {
	GateConfig

	Log      *slog.Logger          // default: none
	Metrics  prometheus.Registerer // default: registered nowhere
	Tracer   trace.Tracer          // default: no traces
	Outcomes *outcome.Ledger       // hears how each attempt ends; default: a new one
	// DropOrphan closes what a dead peer has left at the origin of a new publisher. Optional.
	DropOrphan func(context.Context, lb.Lease)
	// IsUnfed reports whether an origin shows that it gets no media of a stream. It is false in doubt, as is nil.
	IsUnfed func(context.Context, lb.Origin, lb.Stream) bool

	// PublisherGrace is how long a stream stays published after its encoder was lost; default: not at all.
	PublisherGrace time.Duration
	// IsChannel reports whether a channel publishes a stream. It must be fast. Optional.
	IsChannel func(lb.Stream) bool
	// CheckInterval is the time between health checks of each origin in use. By default an origin is
	// checked only when a connection to it ends.
	CheckInterval time.Duration
	// CheckTimeout is how long an origin may take for a check; default 2 s. Tests raise it, so that no origin hangs by chance.
	CheckTimeout time.Duration
	// WaitsForUpstream makes pulls wait while no upstream answers; see recovery.CutOff.
	WaitsForUpstream bool
	// PullsViaPeers means that this edge may have no route to the origins. It checks only those that
	// it publishes to or has dialled.
	PullsViaPeers bool
	// Dial connects to an origin; default: TCP with keepalive.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// ConfirmAddress runs before a publisher dials an origin, and reports whether the origin's address may have
	// changed meanwhile. It must have a timeout. Optional.
	ConfirmAddress func(ctx context.Context, origin lb.Origin) bool
	// BeforeDial runs when a session of HTTP has its seat at an origin, and may use that for one connection. Optional.
	BeforeDial func(ctx context.Context, origin lb.Origin, r proxy.Request) error
	// ProbeSRT returns nil if an SRT endpoint answers. Optional.
	ProbeSRT func(ctx context.Context, endpoint string) error

	Uplink *uplink.Dialer // does TLS to origins; optional
}

func (c Config) withDefaults() Config {
	c.GateConfig = c.WithDefaults()
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	c.Outcomes = cmp.Or(c.Outcomes, outcome.NewLedger())
	if c.Metrics == nil {
		c.Metrics = prometheus.NewRegistry()
	}
	c.CheckTimeout = cmp.Or(c.CheckTimeout, health.DefaultTimeout)
	if c.Dial == nil {
		c.Dial = (&net.Dialer{KeepAliveConfig: listen.KeepAlive(), Control: fence.Check}).DialContext
	}
	return c
}

func (c *Config) isChannel(stream lb.Stream) bool { return c.IsChannel != nil && c.IsChannel(stream) }

// graceOf returns how long a stream stays published after its publisher was lost.
func (c *Config) graceOf(stream lb.Stream) time.Duration {
	if c.isChannel(stream) {
		return max(c.PublisherGrace, channelGrace)
	}
	return c.PublisherGrace
}
