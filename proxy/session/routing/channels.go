package routing

import (
	"context"
	"log/slog"

	"srsx/proxy"
)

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
