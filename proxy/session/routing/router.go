// Package routing connects a client's request to an origin. It admits the client, acquires the
// stream's placement, dials, and fails over if the origin is unreachable.
package routing

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"golang.org/x/sync/singleflight"
	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/origin/health"
	"srsx/proxy/ratelimit"
	"srsx/proxy/session/recovery"
	"srsx/proxy/session/sessions"
	"srsx/proxy/tracing"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/uplink"
)

// Router opens sessions and keeps them in its table. It needs [Router.Run].
type Router struct {
	*sessions.Table
	connector
	gate          gate
	renewals      singleflight.Group // by session and show
	showQuestions singleflight.Group // see hasAskedAll

	missedAt atomic.Int64 // when a member was last missing, in Unix milliseconds
}

// New returns a router that places streams with balancer.
func New(balancer lb.Balancer, config Config) *Router {
	config = config.withDefaults()
	r := &Router{
		Table: sessions.NewTable(config.Metrics),
		connector: connector{
			config:   config,
			metrics:  newMetrics(config.Metrics),
			warnings: rate.Sometimes{Interval: 10 * time.Second},
			moves:    moveLog{pending: make(map[moveKey]moveCount)},
			graces:   graces{byStream: make(map[lb.Stream]*Grace)},
		},
	}
	r.SetBalancer(balancer)
	r.line.Checker = health.Checker{Dial: config.Dial, ProbeSRT: config.ProbeSRT, Uplink: config.Uplink}
	r.health = health.Monitor{Checker: r.line.Checker, Fleet: r, Group: config.Group, Log: config.Log, Timeout: config.CheckTimeout}
	r.health.Listen()
	r.gate = gate{
		sessions: config.Limits.ForSessions(), placements: config.Limits.ForPlacements(),
		rules: config.Access, admission: config.Admission, hold: config.Hold, channels: config.Channels, balancer: r.Balancer,
		upstream: config.Upstream, shows: config.Shows, remote: config.Remote,
	}
	callNextShow.Handle(config.Group, r.answerNextShow)
	callEndShow.Handle(config.Group, r.answerEndShow)
	callShowsOnAir.Serve(r.config.Group, r.answerShowsOnAir)
	if config.PublishersAt != nil {
		r.gate.fence.Store(&showFence{})
		r.missedAt.Store(time.Now().UnixMilli()) // it cannot know of the time before
	}

	promauto.With(config.Metrics).NewGaugeFunc(
		prometheus.GaugeOpts{Name: "srsx_ejected_origins", Help: "Origins that get no new stream from this peer."},
		func() float64 { return float64(len(r.Ejected())) })
	return r
}

// Run follows the balancer's events and checks origins until ctx ends.
func (r *Router) Run(ctx context.Context) error {
	all := []jobs.Job{r.eventJob(), r.monitorJob(), r.revokeJob(), r.showJob(), r.standstills.job()}
	if r.config.PublishersAt != nil {
		all = append(all, r.fenceJob(), r.config.Shows.LogJob())
	}
	if r.config.ServesAlone {
		all = append(all, r.rejoinJob())
	}

	jobs.Run(ctx, all...)
	r.standstills.setAwake(time.Time{}) // sessions may outlast the jobs

	r.moves.flush(ctx, r.config.Log)
	r.health.Watch(ctx, nil) // closes the connections

	return nil
}

// Authorize checks a request that is served within another session, or needs none. To the limits and hooks it is
// a session that ends at once.
func (r *Router) Authorize(ctx context.Context, req proxy.Request) (*proxy.Permit, error) {
	ctx, cancel := context.WithTimeout(ctx, r.config.PlaceTimeout)
	defer cancel()

	id := r.NewID()
	req = r.resolve(req)
	if r.gate.isPublic(req.File) { // a page has too many parts for the limits on sessions
		return proxy.IssuePermit(proxy.Grant{By: proxy.ByPublic, Stream: req.Stream}, false, ""), nil
	}

	p, err := r.gate.admit(ctx, id, req)
	if err != nil {
		return nil, r.refuse(id, req, err)
	}

	r.gate.leave(id, req, p, proxy.Usage{})
	if req.File != "" {
		r.gate.consentOf(&req).Use()
	}

	return p.permit(&req), nil
}

// resolve completes a request. A permit for another stream or direction counts for nothing.
func (r *Router) resolve(req proxy.Request) proxy.Request {
	if req.Permit != nil && !req.Permit.IsFor(req.Stream, req.Publish) {
		req.Permit = nil
	}

	return r.config.describeClient(identify.Resolve(req, r.Balancer()))
}

// SetLimits replaces the limits. Open sessions stay.
func (r *Router) SetLimits(l ratelimit.Limits) { l.Apply(r.gate.sessions, r.gate.placements) }

// Guards reports whether rules or hooks check publishers, or else players.
func (r *Router) Guards(publish bool) bool { return r.gate.guards(publish) }

// Open implements [proxy.Opener]. Admission and placement share one place timeout.
func (r *Router) Open(ctx context.Context, req proxy.Request) (proxy.Session, error) {
	req = r.resolve(req)
	if req.Kind == proxy.KindPull {
		stream := req.Stream
		isOfHLS := req.Primary
		ctx = access.WithPullSigner(ctx, func(query string) string { return r.signPull(context.Background(), stream, isOfHLS, query) }) //nolint:contextcheck // it serves all viewers
	}
	if err := r.config.Access.ApplyPass(&req); err != nil {
		return nil, r.refuse(r.NewID(), req, err)
	}
	if req.IsRelayed() {
		ctx = hop.WithPass(ctx, r.config.Access.SignPass(req.Client))
	}

	ctx, cancel := context.WithCancelCause(startTrace(ctx, r.config.Tracer, req))
	s := &session{
		route: route{
			Entry:     sessions.Entry{ID: r.NewID(), Request: req, Credentials: credentialsOf(req), Cancel: cancel},
			connector: &r.connector,
		},
		ctx: ctx, router: r,
	}
	s.Owner = s
	err := r.open(ctx, s)
	if err != nil {
		cancel(err)
		endRefusedTrace(ctx, r.config.Access.RedactStream(req.Stream), err)

		refusal := r.refuse(s.ID, req, err)
		refusal.Permit = s.Permit()
		return nil, refusal
	}
	r.metrics.opened.WithLabelValues(string(req.Kind), req.Direction()).Inc()
	return s, nil
}

func (r *Router) open(ctx context.Context, s *session) error {
	if r.IsClosed() {
		return proxy.ErrShutdown
	}
	timeout := r.config.PlaceTimeout
	if s.Request.MaxWait > 0 {
		timeout = min(timeout, s.Request.MaxWait)
	}
	unbounded := ctx
	ctx, cancel := context.WithTimeout(unbounded, timeout)
	defer cancel()

	admitted, err := r.gate.admit(ctx, s.ID, s.Request)
	if err != nil {
		return err
	}
	s.SetPermit(admitted.permit(&s.Request))
	s.hooked = admitted.hookedStreams

	r.gate.awaitFirstContact(ctx, &s.Request)
	s.joinLatestShow()
	s.contested = s.Request.Publish && (r.isOnAir(ctx, s.Request.Stream) || s.isOfferedElsewhere(ctx))
	s.foundNoShow, err = r.awaitShowStart(ctx, s)
	if err != nil {
		r.leave(s, proxy.Usage{}, s.contested)
		return err
	}

	s.hasBegunShow = s.foundNoShow && r.beginShow(unbounded, s)

	hasStartedChannel := r.startChannel(unbounded, &s.Request)
	if hasStartedChannel { // that show has begun for this very viewer
		admitted.show = r.gate.showOf(s.Request.Stream)
		s.SetPermit(admitted.permit(&s.Request))
	}

	hasWaited, err := r.gate.awaitOwnShow(unbounded, &s.Request, timeout)
	if s.hasBegunShow || hasStartedChannel || hasWaited {
		ctx, cancel = context.WithTimeout(unbounded, timeout)
		defer cancel()
	}

	if err == nil {
		err = r.place(ctx, s)
	}
	if err == nil && s.Request.Publish {
		err = r.replaceEarlier(ctx, s)

		if err == nil && s.isOriginDown() {
			_ = s.changeLease(ctx, s.reacquire) // otherwise the dial fails, and starts a recovery
		}
	}
	if err == nil && s.isNewEncoder() { // the origin has any other already
		err = r.confirmShowStart(unbounded, s)
	}
	if err == nil && s.Request.Protocol != lb.RTMP { // the others do not use Dial
		s.arriveAt(ctx, s.Origin())
	}
	if err == nil { // last, because the client may have waited for seconds
		err = cmp.Or(s.checkHandover(), r.checkFence(&s.Entry))
	}
	if err == nil {
		s.Started = time.Now()
		err = r.Add(&s.Entry)
	}
	if err != nil {
		s.release()
		r.leave(s, proxy.Usage{}, s.contested)
		return err
	}
	s.endIf((*recovery.Snapshot).ObeyEarlierMove)
	r.applyLocks(&s.Entry)   //nolint:contextcheck // it waits a second at most
	r.endIfRevoked(&s.Entry) //nolint:contextcheck // it waits a second at most
	r.renewNew(unbounded, s)

	return nil
}

func (r *Router) place(ctx context.Context, s *session) error {
	if s.Request.Protocol == lb.SRT && r.needsEncryption(s.Request.Stream) {
		return uplink.ErrSRT
	}

	if s.Request.Shared {
		return nil
	}
	err := r.gate.admitPlacement(ctx, s.Request)
	if err != nil {
		return err
	}
	done := tracing.Step(ctx, "place")
	lease, err := r.acquire(ctx, s.Request)
	done(err)
	s.SetLease(lease, err == nil)
	if err != nil {
		return err
	}

	if s.Request.Publish {
		return s.findRoomToPublish(ctx)
	}

	return s.takeOwnSeat(ctx)
}

func (r *Router) refuse(id uint64, req proxy.Request, err error) *proxy.OpenError {
	r.metrics.refused(req, err)
	r.noteRefusal(req, err)
	return &proxy.OpenError{ID: id, Stream: r.config.Access.RedactStream(req.Stream), Err: err}
}

// finish logs a session and notifies the hooks before it removes the session, because a draining
// process exits as soon as the table is empty.
func (r *Router) finish(s *session, used proxy.Usage, err error) {
	info := s.Info()
	r.metrics.ended.WithLabelValues(string(info.Kind), s.Request.Direction(), proxy.ReasonClass(err)).Inc()
	attrs := []any{
		"id", info.ID,
		"client", info.Client,
		"stream", info.Stream,
		"origin_name", s.Origin().Name(),
		"origin", info.Origin,
		"kind", string(info.Kind),
		"publish", info.Publish,
		"bytes_in", used.BytesIn,
		"bytes_out", used.BytesOut,
		"duration", used.Duration,
		"reason", proxy.ReasonText(err),
		"started", info.Started,
		"seconds", float64(used.Duration.Milliseconds()) / 1000,
	}
	attrs = append(attrs, grantAttrs(s.Grant())...)
	r.config.Log.Log(s.ctx, s.logLevel(), "session ended", append(attrs, clientAttrs(&s.Request)...)...)
	endTrace(s.ctx, info, s.Origin().Name(), err)
	r.noteOutcome(&s.Entry, used, err)
	r.notifyEnd(s, used, err)
	r.Remove(&s.Entry)
}
