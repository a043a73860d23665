package routing

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/lb"
	"srsx/proxy/session/recovery"
	"srsx/proxy/session/sessions"
)

// graces holds the leases of lost publishers, one for each stream. The stream then stays published,
// which tells the players at every peer that it has not ended.
type graces struct {
	lookups singleflight.Group // of publishers at other peers, by stream

	mu       sync.Mutex
	byStream map[lb.Stream]*grace // guarded by mu
}

type grace struct {
	lease       lb.Lease
	credentials sessions.Credentials // of the lost publisher
}

func (s *session) deservesGrace(err error) (deserves bool) {
	if s.Request.Publish {
		s.look(func(now *recovery.Snapshot) { deserves = now.DeservesGrace(err) })
	}

	return deserves
}

// StartGrace keeps the stream of a lost publisher published for the grace. Call it before the
// publisher's lease is released.
func (c *connector) StartGrace(lease lb.Lease) { c.startGrace(lease, sessions.AnyCredentials) }

func (c *connector) startGrace(lease lb.Lease, credentials sessions.Credentials) {
	balancer := c.Balancer()
	stream := lease.Placement.Stream
	if successor, handedOver := balancer.(interface{ StartGrace(lb.Lease) }); handedOver {
		successor.StartGrace(lease)
		return
	}
	p, _, placed := balancer.Lookup(stream)
	duration := c.config.graceOf(stream)
	if duration <= 0 || !placed || !recovery.Covers(&p, &lease) {
		return
	}
	lease.Placement = p
	balancer.Inherit(lease)
	started := &grace{lease, credentials}
	c.graces.mu.Lock()
	earlier := c.graces.byStream[stream]
	c.graces.byStream[stream] = started
	c.graces.mu.Unlock()
	if earlier != nil {
		c.Balancer().Release(earlier.lease)
	}
	time.AfterFunc(duration, func() {
		c.endGrace(stream, func(g *grace) bool { return g == started })
	})
}

// endGrace releases the lease that is held for a stream, if its grace is accepted.
func (c *connector) endGrace(stream lb.Stream, accept func(*grace) bool) {
	c.graces.mu.Lock()
	current := c.graces.byStream[stream]
	ends := current != nil && accept(current)
	if ends {
		delete(c.graces.byStream, stream)
	}
	c.graces.mu.Unlock()
	if ends {
		c.Balancer().Release(current.lease)
	}
}

// findPublisher carries out [recovery.FindPublisher].
func (r *Router) findPublisher(ctx context.Context, stream lb.Stream, before time.Time) error {
	if sessions.PublishersAmong(r.OfStream(stream)).StartedBefore(before) {
		return nil
	}

	if r.config.PublishedElsewhere == nil {
		return recovery.ErrNoPublisher
	}

	// The players of a stream share one question. It does not depend on the time, so its answer fits all.
	answer, _, _ := r.graces.lookups.Do(stream.String(), func() (any, error) {
		return r.config.PublishedElsewhere(context.WithoutCancel(ctx), stream), nil
	})
	elsewhere, _ := answer.(sessions.Publishers)

	switch {
	case elsewhere.StartedBefore(before):
		return nil
	case elsewhere.Incomplete:
		return recovery.ErrPending
	default:
		return recovery.ErrNoPublisher
	}
}

func (g *graces) streams() []lb.Stream {
	g.mu.Lock()
	defer g.mu.Unlock()

	return slices.Collect(maps.Keys(g.byStream))
}
