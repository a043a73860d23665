package routing

import (
	"context"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// After a power cut of all peers, the log still says that their streams are published, until the leader misses the
// encoders. The next encoder would continue a show that has ended hours ago. So a fence that comes down is remembered
// as an outage, until some peer has been in contact for staleLogTime. A show that it has stopped stays closed, unless a
// peer has its encoder.

// reviewOutage takes the fence down. This peer is in contact.
func (r *Router) reviewOutage(ctx context.Context) {
	last := r.gate.lastFence()
	if last == nil {
		return
	}

	next := &showFence{contactSince: last.contactSince}
	if next.contactSince.IsZero() {
		next.contactSince = time.Now()
	}

	if r.config.Shows.HasShows() {
		asking, cancel := context.WithTimeout(ctx, fenceTimeout)
		defer cancel()

		r.askForShows(asking, next)
	}

	r.gate.noteSightings(next)
	if time.Since(next.contactSince) >= staleLogTime {
		next = nil
	}

	r.gate.outage.Store(next)
	r.gate.fence.Store(nil)
}

// lastFence returns the fence, or else the outage, or else nil.
func (g *gate) lastFence() *showFence {
	if f := g.fence.Load(); f != nil {
		return f
	}

	return g.outage.Load()
}

// timeInContact is 0 behind a fence.
func (g *gate) timeInContact() time.Duration {
	switch f := g.lastFence(); {
	case f == nil:
		return staleLogTime
	case f.contactSince.IsZero():
		return 0
	default:
		return time.Since(f.contactSince)
	}
}

// lastOnAir returns when this peer last knew that a published stream had its show. That is now, unless it is fenced.
func (g *gate) lastOnAir(stream lb.Stream) time.Time {
	f := g.lastFence()
	if f == nil || !g.stops(f, stream) {
		return time.Now()
	}

	return f.lastSaw(g.shows.Latest(stream).ID)
}

// awaitFirstContact lets an encoder wait a little at a peer that has just started. The others may know that its show goes on.
func (g *gate) awaitFirstContact(ctx context.Context, req *proxy.Request) {
	if f := g.fence.Load(); f != nil && f.since.IsZero() && req.Publish && g.isPublished(req.Stream) {
		_ = g.awaitPassage(ctx, req) // without a passage, it begins a new show
	}
}
