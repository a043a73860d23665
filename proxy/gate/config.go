package gate

import (
	"cmp"
	"context"
	"net/netip"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/show"
	"srsx/proxy/ratelimit"
	"srsx/proxy/session/sessions"
	"srsx/proxy/session/viewerid"
)

// Config configures a [Gate]. Zero values mean the defaults.
type Config struct {
	Admission proxy.Admission // default: all clients are allowed
	Access    *access.Guard   // checks clients before Admission; default: no rules
	Upstream  Upstream        // checks them first at an edge with a token
	Shows     *show.Register  // default: shows have no identity
	Remote    *show.Remote    // in place of Shows, at an edge without a token; optional
	Group     *group.Group    // default: this peer is alone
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
	// LinksTo returns the ways to the edge with a token that a pull comes from; see [access.EdgeMark]. Optional.
	LinksTo func(ctx context.Context, mark string, addr netip.Addr) []group.Sender
	// PublishersAt returns an origin's ID of the connection that publishes each stream; see cutoff.go. Optional.
	PublishersAt func(ctx context.Context, origin lb.Origin) (map[lb.Stream]string, error)
	// ServesAlone means that the balancer may report [lb.ErrAlone].
	ServesAlone bool
	// PlaceTimeout is how long a client waits for its admission and an origin; default 5 s.
	PlaceTimeout time.Duration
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

// WithDefaults replaces the zero values.
func (c Config) WithDefaults() Config {
	if c.Hold == nil {
		c.Hold = noHold{}
	}
	if c.Channels == nil {
		c.Channels = noChannels{}
	}
	if c.Access == nil {
		c.Access = access.New(access.Config{}, access.Peers{})
	}
	if c.PlaceTimeout <= 0 {
		c.PlaceTimeout = 5 * time.Second
	}

	c.Group = cmp.Or(c.Group, group.New("", ""))

	return c
}
