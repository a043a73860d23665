package routing

import (
	"context"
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
	byStream map[lb.Stream]*Grace // guarded by mu
}

// Grace is the wait for a lost publisher, as the hot restart protocol encodes it. Do not rename its fields.
type Grace struct {
	Lease       lb.Lease
	Credentials sessions.Credentials `json:",omitempty"` // of the lost publisher
	Until       time.Time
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
	c.holdGrace(&Grace{Lease: lease, Credentials: credentials, Until: time.Now().Add(duration)})
}

// holdGrace replaces the stream's earlier grace.
func (c *connector) holdGrace(started *Grace) {
	stream := started.Lease.Placement.Stream
	c.Balancer().Inherit(started.Lease)

	c.graces.mu.Lock()
	earlier := c.graces.byStream[stream]
	c.graces.byStream[stream] = started
	c.graces.mu.Unlock()

	if earlier != nil {
		c.Balancer().Release(earlier.Lease)
	}

	time.AfterFunc(time.Until(started.Until), func() {
		c.endGrace(stream, func(g *Grace) bool { return g == started })
	})
}

// Graces returns those that are running, for the process that takes over from this one.
func (r *Router) Graces() (running []Grace) {
	r.graces.mu.Lock()
	defer r.graces.mu.Unlock()

	for _, g := range r.graces.byStream {
		running = append(running, *g)
	}

	return running
}

// InheritGraces holds the streams of [Router.Graces] for the rest of their time. Like a mirror, it needs no
// placement, because a member may not have read the log yet.
func (r *Router) InheritGraces(running []Grace) {
	for _, g := range running {
		if time.Now().Before(g.Until) {
			r.holdGrace(&g)
		}
	}
}

// endGrace releases the lease that is held for a stream, if its grace is accepted.
func (c *connector) endGrace(stream lb.Stream, accept func(*Grace) bool) {
	c.graces.mu.Lock()
	current := c.graces.byStream[stream]
	ends := current != nil && accept(current)
	if ends {
		delete(c.graces.byStream, stream)
	}
	c.graces.mu.Unlock()
	if ends {
		c.Balancer().Release(current.Lease)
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
