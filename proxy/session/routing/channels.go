package routing

import (
	"context"
	"log/slog"

	"srsx/lb"
	"srsx/proxy"
)

// Channels is what the router must know of the cluster's channels. All but Start must be fast.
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

// logLevel is that of a session's end. A channel asks every second for an input that is switched off,
// and its status says why that fails.
func (s *session) logLevel() slog.Level {
	media, _ := s.Meter().Get()
	if isOfChannel(&s.Request) && media == nil {
		return slog.LevelDebug
	}
	return slog.LevelInfo
}

// admitChannel counts a session of a channel. The configuration has allowed it, so it needs no
// permission, and no limit on clients takes it off the air.
func (g *gate) admitChannel(req *proxy.Request) (verdict, error) {
	err := req.Slot.Enter(func() error {
		g.sessions.Inherit(req.Client.Addr())
		return nil
	})
	return verdict{grant: req.Permit.Grant()}, err
}

// startChannel starts a channel on demand for a viewer that has been admitted, and reports whether the
// stream is one. If the channel does not come on air in time, the viewer finds a stream without a publisher.
func (r *Router) startChannel(ctx context.Context, req *proxy.Request) bool {
	if req.Publish || !r.config.Channels.IsOnDemand(req.Stream) {
		return false
	}

	cancel := func() {}
	switch {
	case isOfChannel(req): // it asks again by itself, and may be the very channel, which checks its origin
		ctx, cancel = context.WithTimeout(ctx, 0)
	case req.MaxWait > 0:
		ctx, cancel = context.WithTimeout(ctx, req.MaxWait/2) // the rest is for the handshake with the origin
	}
	defer cancel()

	r.config.Channels.Start(ctx, req.Stream)
	return true
}
