// Package routing connects a client's request to an origin. It has the gate admit the client, acquires the
// stream's placement, dials, and fails over if the origin is unreachable.
package routing

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate"
	"srsx/proxy/gate/access"
	"srsx/proxy/origin/health"
	"srsx/proxy/session/sessions"
	"srsx/proxy/transport/hop"
)

// Router opens sessions and keeps them in its table. It needs [Router.Run].
type Router struct {
	*sessions.Table
	connector

	Gate *gate.Gate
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
	r.Gate = gate.New(gateHost{r}, r.Table, config.GateConfig)

	promauto.With(config.Metrics).NewGaugeFunc(
		prometheus.GaugeOpts{Name: "srsx_ejected_origins", Help: "Origins that get no new stream from this peer."},
		func() float64 { return float64(len(r.Ejected())) })
	return r
}

// Run follows the balancer's events and checks origins until ctx ends.
func (r *Router) Run(ctx context.Context) error {
	jobs.Run(ctx, append(r.Gate.Jobs(), r.eventJob(), r.monitorJob())...)

	r.moves.flush(ctx, r.config.Log)
	r.health.Watch(ctx, nil) // closes the connections

	return nil
}

// Open implements [proxy.Opener]. Admission and placement share one place timeout.
func (r *Router) Open(ctx context.Context, req proxy.Request) (proxy.Session, error) {
	asked := req.Stream
	req = r.Gate.Resolve(req)
	if req.Kind == proxy.KindPull {
		stream := req.Stream
		isOfHLS := req.Primary
		ctx = access.WithPullSigner(ctx, func(query string) string { return r.Gate.SignPull(context.Background(), stream, isOfHLS, query) }) //nolint:contextcheck // it serves all viewers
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
			Entry:     sessions.Entry{ID: r.NewID(), Request: req, Credentials: gate.CredentialsOf(&req), Cancel: cancel},
			connector: &r.connector,
		},
		ctx: ctx, router: r,
	}
	s.Owner = s
	err := r.open(ctx, s, asked)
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
