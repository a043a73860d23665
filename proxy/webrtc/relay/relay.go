// Package relay carries STUN, DTLS, SRTP and SRTCP between WebRTC clients and origins, unchanged.
// It routes by the ufrag in a client's first check, and opens nothing before it has verified that
// check's MESSAGE-INTEGRITY.
package relay

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/panics"
	"srsx/proxy/transport/datagram"
)

const (
	errIdle    = timeoutError("client is silent")
	errNoMedia = timeoutError("no media came after the answer")
)

var (
	errOrigin   = errors.New("origin ended the connection")
	errReplaced = errors.New("origin gave its credentials to a later session")
)

// timeoutError is a net.Error, so that metrics count it as a timeout.
type timeoutError string

func (s timeoutError) Error() string { return string(s) }

func (timeoutError) Timeout() bool { return true }

func (timeoutError) Temporary() bool { return false }

func (timeoutError) Unwrap() error { return proxy.ErrClientSilent }

// Finder is the part of the balancer that the relay reads.
type Finder interface {
	fingerprint.Origins
	Lookup(s lb.Stream) (lb.Placement, lb.Origin, bool)
	List(q lb.ListQuery) (page []lb.Placement, total int)
}

// Config of a [Relay]. Zero values mean the defaults.
type Config struct {
	Opener proxy.Opener // required
	Finder Finder       // required
	Key    func() Key   // required; may change when the peer joins its cluster

	Group *group.Group // default: this peer is alone
	// Predecessor reaches the old process after a hot restart, which keeps its sessions. Optional.
	Predecessor group.Sender

	// Ended is called for a session that this peer ended, to notify the origin. Required.
	Ended func(t Ticket)

	Keys streamkey.Keys // default: none
	// Recheck returns why the media of a grant must end, or nil. Default: it never must.
	Recheck func(grant proxy.Grant, publish bool) error
	// GuardsPlaying reports whether players need permission. Default: they do not.
	GuardsPlaying func() bool

	// CloseNotifyWait is how long an origin can still reach a client that must leave it; default 1 s. MediaMTX
	// answers Ended with a DTLS close_notify. OBS reconnects after that, but stops after a refused check.
	CloseNotifyWait time.Duration

	MaxFlows int          // at once; default 20000
	Log      *slog.Logger // required
}

// Relay serves the media port. It needs Run, and is safe for concurrent use.
type Relay struct {
	config Config
	drops  drops

	// clock is the last tick in Unix nanoseconds. time.Now is too slow for every datagram.
	clock   atomic.Int64
	origins fingerprint.Index
	lookups lookupLimiter
	streams streamFinder
	holding chan struct{} // semaphore for tryHold
	work    sync.WaitGroup
	ctx     context.Context //nolint:containedctx // for background work; ends with Run
	stop    context.CancelFunc

	// mu guards the fields below. Datagrams on known paths take only the read lock.
	mu       sync.RWMutex
	paths    map[datagram.Path]*path
	flows    map[string]*flow // by ufrag; a flow may have several
	open     map[*flow]struct{}
	dialling map[string]bool            // by session ID
	pending  map[string]*pendingSession // by ufrag
	revoked  map[string]revocation      // by ufrag
	ended    map[string]time.Time       // blocked session IDs, with expiry
	kicked   map[string]time.Time       // IDs of publishers, with expiry
	draining bool
}

// New returns a relay.
func New(config Config) *Relay {
	config.MaxFlows = cmp.Or(config.MaxFlows, 20_000)
	config.CloseNotifyWait = cmp.Or(config.CloseNotifyWait, time.Second)
	config.Group = cmp.Or(config.Group, group.New("", ""))

	r := &Relay{
		config:   config,
		paths:    make(map[datagram.Path]*path),
		flows:    make(map[string]*flow),
		open:     make(map[*flow]struct{}),
		dialling: make(map[string]bool),
		pending:  make(map[string]*pendingSession),
		revoked:  make(map[string]revocation),
		ended:    make(map[string]time.Time),
		kicked:   make(map[string]time.Time),
	}
	r.lookups = newLookupLimiter()
	r.holding = make(chan struct{}, maxHolding)
	r.streams.list = config.Finder.List
	r.ctx, r.stop = context.WithCancel(context.Background())
	r.clock.Store(jobs.Steady(time.Now()).UnixNano())

	callFindTicket.Handle(config.Group, r.findTicket)
	callClientUfrag.Handle(config.Group, r.describeICE)
	callEnd.Serve(config.Group, r.endLocal)
	callKick.Serve(config.Group, r.noteKick)

	return r
}

const (
	tick          = 250 * time.Millisecond
	sweepInterval = 2 * tick

	idleTimeout  = 30 * time.Second // consent expiry (RFC 7675)
	mediaTimeout = 30 * time.Second // from the answer to the first check
)

// Run advances the clock and expires sessions. When ctx ends it ends all sessions.
func (r *Relay) Run(ctx context.Context) error {
	defer r.shutdown() //nolint:contextcheck // sessions have contexts of their own

	advance := func(context.Context) { r.clock.Store(jobs.Steady(time.Now()).UnixNano()) }
	sweep := func(context.Context) { r.sweep(time.Now()) } //nolint:contextcheck // as above
	jobs.Run(ctx,
		jobs.Job{Name: "webrtc.clock", Every: tick, Do: jobs.Func(advance)},
		jobs.Job{Name: "webrtc.expire", Every: sweepInterval, Do: jobs.Func(sweep)},
	)

	return nil
}

func (r *Relay) shutdown() {
	r.mu.Lock()
	r.stop()
	r.mu.Unlock()
	for _, f := range r.all() {
		f.end(proxy.ErrShutdown)
	}
	r.work.Wait()
	r.removePending(proxy.ErrShutdown, func(*pendingSession) bool { return true })
}

// Drain refuses new flows for sessions that were signalled at other peers.
func (r *Relay) Drain() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.draining = true
}

// spawn runs work in the background, unless the relay has shut down.
func (r *Relay) spawn(work func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() == nil {
		r.work.Go(func() {
			defer panics.Recover(nil)
			work()
		})
	}
}

func (r *Relay) all() []*flow {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Collect(maps.Keys(r.open))
}

// Flows returns how many sessions have media at this peer.
func (r *Relay) Flows() int {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return len(r.open)
}

// sweep expires idle state and reports byte counts.
func (r *Relay) sweep(now time.Time) {
	nano := jobs.Steady(now).UnixNano()
	for _, f := range r.all() {
		f.sweep(nano)
	}
	r.removePending(errNoMedia, func(e *pendingSession) bool { return now.After(e.until) })
	r.mu.Lock()
	defer r.mu.Unlock()
	deleteExpired(r.ended, now)
	deleteExpired(r.kicked, now)
	maps.DeleteFunc(r.revoked, func(_ string, v revocation) bool { return now.After(v.until) })
}

func deleteExpired(m map[string]time.Time, now time.Time) {
	maps.DeleteFunc(m, func(_ string, until time.Time) bool { return !now.Before(until) })
}
