package control

import (
	"context"
	"maps"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/channel/channelview"
)

// viewers tells the peers of channels on demand about the viewers at this peer. Demand goes straight to the
// channel's peer, so viewers cause no write to the log.
type viewers struct {
	config  *Config
	catalog *catalog
	starts  singleflight.Group // by stream

	mu   sync.Mutex
	seen map[lb.Stream]sighting // guarded by mu
}

// sighting is a time in which this peer has known a channel on demand to be on air.
type sighting struct {
	first, last time.Time
	visit       visit
}

func newViewers(config *Config, c *catalog) *viewers {
	return &viewers{config: config, catalog: c, seen: make(map[lb.Stream]sighting)}
}

// IsOnDemand reports whether a stream is a channel that runs only while it has viewers.
func (c *Controller) IsOnDemand(name lb.Stream) bool { return c.catalog.now().isOnDemand(name) }

// Start starts a channel on demand for a viewer, even if ctx has ended. It returns when an origin has the stream,
// when ctx ends, or when further waiting is of no use.
func (c *Controller) Start(ctx context.Context, name lb.Stream) {
	const retryAfter = 100 * time.Millisecond

	ctx, cancel := context.WithTimeout(ctx, slowStartWait)
	defer cancel()

	v := c.viewers
	began := time.Now()
	for c.IsOnDemand(name) && time.Since(v.sightingOf(name).last) > trustTime {
		asked := v.starts.DoChan(name.String(), func() (any, error) { return v.start(context.WithoutCancel(ctx), name), nil })
		select {
		case <-ctx.Done():
			return
		case result := <-asked:
			a, _ := result.Val.(startAnswer)
			hasFailed := !a.IsComing && time.Since(began) >= startWait
			if a.Published || hasFailed || !jobs.Sleep(ctx, retryAfter) {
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

// start asks the channel's peer. If that is out of reach, any publisher of the stream will do.
func (v *viewers) start(ctx context.Context, name lb.Stream) startAnswer {
	peer := v.catalog.peerOf(v.catalog.now(), name)
	a, err := ask(ctx, v.config.Group, callStart, peer, name, askTimeout*5/4)

	v.noteVisit(name, a.Visit)
	if a.Published {
		v.noteOnAir(name)
	}
	if err != nil {
		a.Published = v.config.IsPublished(name)
	}

	return a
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

// job reports the channels that have viewers. A channel's new peer hears of them at once.
func (v *viewers) job() jobs.Job {
	return jobs.Job{Name: "channels.demand", AtStart: true, Next: v.catalog.every(watchedInterval), Wake: v.catalog.watch(), Do: jobs.Func(v.report)}
}

// report does not wait for the peers, so that a silent one delays no other.
func (v *viewers) report(ctx context.Context) {
	s := v.catalog.now()
	for peer, names := range v.watchedByPeer(s) {
		go ask(ctx, v.config.Group, callWatched, peer, names, watchedInterval) //nolint:errcheck // the next run repeats it
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	maps.DeleteFunc(v.seen, func(name lb.Stream, _ sighting) bool { return !s.has(name) })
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
			jobs.Signal(r.wake)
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

type startAnswer struct {
	Published bool              `json:"published,omitempty"` // false: the viewer's peer asks again
	IsComing  bool              `json:"coming,omitempty"`    // see channel.Status
	Visit     channelview.Visit `json:"visit,omitzero"`
}

func (r *runs) startForViewer(ctx context.Context, name lb.Stream) (startAnswer, error) {
	r.beginVisit(name)
	a := startAnswer{Published: r.awaitPublished(ctx, name)}
	r.addVisit(name, &a)

	if runner := r.find(name); runner != nil {
		a.IsComing = runner.Status().IsComing
	}

	return a, nil
}

// awaitPublished starts a channel on demand, and reports whether an origin has it within askTimeout.
func (r *runs) awaitPublished(ctx context.Context, name lb.Stream) bool {
	const poll = 5 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	r.want(name)
	defer r.want(name) // the viewer's peer relies on the whole linger
	for {
		if runner := r.find(name); runner != nil {
			return runner.Published(ctx) == nil
		}
		if !jobs.Sleep(ctx, poll) {
			return false
		}
	}
}
