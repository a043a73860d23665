package routing

import (
	"fmt"

	"srsx/lb"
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
	isSuspect := g.wasInterrupted(stream) || (placement.Found() && g.shows.HadEncoderLately(stream))

	return isSuspect && g.showOf(stream).ID != "" && !g.channels.IsOnDemand(stream) // only a viewer starts that again
}

// wasInterrupted reports whether a show has lost its encoder in the restart of this peer.
func (g *gate) wasInterrupted(stream lb.Stream) bool {
	if !g.shows.WasInterrupted(stream) {
		return false
	}

	placement, _, _ := g.balancer().Lookup(stream)

	return !placement.Publishing || placement.Found()
}
