package control

import (
	"context"
	"maps"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/lb"
)

// Demand goes straight to the channel's peer, so viewers cause no write to the log.
const (
	watchedInterval = time.Second
	// linger is how long a channel on demand runs after the last word of a viewer.
	linger = 5 * time.Second
	// trustTime is how long a peer admits viewers without asking whether the channel runs.
	trustTime = 2 * time.Second
	// startTimeout bounds the answer to a waiting viewer, whose peer then asks again.
	startTimeout = 2 * time.Second
	// warmUp is the most time that an origin needs for its first HLS playlist.
	warmUp = 30 * time.Second
)

// viewers tells the peers of channels on demand about the viewers at this peer.
type viewers struct {
	config  *Config
	catalog *catalog
	peers   *caller
	starts  singleflight.Group // by stream

	mu   sync.Mutex
	seen map[lb.Stream]sighting // guarded by mu
}

// sighting is a time in which this peer has known a channel on demand to be on air.
type sighting struct {
	first, last time.Time
	visit       visit
}

func newViewers(config *Config, c *catalog, peers *caller) *viewers {
	return &viewers{config: config, catalog: c, peers: peers, seen: make(map[lb.Stream]sighting)}
}

// IsOnDemand reports whether a stream is a channel that runs only while it has viewers.
func (c *Controller) IsOnDemand(name lb.Stream) bool { return c.catalog.now().isOnDemand(name) }

// Start starts a channel on demand for a viewer. It returns when an origin has the stream, or ctx ends.
func (c *Controller) Start(ctx context.Context, name lb.Stream) {
	const retryAfter = 100 * time.Millisecond
	v := c.viewers
	for c.IsOnDemand(name) && time.Since(v.sightingOf(name).last) > trustTime {
		asked := v.starts.DoChan(name.String(), func() (any, error) { return v.start(context.WithoutCancel(ctx), name), nil })
		select {
		case <-ctx.Done():
			return
		case result := <-asked:
			if result.Val == true || !sleep(ctx, retryAfter) {
				return
			}
		}
	}
}

// IsStarting reports whether a channel on demand may have started so lately that its origin has no
// playlist yet.
func (c *Controller) IsStarting(name lb.Stream) bool {
	return c.IsOnDemand(name) && time.Since(c.viewers.sightingOf(name).first) < warmUp
}

// start reports whether a viewer can go on to the origin.
func (v *viewers) start(ctx context.Context, name lb.Stream) bool {
	peer := v.catalog.peerOf(v.catalog.now(), name)
	a := v.peers.ask(ctx, peer, question{Start: &name}, startTimeout+time.Second/2)
	v.noteVisit(name, a.Visit)
	if a.Published {
		v.noteOnAir(name)
	}
	runsOutOfReach := !a.Understood && v.config.IsPublished(name)
	return a.Published || runsOutOfReach
}

func (v *viewers) sightingOf(name lb.Stream) sighting {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.seen[name]
}

func (v *viewers) noteOnAir(name lb.Stream) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.seen[name]
	if time.Since(s.last) > linger {
		s.first = time.Now()
	}
	s.last = time.Now()
	v.seen[name] = s
}

// run reports the channels that have viewers, until ctx ends. A channel's new peer hears of them at once.
func (v *viewers) run(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for {
		s := v.catalog.now()
		for peer, names := range v.watchedByPeer(s) {
			calls.Go(func() { v.peers.ask(ctx, peer, question{Watched: names}, watchedInterval) })
		}
		v.mu.Lock()
		maps.DeleteFunc(v.seen, func(name lb.Stream, _ sighting) bool { return !s.has(name) })
		v.mu.Unlock()
		if !s.await(ctx, watchedInterval, nil) {
			return
		}
	}
}

func (v *viewers) watchedByPeer(s *snapshot) map[string][]lb.Stream {
	byPeer := make(map[string][]lb.Stream)
	for _, name := range s.byStem {
		if s.isOnDemand(name) && v.config.HasViewers(name) {
			peer := v.catalog.peerOf(s, name)
			byPeer[peer] = append(byPeer[peer], name)
		}
	}
	return byPeer
}

// want notes that channels have viewers.
func (r *runs) want(names ...lb.Stream) {
	s := r.catalog.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range names {
		if !s.has(name) {
			continue
		}
		if r.wanted[name].IsZero() {
			signal(r.wake)
		}
		r.wanted[name] = time.Now()
	}
}

// expireDemand forgets the viewers that have left. A peer that is cut off cannot know that, so its
// channels go on. The caller holds r.mu.
func (r *runs) expireDemand() {
	isCutOff := !r.reports.isInContact()
	for name, last := range r.wanted {
		switch {
		case isCutOff:
			r.wanted[name] = time.Now()
		case time.Since(last) > linger:
			delete(r.wanted, name)
			delete(r.visits, name)
		}
	}
}

// awaitPublished starts a channel on demand, and reports whether an origin has it within startTimeout.
func (r *runs) awaitPublished(ctx context.Context, name lb.Stream) bool {
	const poll = 5 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	r.want(name)
	defer r.want(name) // the viewer's peer relies on the whole linger
	for {
		if runner := r.find(name); runner != nil {
			return runner.Published(ctx) == nil
		}
		if !sleep(ctx, poll) {
			return false
		}
	}
}
