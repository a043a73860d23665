package gate

import (
	"context"

	"srsx/lb"
	"srsx/proxy"
)

// Channels is what the gate and the router must know of the cluster's channels. All but Start must be fast.
type Channels interface {
	HasChannels() bool
	// CheckPublisher returns an error if a client may publish under the name of a channel.
	CheckPublisher(r proxy.Request) error
	IsOnDemand(stream lb.Stream) bool
	// Start starts a channel on demand, even if ctx has ended. It waits until an origin has it, for a limited time.
	Start(ctx context.Context, stream lb.Stream)
}

type noChannels struct{}

func (noChannels) HasChannels() bool                  { return false }
func (noChannels) CheckPublisher(proxy.Request) error { return nil }
func (noChannels) IsOnDemand(lb.Stream) bool          { return false }
func (noChannels) Start(context.Context, lb.Stream)   {}

// isOfChannel reports whether a session is an input or the publisher of a channel.
func isOfChannel(req *proxy.Request) bool { return req.Kind == proxy.KindChannel }

// admitChannel counts a session of a channel. The configuration has allowed it, so it needs no
// permission, and no limit on clients takes it off the air.
func (g *Gate) admitChannel(req *proxy.Request) (verdict, error) {
	err := req.Slot.Enter(func() error {
		g.sessions.Inherit(req.Client.Addr())
		return nil
	})
	return verdict{grant: req.Permit.Grant()}, err
}
