package routing

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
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

func (s *session) grace() time.Duration { return s.connector.config.graceOf(s.Request.Stream) }

// deservesGrace reports whether a session that ends with err is a publisher that did not mean to end
// its stream. An encoder may notice before this peer does that its origin has failed, and hang up.
func (s *session) deservesGrace(err error) bool {
	if !s.Request.Publish {
		return false
	}
	if errors.Is(err, proxy.ErrPublisherLost) || errors.Is(err, proxy.ErrShutdown) {
		return true
	}
	_, failedAt := s.connector.health.Status(new(s.Origin()))
	originFailed := errors.Is(err, proxy.ErrOriginLost) || failedAt.After(s.connected())
	return originFailed && s.Bytes() > 0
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
	if duration <= 0 || !placed || !covers(&p, &lease) {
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

// lostPublisher reports whether a player's stream is in its grace, or has just got its publisher
// back. SRS closes an HTTP player at an unpublish exactly as it does at a kick.
func (s *session) lostPublisher(ctx context.Context) bool {
	if s.streamMayReturn(ctx) {
		return true
	}
	if s.Request.Publish || s.Bytes() == 0 || s.grace() <= 0 {
		return false
	}
	before := time.Now().Add(-time.Second)
	if connected := s.connected(); connected.After(before) {
		before = connected
	}
	// The publisher's session may end a moment after its upstream, and its mirror later still.
	for _, delay := range []time.Duration{publisherPoll, 6 * publisherPoll} {
		jobs.Sleep(ctx, delay)
		p, _, _ := s.connector.Balancer().Lookup(s.Request.Stream)
		if !p.Publishing || p.Found() || ctx.Err() != nil {
			return false
		}
		has, _ := s.router.hasPublisher(ctx, s.Request.Stream, before)
		if !has {
			s.awaitChannel(ctx)
			return true // also if a peer is silent, which may have been the publisher's
		}
	}
	return false
}

// awaitChannel gives a channel that changes peers a moment to publish again. SRS starts an HTTP player
// at once if the stream has media, and otherwise looks again only after 350 ms.
func (s *session) awaitChannel(ctx context.Context) {
	if !s.connector.config.isChannel(s.Request.Stream) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 10*publisherPoll)
	defer cancel()
	for isBack := false; !isBack && ctx.Err() == nil; {
		jobs.Sleep(ctx, publisherPoll)
		isBack, _ = s.router.hasPublisher(ctx, s.Request.Stream, time.Now().Add(-publisherPoll))
	}
}

// hasPublisher reports whether any peer has a publisher that started before a time. If it finds none,
// known is false unless all peers have answered.
func (r *Router) hasPublisher(ctx context.Context, stream lb.Stream, before time.Time) (has, known bool) {
	if sessions.PublishersAmong(r.OfStream(stream)).StartedBefore(before) {
		return true, true
	}
	if r.config.PublishedElsewhere == nil {
		return false, true
	}
	// The players of a stream share one question. It does not depend on the time, so its answer fits all.
	answer, _, _ := r.graces.lookups.Do(stream.String(), func() (any, error) {
		return r.config.PublishedElsewhere(context.WithoutCancel(ctx), stream), nil
	})
	elsewhere, _ := answer.(sessions.Publishers)
	has = elsewhere.StartedBefore(before)
	return has, has || !elsewhere.Incomplete
}

func (s *session) AwaitPublisher(ended func()) (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	go func() {
		defer cancel()
		began := time.Now()
		for ctx.Err() == nil {
			jobs.Sleep(ctx, publisherPoll)
			expected := s.expectsMedia(ctx, time.Since(began))
			if !expected && ctx.Err() == nil {
				ended()
				return
			}
		}
	}()
	return cancel
}

// expectsMedia reports whether a player that has waited for some time should go on waiting.
func (s *session) expectsMedia(ctx context.Context, waited time.Duration) bool {
	grace := s.grace()
	timeout := s.connector.config.PlaceTimeout
	p, _, placed := s.connector.Balancer().Lookup(s.Request.Stream)
	lease, _ := s.Lease()
	seen := s.observePublication()
	switch {
	case waited > s.connector.config.maxMediaWait(grace):
		return false
	case seen.isPublished(), seen.mayReturn(waited, grace, &s.connector.config):
		return true
	case placed && !covers(&p, &lease) && time.Since(seen.unpublishedAt) < timeout: // the publisher has only just left
		return true
	case !placed || !covers(&p, &lease): // the publisher may be on its way to the next origin
		return waited < grace+timeout
	}
	s.mu.Lock()
	failingOver := s.outage != nil && !s.outage.unpublished && time.Since(s.outage.deadline) < grace
	s.mu.Unlock()
	if failingOver {
		return true
	}
	// If the encoder has returned at another peer, the end of the grace clears the mark for a moment.
	// A publisher that starts while the peers are asked counts too.
	has, known := s.router.hasPublisher(ctx, s.Request.Stream, time.Now().Add(timeout))
	if !known {
		return waited < grace+timeout
	}
	return has
}
