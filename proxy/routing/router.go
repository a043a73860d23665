package routing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/listen"
	"srsx/proxy/ratelimit"
)

// Config is what a [Router] needs besides the balancer. Zero values mean
// the defaults.
type Config struct {
	Log     *slog.Logger          // default: none
	Metrics prometheus.Registerer // default: registered nowhere
	Limits  ratelimit.Limits
	// Admission is asked about each client; default: all may go on.
	Admission proxy.Admission

	// PlaceTimeout is how long a client waits for an origin or a decision;
	// default 5 s.
	PlaceTimeout time.Duration
	// DialTimeout is how long one connection to an origin may take. The
	// default, 3 s, leaves time to try another within PlaceTimeout.
	DialTimeout time.Duration
	// Dial connects to an origin; default: TCP with keepalive.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Probes tell, by returning nil, that an origin which could not be had by a
	// protocol can be had again at its endpoint. Default: when it accepts a TCP
	// connection, which says nothing about a UDP port.
	Probes map[lb.Protocol]func(ctx context.Context, endpoint string) error
	// Tracer makes the spans of sessions; default: none are made.
	Tracer trace.Tracer
}

// Router is the one [proxy.Opener]: it admits clients, asks the balancer where their
// streams are, and keeps the sessions. [Router.Run] must run beside it.
type Router struct {
	following atomic.Pointer[lb.Balancer]
	log       *slog.Logger
	metrics   *metrics
	limiter   *ratelimit.Limiter
	admission proxy.Admission
	sessions  *registry
	ejected   *ejections
	meter     meter

	placeTimeout time.Duration
	dialTimeout  time.Duration
	dial         func(ctx context.Context, network, addr string) (net.Conn, error)
	probes       map[lb.Protocol]func(ctx context.Context, endpoint string) error
	tracer       trace.Tracer // nil: none
}

var _ proxy.Opener = (*Router)(nil)

// New returns a router that places streams by balancer.
func New(balancer lb.Balancer, config Config) *Router {
	if config.Log == nil {
		config.Log = slog.New(slog.DiscardHandler)
	}
	if config.Metrics == nil {
		config.Metrics = prometheus.NewRegistry()
	}
	if config.PlaceTimeout <= 0 {
		config.PlaceTimeout = 5 * time.Second
	}
	if config.DialTimeout <= 0 {
		config.DialTimeout = 3 * time.Second
	}
	if config.Dial == nil {
		config.Dial = (&net.Dialer{KeepAliveConfig: listen.KeepAlive()}).DialContext
	}
	r := &Router{
		log:          config.Log,
		metrics:      newMetrics(config.Metrics),
		limiter:      ratelimit.New(config.Limits),
		admission:    config.Admission,
		sessions:     newRegistry(),
		ejected:      newEjections(),
		placeTimeout: config.PlaceTimeout,
		dialTimeout:  config.DialTimeout,
		dial:         config.Dial,
		probes:       config.Probes,
		tracer:       config.Tracer,
	}
	r.following.Store(&balancer)
	config.Metrics.MustRegister(newCollector(r.sessions, r.ejected))
	return r
}

// Balancer returns the one that decides now.
func (r *Router) Balancer() lb.Balancer { return *r.following.Load() }

// SetBalancer has another balancer decide from now on, one that knows what the former did.
// Close the former then: who waits for it asks the other.
func (r *Router) SetBalancer(next lb.Balancer) { r.following.Store(&next) }

// Decisive is that of the balancer that decides now; see lb.Balancer.
func (r *Router) Decisive() error {
	for {
		balancer := r.Balancer()
		if err := balancer.Decisive(); !errors.Is(err, lb.ErrClosed) || balancer == r.Balancer() {
			return err
		}
	}
}

// Open admits the client, acquires the placement of its stream, both within the
// place timeout, and registers the session. See [proxy.Opener]. Errors are those of
// lb.Balancer.Acquire and of [proxy.Admission], [proxy.LimitError] and [proxy.ErrShutdown].
func (r *Router) Open(ctx context.Context, req proxy.Request) (proxy.Session, error) {
	req.Trace = proxy.StartTrace(ctx, r.tracer, req)
	id := r.sessions.newID()
	s, err := r.open(ctx, id, req)
	if err != nil {
		req.Trace.End(err)
		r.metrics.refused(req, err)
		return nil, &proxy.OpenError{ID: id, Stream: req.Stream, Err: err}
	}
	r.metrics.opened.WithLabelValues(req.Kind, req.Direction()).Inc()
	return s, nil
}

func (r *Router) open(ctx context.Context, id uint64, req proxy.Request) (*session, error) {
	if r.sessions.isClosed() {
		return nil, proxy.ErrShutdown
	}
	wait := r.placeTimeout
	if req.MaxWait > 0 {
		wait = min(wait, req.MaxWait)
	}
	waitCtx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if err := r.admit(waitCtx, id, &req); err != nil {
		return nil, err
	}
	s, err := r.place(ctx, waitCtx, id, req)
	if err != nil {
		r.left(id, req)
		return nil, err
	}
	return s, nil
}

// place acquires, within wait, and registers.
func (r *Router) place(ctx, wait context.Context, id uint64, req proxy.Request) (*session, error) {
	if req.Shared {
		s := newSession(ctx, r, id, req, lb.Lease{})
		if err := r.sessions.add(s); err != nil {
			s.cancel(err)
			return nil, err
		}
		return s, nil
	}
	if r.isNew(req.Stream) || slices.ContainsFunc(req.Aliases, r.isNew) {
		if err := r.limiter.AdmitPlacement(wait, req.Client.Addr()); err != nil {
			return nil, err
		}
	}
	placed := req.Trace.Step("place")
	lease, err := r.acquire(wait, req)
	placed(err)
	if err != nil {
		return nil, err
	}
	s := newSession(ctx, r, id, req, lease)
	if err = r.sessions.add(s); err != nil {
		s.cancel(err)
		r.Balancer().Release(lease)
		return nil, err
	}
	s.endIfMoved()
	return s, nil
}

// acquire asks the balancer, avoiding the ejected origins. While some are, it
// asks anew each second: one may have been taken back.
func (r *Router) acquire(ctx context.Context, req proxy.Request) (lb.Lease, error) {
	started := time.Now()
	for {
		avoid := r.ejected.avoid(req.Protocol)
		try, cancel := ctx, context.CancelFunc(func() {})
		if len(avoid) > 0 {
			try, cancel = context.WithTimeout(ctx, time.Second)
		}
		balancer := r.Balancer()
		lease, err := balancer.Acquire(try, lb.Want{
			Stream: req.Stream, Protocol: req.Protocol, Publish: req.Publish, Avoid: avoid,
		})
		timedOut := try.Err() != nil && ctx.Err() == nil
		cancel()
		again := timedOut && (errors.Is(err, lb.ErrNoOrigin) || errors.Is(err, lb.ErrUndecided) ||
			errors.Is(err, context.DeadlineExceeded))
		if again || errors.Is(err, lb.ErrClosed) && balancer != r.Balancer() {
			continue
		}
		r.metrics.placed(req.Protocol, time.Since(started), err)
		return lease, err
	}
}

// Run follows the balancer's events and probes ejected origins until ctx ends.
func (r *Router) Run(ctx context.Context) error {
	probes := make(chan struct{})
	go func() {
		defer close(probes)
		r.probeEjected(ctx)
	}()
	defer func() { <-probes }()
	for ctx.Err() == nil {
		r.follow(ctx)
		// The subscription was lost or the balancer is closing.
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond):
		}
	}
	return nil
}

// follow subscribes, catches up by reading, and handles events until the
// subscription ends.
func (r *Router) follow(ctx context.Context) {
	events, cancel := r.Balancer().Events()
	defer cancel()
	r.resync()
	for {
		select {
		case <-ctx.Done():
			return
		case event, ok := <-events:
			if !ok {
				return
			}
			r.handle(event)
		}
	}
}

// handle ends the sessions that an event is about. An origin that goes down
// and a stream that is replaced end none: their own connections will tell.
func (r *Router) handle(event lb.Event) {
	switch event.Kind {
	case lb.OriginRemoved, lb.OriginUp:
		r.ejected.forget(event.Origin)
	default:
	}
	r.end(func(lb.Lease) bool { return false }, event)
}

// resync ends the sessions that lost events were about. Those on a placement that is
// there are not: a backup was restored since, which has brought it back.
func (r *Router) resync() {
	balancer := r.Balancer()
	r.end(func(l lb.Lease) bool {
		now, _, placed := balancer.Lookup(l.Placement.Stream)
		return placed && now.Generation == l.Placement.Generation && now.Origin == l.Placement.Origin
	}, balancer.Endings()...)
}

// end ends the sessions that events were about, and none that began since or are spared.
func (r *Router) end(spared func(lb.Lease) bool, events ...lb.Event) {
	last := make(map[lb.OriginID]lb.Event) // of each origin
	for _, event := range events {
		switch event.Kind {
		case lb.StreamMoved:
			r.sessions.endStream(event.Stream, func(l lb.Lease) bool {
				return l.Origin.ID == event.From && l.Placement.Generation <= event.Generation && !spared(l)
			}, proxy.ErrMoved)
		case lb.StreamForgotten:
			r.sessions.endStream(event.Stream, func(l lb.Lease) bool {
				return l.Placement.Generation <= event.Generation && !spared(l)
			}, proxy.ErrForgotten)
		case lb.OriginDrained, lb.OriginRemoved:
			if event.Generation > last[event.Origin].Generation {
				last[event.Origin] = event
			}
		default:
		}
	}
	if len(last) > 0 {
		r.sessions.endOrigins(last, spared)
	}
}

// Sessions lists the open sessions, oldest first.
func (r *Router) Sessions() []SessionInfo { return r.sessions.list() }

// Counts returns how many sessions are open, in all and on each origin.
func (r *Router) Counts() (total int, byOrigin map[lb.OriginID]int) { return r.sessions.counts() }

// StreamSessions returns how many sessions of s are open.
func (r *Router) StreamSessions(s lb.Stream) int { return r.sessions.ofStream(s) }

// Ejected lists the origins that get no new stream from this peer, by one
// protocol at least, because it could not connect to them.
func (r *Router) Ejected() []lb.OriginID { return r.ejected.all() }

// Kick ends one session and reports whether there was one.
func (r *Router) Kick(id uint64) bool { return r.End(id, proxy.ErrKicked) }

// Close refuses new sessions from now on with [proxy.ErrShutdown]; open ones go on.
func (r *Router) Close() { r.sessions.close() }

// CloseAll refuses new sessions and ends the open ones with reason, which is
// their context's cause. It does not wait: see Wait.
func (r *Router) CloseAll(reason error) {
	r.sessions.close()
	r.sessions.endAll(reason)
}

// Wait returns nil when no session is open, else how many are left when ctx
// ends. New sessions do not end it: call Close before.
func (r *Router) Wait(ctx context.Context) error {
	for {
		left, changed := r.sessions.left()
		if left == 0 {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("%d sessions still open: %w", left, context.Cause(ctx))
		}
	}
}
