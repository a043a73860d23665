// Package hook asks a web server of the operator's who may publish and play, and
// tells it who has stopped: SRS's HTTP callbacks on_publish, on_play, on_unpublish
// and on_stop.
//
// [Hooks] is a [proxy.Admission], and that is all there is to know of it: Admit is
// called once for each publisher and each viewer, and Left once that one has gone. The
// router does so for its sessions; who serves viewers that are no sessions of the router
// does so for those.
package hook

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"srsx/proxy"
)

// Config says whom to ask and what to make of the answer. Zero values mean the
// defaults.
type Config struct {
	// URLs, http or https. Those of one action are asked in turn, and all have to
	// agree. An action without any is allowed, or told to nobody.
	OnPublish, OnPlay, OnUnpublish, OnStop []string

	Timeout time.Duration // for each answer; default 2 s
	// Cache is how long an answer to on_play holds for the same address, stream and
	// parameters. Default: not at all.
	Cache time.Duration
	// FailOpen admits clients about whom a hook gives no answer.
	FailOpen bool
}

const defaultTimeout = 2 * time.Second

// Hooks asks and tells. It is safe for concurrent use; [Hooks.Run] must run beside it.
type Hooks struct {
	server, service string
	log             *slog.Logger
	complaints      *rate.Limiter // of log lines about hooks that give no answer
	client          http.Client
	took            *prometheus.HistogramVec // action, result
	config          atomic.Pointer[Config]
	answers         answers
	partings        chan call
	inside          atomic.Int64 // clients who were let in and have not left
}

var _ proxy.Admission = (*Hooks)(nil)

const (
	maxPartings = 10_000 // that wait to be told
	tellers     = 16     // at once
	maxConns    = 256    // to one hook server
)

// New returns hooks that ask nobody before [Hooks.Configure]. server is the name of this
// peer as hooks are told it; the metrics are registered at registerer unless that is nil.
func New(server string, log *slog.Logger, registerer prometheus.Registerer) *Hooks {
	h := &Hooks{
		server: server, service: strconv.FormatInt(time.Now().UnixNano(), 36), log: log,
		complaints: rate.NewLimiter(1, 10),
		client: http.Client{
			Transport:     &http.Transport{MaxConnsPerHost: maxConns, MaxIdleConnsPerHost: maxConns / 4, IdleConnTimeout: time.Minute},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		took: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "srsx_hook_seconds", Help: "Time that hooks took to answer, by action and result.",
			Buckets: prometheus.ExponentialBuckets(0.001, 3, 8), // 1 ms to 2 s
		}, []string{"action", "result"}),
		partings: make(chan call, maxPartings),
	}
	if registerer != nil {
		registerer.MustRegister(h.took)
	}
	h.Configure(Config{})
	return h
}

// Configure has another configuration count from the next client on.
func (h *Hooks) Configure(config Config) {
	if config.Timeout <= 0 {
		config.Timeout = defaultTimeout
	}
	h.config.Store(&config)
	h.answers.forget()
}

// Admit implements [proxy.Admission].
func (h *Hooks) Admit(ctx context.Context, id uint64, r proxy.Request) (err error) {
	defer func() {
		if err == nil {
			h.inside.Add(1)
		}
	}()
	config := h.config.Load()
	switch {
	case r.Publish && len(config.OnPublish) > 0:
		err = h.askAll(ctx, config, config.OnPublish, h.callOf("on_publish", id, r))
	case !r.Publish && len(config.OnPlay) > 0:
		err = h.mayPlay(ctx, config, id, r)
	}
	if errors.Is(err, proxy.ErrNoDecision) && config.FailOpen {
		return nil
	}
	return err
}

// AsksPlayers reports whether an on_play hook is configured.
func (h *Hooks) AsksPlayers() bool { return len(h.config.Load().OnPlay) > 0 }

// mayPlay asks about a player unless the answer is known.
func (h *Hooks) mayPlay(ctx context.Context, config *Config, id uint64, r proxy.Request) error {
	c, q := h.callOf("on_play", id, r), question{stream: r.Stream, client: r.Client.Addr(), query: r.Query}
	if config.Cache <= 0 {
		return h.askAll(ctx, config, config.OnPlay, c)
	}
	err, known := h.answers.find(q)
	if known {
		return err
	}
	if err = h.askAll(ctx, config, config.OnPlay, c); !errors.Is(err, proxy.ErrNoDecision) {
		h.answers.keep(q, err, config.Cache)
	}
	return err
}

// askAll returns nil when all agree, else what the first says that does not. Where no answer
// lets a client in, the others are asked all the same: one may say no.
func (h *Hooks) askAll(ctx context.Context, config *Config, urls []string, c call) (unanswered error) {
	for _, url := range urls {
		err := h.ask(ctx, config.Timeout, url, c)
		missing := errors.Is(err, proxy.ErrNoDecision)
		if missing && !errors.Is(ctx.Err(), context.Canceled) {
			h.complain(c, err)
		}
		switch {
		case err == nil:
		case missing && config.FailOpen:
			unanswered = err
		default:
			return err
		}
	}
	return unanswered
}

// Left implements [proxy.Admission]: the hooks are told later that the client has gone.
func (h *Hooks) Left(id uint64, r proxy.Request) {
	defer h.inside.Add(-1) // once it waits to be told
	action := "on_stop"
	if r.Publish {
		action = "on_unpublish"
	}
	if len(h.urlsOf(action)) == 0 {
		return
	}
	c := h.callOf(action, id, r)
	select {
	case h.partings <- c:
	default:
		h.took.WithLabelValues(c.Action, "dropped").Observe(0)
		h.complain(c, fmt.Errorf("%d others wait to be told", maxPartings))
	}
}

func (h *Hooks) urlsOf(parting string) []string {
	if parting == "on_unpublish" {
		return h.config.Load().OnUnpublish
	}
	return h.config.Load().OnStop
}

// Run tells of those who have gone until ctx ends, and then of those that are left and of
// those who go with it, for as long as one answer may take.
func (h *Hooks) Run(ctx context.Context) error {
	calls, cut := context.WithCancel(context.WithoutCancel(ctx))
	defer cut()
	coming, empty := context.WithCancel(calls)
	defer empty()
	defer context.AfterFunc(ctx, func() {
		time.AfterFunc(h.config.Load().Timeout, cut)
		h.awaitLast(calls)
		empty()
	})()
	var telling sync.WaitGroup
	for range tellers {
		telling.Go(func() {
			for c, ok := h.next(coming); ok; c, ok = h.next(coming) {
				h.tell(calls, c)
			}
		})
	}
	telling.Wait()
	h.client.CloseIdleConnections()
	return nil
}

// awaitLast returns when all have left, if anybody is to be told of it, or ctx has ended.
func (h *Hooks) awaitLast(ctx context.Context) {
	const pace = 5 * time.Millisecond
	for h.inside.Load() > 0 && len(h.urlsOf("on_unpublish"))+len(h.urlsOf("on_stop")) > 0 && ctx.Err() == nil {
		time.Sleep(pace)
	}
}

// next waits for a client to be told of. After the end of ctx it waits no more.
func (h *Hooks) next(ctx context.Context) (c call, ok bool) {
	select {
	case c = <-h.partings:
		return c, true
	case <-ctx.Done():
	}
	select {
	case c = <-h.partings:
		return c, true
	default:
		return call{}, false
	}
}

// tell sends what needs no answer: one that comes is only looked at for the log.
func (h *Hooks) tell(ctx context.Context, c call) {
	for _, url := range h.urlsOf(c.Action) {
		if err := h.ask(ctx, h.config.Load().Timeout, url, c); err != nil {
			h.complain(c, err)
		}
	}
}

// complain logs that a hook does not do its part, ten times and then once a second.
func (h *Hooks) complain(c call, err error) {
	if h.complaints.Allow() {
		h.log.Warn("hook failed", "action", c.Action, "client_id", c.ClientID, "stream", c.StreamURL, "err", err)
	}
}
