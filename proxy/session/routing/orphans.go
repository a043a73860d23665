package routing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
)

// When a peer dies, the origin may keep its encoder's connection for half a minute, and serves the end of that show
// meanwhile. Such an orphan looks like a stream that reaches the origin without srsx.

var (
	errOrphaned = fmt.Errorf("%w: the last show was interrupted, and its origin may still have it", proxy.ErrUnknownShow)
	errJustOver = fmt.Errorf("%w: the last show has just ended, and the next is not on air yet", proxy.ErrUnknownShow)
)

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

// awaitOwnShow keeps a new viewer away from an origin that may still have a show which is over. A peer cannot see whether
// the origin has heard of an encoder's end: by SRT, that is one UDP packet. HLS checks each response instead, and the
// viewers of a pull have waited.
func (g *gate) awaitOwnShow(ctx context.Context, req *proxy.Request, timeout time.Duration) (hasWaited bool, err error) {
	if req.Publish || req.Kind == proxy.KindPull || req.Kind.IsPolled() {
		return false, nil
	}

	holdsForAny := func(test func(lb.Stream) bool) bool {
		return test(req.Stream) || slices.ContainsFunc(req.Aliases, test)
	}
	if !holdsForAny(g.mayHavePastShow) {
		return false, nil
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	for holdsForAny(g.mayHavePastShow) || holdsForAny(g.mayHaveOrphan) {
		if !jobs.Sleep(ctx, turnPoll) {
			return true, errJustOver
		}
	}

	return true, nil
}

func (g *gate) mayHavePastShow(stream lb.Stream) bool {
	return g.shows.HasShows() && g.shows.MayLinger(stream, g.isPublished(stream))
}

// openFeed is for a publisher whose media flows. It does nothing after closeFeed.
func (r *route) openFeed(ctx context.Context) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if !r.hasClosedFeed {
		r.connector.config.Shows.OpenFeed(ctx, r.Request.Stream, r.ID, r.Started)
	}
}

// closeFeed notes that a session has left its origin. One that ends with its peer may not: WebRTC can go on at another peer.
func (r *route) closeFeed(cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.hasClosedFeed = true
	if r.Request.Publish && !errors.Is(cause, proxy.ErrShutdown) {
		r.connector.config.Shows.CloseFeed(context.Background(), r.Request.Stream, r.ID, r.Request.Protocol.Has(lb.OverUDP))
	}
}
