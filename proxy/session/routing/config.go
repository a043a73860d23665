package routing

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/show"
	"srsx/proxy/inet/fence"
	"srsx/proxy/origin/health"
	"srsx/proxy/ratelimit"
	"srsx/proxy/session/outcome"
	"srsx/proxy/session/sessions"
	"srsx/proxy/session/viewerid"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/uplink"
)

// Config configures a [Router]. Zero values mean the defaults.
type Config struct {
	Log       *slog.Logger          // default: none
	Metrics   prometheus.Registerer // default: registered nowhere
	Tracer    trace.Tracer          // default: no traces
	Admission proxy.Admission       // default: all clients are allowed
	Access    *access.Guard         // checks clients before Admission; default: no rules
	Upstream  Upstream              // checks them first at an edge with a token
	Outcomes  *outcome.Ledger       // hears how each attempt ends; default: a new one
	Shows     *show.Register        // default: shows have no identity
	Remote    *show.Remote          // in place of Shows, at an edge without a token; optional
	Group     *group.Group          // default: this peer is alone
	Limits    ratelimit.Limits
	ViewerID  viewerid.Parameter // default: viewers have no id
	// Hold makes clients wait while this peer does not know which rules apply; default: it always does.
	Hold Hold
	// Channels reserves their names, and starts them for viewers; default: there are none.
	Channels Channels
	// PublishedElsewhere asks the other peers for their publishers of a stream. It must have a timeout.
	// nil: this peer is alone.
	PublishedElsewhere func(ctx context.Context, stream lb.Stream) sessions.Publishers
	// EvictElsewhere is sessions.Table.EvictSilent at the other peers. nil: this peer is alone.
	EvictElsewhere func(ctx context.Context, stream lb.Stream, credentials sessions.Credentials) time.Duration
	// DropOrphan closes what a dead peer has left at the origin of a new publisher. Optional.
	DropOrphan func(context.Context, lb.Lease)

	// LinksTo returns the ways to the edge with a token that a pull comes from; see [access.EdgeMark]. Optional.
	LinksTo func(ctx context.Context, mark string, addr netip.Addr) []group.Sender

	// PublisherGrace is how long a stream stays published after its encoder was lost; default: not at all.
	PublisherGrace time.Duration
	// IsChannel reports whether a channel publishes a stream. It must be fast. Optional.
	IsChannel func(lb.Stream) bool
	// CheckInterval is the time between health checks of each origin in use. By default an origin is
	// checked only when a connection to it ends.
	CheckInterval time.Duration
	// CheckTimeout is how long an origin may take for a check; default 2 s. Tests raise it, so that no origin hangs by chance.
	CheckTimeout time.Duration
	// PublishersAt is needed at a peer that can lose contact with others; see fence.go.
	PublishersAt ListPublishers
	// HasMediaAt, if set, plays a stream at an origin that has no API. It returns when ctx ends, and false proves nothing.
	HasMediaAt func(ctx context.Context, origin lb.Origin, stream lb.Stream) bool
	// IsLogSilent, if set, tells of a lost log sooner than the balancer does.
	IsLogSilent func() bool
	// ServesAlone means that the balancer may report [lb.ErrAlone]. Guarded shows still need the log.
	ServesAlone bool
	// WaitsForUpstream makes pulls wait while no upstream answers; see recovery.CutOff.
	WaitsForUpstream bool
	// PullsViaPeers means that this edge may have no route to the origins. It checks only those that
	// it publishes to or has dialled.
	PullsViaPeers bool
	// PlaceTimeout is how long a client waits for an origin; default 5 s.
	PlaceTimeout time.Duration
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

// Hold keeps clients from being checked against rules that may be incomplete.
type Hold interface {
	// Held returns why clients must wait, or nil. It must be fast.
	Held() error
	// Await returns nil when Held does, or the reason when ctx ends first.
	Await(ctx context.Context) error
}

type noHold struct{}

func (noHold) Held() error                 { return nil }
func (noHold) Await(context.Context) error { return nil }

func (c Config) withDefaults() Config {
	if c.Hold == nil {
		c.Hold = noHold{}
	}
	if c.Channels == nil {
		c.Channels = noChannels{}
	}
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	c.Group = cmp.Or(c.Group, group.New("", ""))
	c.Outcomes = cmp.Or(c.Outcomes, outcome.NewLedger())
	if c.Metrics == nil {
		c.Metrics = prometheus.NewRegistry()
	}
	if c.Access == nil {
		c.Access = access.New(access.Config{}, access.Peers{})
	}
	if c.PlaceTimeout <= 0 {
		c.PlaceTimeout = 5 * time.Second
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
