// Package detect finds the kind and the version of each origin. Every peer asks for itself, so neither
// is part of the replicated state.
package detect

import (
	"context"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/peer"
	"srsx/proxy/panics"
	"srsx/proxy/transport/uplink"
)

const (
	tick       = time.Second
	askTimeout = 2 * time.Second
	maxStarts  = 100 // questions that begin in one tick
	maxBackoff = 30 * time.Second

	// How long an answer counts. A new run of an origin is asked at once, but a static origin does
	// not announce its runs, and a peer's answer changes with its own origins.
	registeredTTL = 30 * time.Minute
	staticTTL     = time.Minute
	peerTTL       = 10 * time.Second
)

// Config configures a [Detector]. All fields but Transport and Uplink are required.
type Config struct {
	Origins     func() []lb.OriginStatus
	Configured  func(lb.Origin) kind.Kind // nil for an origin without "kind:"
	Credentials func(lb.Origin) kind.Credentials
	Transport   http.RoundTripper

	Uplink *uplink.Dialer // does TLS to origins; optional
}

// Detector keeps the profile of each origin. It is safe for concurrent use.
type Detector struct {
	config      Config
	workarounds map[kind.Kind]kind.Workarounds
	fleet       atomic.Pointer[kind.Fleet]

	mu      sync.Mutex
	entries map[lb.OriginID]*entry // guarded by mu
}

// run tells the runs of an origin apart, as far as the state can.
type run struct {
	incarnation lb.Incarnation
	upSince     int64
	ip          string
	configured  kind.Kind
}

// entry is guarded by Detector.mu.
type entry struct {
	run      run
	profile  kind.Profile
	answered bool          // in this run
	asking   chan struct{} // closed when the question in flight ends; nil: there is none
	askedAt  time.Time
	due      time.Time
	backoff  time.Duration
}

// New returns a detector, which needs [Detector.Run].
func New(config Config) *Detector {
	if config.Transport == nil {
		config.Transport = uplink.NewTransport(config.Uplink.DialForCheck,
			&http.Transport{DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: 16 << 10})
	}
	d := &Detector{config: config, entries: make(map[lb.OriginID]*entry)}
	d.workarounds = d.newWorkarounds()
	d.updateFleetLocked()
	return d
}

// Of returns what is known about an origin, without waiting.
func (d *Detector) Of(o lb.Origin) kind.Profile {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.entryLocked(o).profile
}

// Await implements [kind.Profiles].
func (d *Detector) Await(ctx context.Context, o lb.Origin) kind.Profile {
	d.mu.Lock()
	e := d.entryLocked(o)
	if !e.answered && time.Since(e.askedAt) >= tick {
		d.askLocked(ctx, o, e)
	}
	asking := e.asking
	mustWait := !e.answered && asking != nil
	d.mu.Unlock()
	if mustWait {
		select {
		case <-asking:
		case <-ctx.Done():
		}
	}
	return d.Of(o)
}

// AwaitFirst is [Detector.Await] that waits only for this peer's first question to an origin. So an
// origin whose API never answers delays no later caller.
func (d *Detector) AwaitFirst(ctx context.Context, o lb.Origin) {
	d.mu.Lock()
	e := d.entryLocked(o)
	isNew := !e.profile.Known && e.askedAt.IsZero()
	d.mu.Unlock()

	if isNew {
		d.Await(ctx, o)
	}
}

// Identify asks an origin now. It remembers nothing, so the origin need not be registered.
func (d *Detector) Identify(ctx context.Context, o lb.Origin) (kind.Profile, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return Ask(ctx, d.Client(o), d.config.Configured(o))
}

// Load asks an origin how busy it is. The error is [kind.ErrUnsupported] if its kind cannot tell.
func (d *Detector) Load(ctx context.Context, o lb.Origin) (kind.Load, error) {
	profile := d.Await(ctx, o)
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return profile.Kind.Load(ctx, d.Client(o))
}

// Fleet returns the addresses that the origins take. It takes no lock.
func (d *Detector) Fleet() kind.Fleet { return *d.fleet.Load() }

// Client returns a client for an origin's API.
func (d *Detector) Client(o lb.Origin) kind.Client {
	return kind.Client{Origin: o, Credentials: d.config.Credentials(o), Transport: d.config.Transport, Uplink: d.config.Uplink}
}

// Run asks the origins that are new or due, until ctx ends.
func (d *Detector) Run(ctx context.Context) error {
	jobs.Run(ctx, jobs.Job{Name: "origins.detect", Every: tick, AtStart: true, Do: jobs.Func(d.scan)})
	return nil
}

func (d *Detector) scan(ctx context.Context) {
	origins := d.config.Origins()
	d.mu.Lock()
	defer d.mu.Unlock()
	current := make(map[lb.OriginID]*entry, len(origins))
	starts := 0
	for _, o := range origins {
		e := d.entryLocked(o.Origin)
		if o.State == lb.Down && !e.profile.Known {
			continue // it serves no address
		}
		current[o.ID] = e
		isDue := o.State != lb.Down && !time.Now().Before(e.due)
		if isDue && starts < maxStarts {
			starts++
			d.askLocked(ctx, o.Origin, e)
		}
	}
	d.entries = current
	d.updateFleetLocked()
}

func (d *Detector) updateFleetLocked() {
	fleet := kind.Fleet{Unsettled: len(d.entries) == 0}
	dialects := make([]kind.Dialect, 0, len(d.entries))
	for _, e := range d.entries {
		dialects = append(dialects, e.profile.Dialect)
		fleet.Unsettled = fleet.Unsettled || !isSettled(e.profile)
	}

	fleet.Known = kind.Union(dialects...)
	fleet.Possible = fleet.Known
	if fleet.Unsettled {
		fleet.Possible = kind.Union(fleet.Known, *Any())
	}
	d.fleet.Store(&fleet)
}

// entryLocked returns an origin's entry. A new run keeps the old profile until it has answered. A session
// may still hold an earlier run, which changes nothing.
func (d *Detector) entryLocked(o lb.Origin) *entry {
	now := run{incarnation: o.Incarnation, upSince: o.UpSince.UnixNano(), ip: o.IP, configured: d.config.Configured(o)}
	before := d.entries[o.ID]
	if before != nil && (before.run == now || before.run.upSince > now.upSince) {
		return before
	}
	e := &entry{run: now, profile: unasked(now.configured)}
	if before != nil && before.run.configured == now.configured {
		e.profile = before.profile
	}
	d.entries[o.ID] = e
	return e
}

// askLocked starts a question, unless one is in flight. The question outlives its first caller.
func (d *Detector) askLocked(ctx context.Context, o lb.Origin, e *entry) {
	if e.asking != nil {
		return
	}
	e.asking = make(chan struct{})
	go func() {
		defer panics.Recover(func(reason error) { d.finish(o, e, kind.Profile{}, reason) })
		profile, err := d.Identify(context.WithoutCancel(ctx), o)
		d.finish(o, e, profile, err)
	}()
}

func (d *Detector) finish(o lb.Origin, e *entry, profile kind.Profile, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer close(e.asking)
	e.asking = nil
	e.askedAt = time.Now()
	if err != nil {
		e.due = time.Now().Add(e.backoff)
		e.backoff = min(e.backoff+tick, maxBackoff)
		return
	}
	wasSettled := isSettled(e.profile)
	e.profile = profile
	e.answered = true
	e.backoff = 0
	ttl := ttlOf(o, profile)
	e.due = time.Now().Add(ttl/2 + rand.N(ttl/2)) // it only spreads the peers' questions
	if !wasSettled {
		d.updateFleetLocked()
	}
}

func ttlOf(o lb.Origin, p kind.Profile) time.Duration {
	switch {
	case !isSettled(p):
		return tick
	case len(o.Endpoints.API)+len(o.Endpoints.HTTP) == 0: // RTMP's connect shows in its log and hooks
		return registeredTTL
	case p.Kind.Name() == peer.Kind{}.Name():
		return peerTTL
	case o.Static:
		return staticTTL
	default:
		return registeredTTL
	}
}
