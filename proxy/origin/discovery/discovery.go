// Package discovery finds the streams that reach an origin without srsx: published straight to it,
// pulled by its ingest, or made by its transcoder. The leader polls each origin's API, and any peer
// takes SRS's hooks. Both record a stream with [lb.Balancer.Adopt], so that players are routed to it.
//
// It also has each peer's one view of who publishes at an origin; see [Finder.Recent].
package discovery

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/origin/kind"
	"srsx/proxy/panics"
	"srsx/proxy/transport/uplink"
)

const spareStarts = 16 // polls in one tick beyond an even share

// Config configures a [Finder]. All fields but Transport and Uplink are required.
type Config struct {
	Balancer lb.Balancer
	// StreamOf returns the key that players of an origin's stream get. ok is false if they cannot name it.
	StreamOf func(vhost, path string) (s lb.Stream, ok bool)
	// Credentials returns the [kind.Credentials] of an origin.
	Credentials func(lb.Origin) string
	// Profile returns the kind of an origin.
	Profile func(lb.Origin) kind.Profile
	// Relayed returns those of the streams that have a publisher at some peer, and the other names
	// that an origin may give to them.
	Relayed   func(ctx context.Context, streams []lb.Stream) []lb.Stream
	Transport http.RoundTripper

	Uplink *uplink.Dialer // does TLS to origins; optional
}

// Finder keeps the placements of found streams up to date. It is safe for concurrent use.
type Finder struct {
	config   Config
	views    views
	decoding chan struct{} // semaphore
	hooked   chan struct{} // signals that pending has entries

	sourcesMu sync.RWMutex // the balancer takes it under its own locks, so call nothing while it is held
	sources   map[lb.OriginID]sources

	mu      sync.Mutex // guards the fields below
	watches map[lb.OriginID]*watch
	pending map[hook]bool // true: published
}

// watch is the leader's knowledge of one run of an origin.
type watch struct {
	upSince time.Time
	kind    kind.Kind
	due     time.Time
	busy    bool
	status  Status

	// Only the running poll uses these.
	listings    int
	listedSince time.Time
	own         map[publisher]sighting
}

// Status is the result of an origin's last poll.
type Status struct {
	Err error
	// Shadowed streams are published on this origin, but players get another origin's stream of that name.
	Shadowed []lb.Stream
}

// New returns a finder, which needs [Finder.Run].
func New(config Config) *Finder {
	if config.Transport == nil {
		config.Transport = uplink.NewTransport(config.Uplink.DialForCheck,
			&http.Transport{IdleConnTimeout: 2 * interval, MaxResponseHeaderBytes: 16 << 10, DisableCompression: true})
	}
	return &Finder{
		config: config, decoding: make(chan struct{}, maxDecoding), hooked: make(chan struct{}, 1), pending: make(map[hook]bool),
		sources: make(map[lb.OriginID]sources),
	}
}

// Run applies hooks, and polls the origins while this peer leads, until ctx ends.
func (f *Finder) Run(ctx context.Context) {
	defer (&http.Client{Transport: f.config.Transport}).CloseIdleConnections()

	var polls sync.WaitGroup
	defer polls.Wait()

	jobs.Run(ctx,
		jobs.Job{Name: "discovery.hooks", Wake: f.hooked, Do: jobs.Func(f.applyHooks)},
		jobs.Job{Name: "discovery.poll", Every: tick, Do: jobs.Func(func(ctx context.Context) { f.startPolls(ctx, &polls) })},
	)
}

// startPolls gives each origin that is due a goroutine, so that a hung one delays no other.
func (f *Finder) startPolls(ctx context.Context, tasks *sync.WaitGroup) {
	var origins []lb.OriginStatus
	if f.config.Balancer.Leads() {
		origins = f.config.Balancer.Origins()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.forgetSources()
	before := f.watches
	now := time.Now()
	f.watches = make(map[lb.OriginID]*watch, len(origins))
	quota := len(origins)/int(interval/tick) + spareStarts // spreads a large fleet over the interval
	for _, o := range origins {
		w := before[o.ID]
		k := f.config.Profile(o.Origin).Kind
		if w == nil || !w.upSince.Equal(o.UpSince) {
			w = &watch{upSince: o.UpSince, kind: k}
		}
		if w.kind != k && !w.busy { // the last poll asked in the wrong way
			w.kind = k
			w.due = time.Time{}
		}
		f.watches[o.ID] = w
		if w.busy || now.Before(w.due) || quota == 0 {
			continue
		}
		quota--
		w.busy = true
		w.due = now.Add(interval - tick/2)
		tasks.Go(func() {
			defer panics.Recover(func(reason error) { f.finish(w, Status{Err: reason}) })
			f.finish(w, f.poll(ctx, o.Origin, w))
		})
	}
}

func (f *Finder) finish(w *watch, status Status) {
	f.mu.Lock()
	defer f.mu.Unlock()
	w.busy = false
	w.status = status
	if HasNoList(status.Err) {
		w.due = time.Now().Add(noListInterval)
	}
}

// Statuses returns the origins' last results. It is empty unless this peer leads.
func (f *Finder) Statuses() map[lb.OriginID]Status {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := make(map[lb.OriginID]Status, len(f.watches))
	for id, w := range f.watches {
		all[id] = w.status
	}
	return all
}

// record writes the streams that have started and ended on an origin.
func (f *Finder) record(ctx context.Context, id lb.OriginID, started, ended []lb.Stream) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if len(ended) > 0 {
		if err := f.config.Balancer.Disown(ctx, id, ended...); err != nil {
			return err
		}
		f.pollShadowed(setOf(ended))
	}
	if len(started) == 0 {
		return nil
	}
	return f.config.Balancer.Adopt(ctx, id, started...)
}

// pollShadowed hastens the polls of origins that also have a stream that has ended. A transcoder's
// output follows its moved input in this way.
func (f *Finder) pollShadowed(ended map[lb.Stream]bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.watches {
		if slices.ContainsFunc(w.status.Shadowed, func(s lb.Stream) bool { return ended[s] }) {
			w.due = time.Time{}
		}
	}
}

func setOf[T comparable](list []T) map[T]bool {
	set := make(map[T]bool, len(list))
	for _, item := range list {
		set[item] = true
	}
	return set
}
