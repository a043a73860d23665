package kind

import (
	"context"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/transport/uplink"
)

// WithSidePorts is a [Kind] that can tell which of an origin's ports lead past the peers.
type WithSidePorts interface {
	// SidePorts returns those that are on, or none if the origin does not tell.
	SidePorts(ctx context.Context, c Client) []SidePort
}

// WithOwnGuard is a [Kind] whose ports may answer a stranger, and still give it no stream.
type WithOwnGuard interface {
	// RefusesStrangers returns false unless the origin shows that each client needs a password or a listed address.
	RefusesStrangers(ctx context.Context, c Client) bool
}

// SidePort is a service of an origin that gives out media, and that no peer stands in front of.
type SidePort struct {
	Name      string
	Addresses []string
}

// WithWorkarounds is a [Kind] with faults that a peer has to act on.
type WithWorkarounds interface {
	// NewWorkarounds is called once for each peer.
	NewWorkarounds(profiles Profiles, dialer *uplink.Dialer) Workarounds
}

// Workarounds keep the faults of a product from its clients. The methods are safe for concurrent use.
// Embed [NoWorkarounds] for those that a product does not need.
type Workarounds interface {
	// BeforeDial may hold or refuse a client. It is called for every origin, because the kind may still be unknown.
	BeforeDial(ctx context.Context, o lb.Origin, r proxy.Request) error
	// BeforePublish returns when a channel can safely publish at an origin with [Dialect.LocksStreams].
	BeforePublish(ctx context.Context, c Client, stream lb.Stream)
	// AfterPublish notes that a channel has left such an origin. The result waits until a successor may start.
	AfterPublish(origin lb.OriginID) (awaitTurn func(context.Context))
	// DropOrphan closes the publisher of a stream from [Kind.Streams] at an origin with [Dialect.KeepsOrphans].
	// It fails unless it sees that no media comes.
	DropOrphan(ctx context.Context, c Client, s Stream) error
}

// NoWorkarounds does nothing.
type NoWorkarounds struct{}

// BeforeDial implements [Workarounds].
func (NoWorkarounds) BeforeDial(context.Context, lb.Origin, proxy.Request) error { return nil }

// BeforePublish implements [Workarounds].
func (NoWorkarounds) BeforePublish(context.Context, Client, lb.Stream) {}

// AfterPublish implements [Workarounds].
func (NoWorkarounds) AfterPublish(lb.OriginID) func(context.Context) { return func(context.Context) {} }

// DropOrphan implements [Workarounds]. It returns [ErrUnsupported].
func (NoWorkarounds) DropOrphan(context.Context, Client, Stream) error { return ErrUnsupported }
