package routing

import (
	"context"
	"errors"
	"fmt"

	"srsx/lb"
	"srsx/proxy"
)

// When a peer dies, the origin may keep its encoder's connection for half a minute, and serves the end of that show
// meanwhile. Such an orphan looks like a stream that reaches the origin without srsx.

var errOrphaned = fmt.Errorf("%w: the last show was interrupted, and its origin may still have it", lb.ErrUndecided)

// mayHaveOrphan reports whether an origin may serve a guarded show that is over.
func (g *gate) mayHaveOrphan(stream lb.Stream) bool {
	if !g.shows.HasShows() {
		return false
	}

	placement, _, _ := g.balancer().Lookup(stream)
	isSuspect := placement.Found() || (!placement.Publishing && g.shows.HasOpenFeed(stream))
	if !isSuspect || !g.shows.HadEncoderLately(stream) {
		return false
	}

	return g.showOf(stream).ID != "" && !g.channels.IsOnDemand(stream) // only a viewer starts that again
}

// closeFeed notes that a session leaves no orphan. One that ends with its peer may: WebRTC can go on at another peer.
func (r *route) closeFeed(cause error) {
	if r.Request.Publish && !errors.Is(cause, proxy.ErrShutdown) {
		r.connector.config.Shows.CloseFeed(context.Background(), r.Request.Stream, r.ID)
	}
}
