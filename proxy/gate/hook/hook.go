// Package hook implements [proxy.Admission] with the HTTP callbacks of SRS or MediaMTX. on_publish and on_play ask
// the operator's web server for permission. on_unpublish and on_stop notify it afterwards.
package hook

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate/show"
	"srsx/proxy/lru"
)

// Config configures the callbacks. Zero values mean the defaults.
type Config struct {
	// The URLs of an action are called in order, and all must agree. No URL means allowed.
	OnPublish, OnPlay, OnUnpublish, OnStop []string

	Timeout time.Duration // for each call; default 2 s
	// Cache is how long an on_play decision holds for one address, stream, query and login; default 0.
	Cache time.Duration
	// FailOpen admits a client when a hook gives no decision.
	FailOpen bool
	// Format says for which program the hooks were written; default [Own].
	Format Format
	// AnyCertificate accepts any certificate of an https URL, as SRS does.
	AnyCertificate bool
	// CheckAddr may refuse an address, after a name has been resolved; default: all are allowed.
	CheckAddr func(netip.Addr) error
}

// Hooks makes the callbacks. It is safe for concurrent use, and needs [Hooks.Run].
type Hooks struct {
	// IsPublished reports whether a stream has a publisher at any peer. Set it before use. Optional.
	IsPublished func(lb.Stream) bool

	caller
	audience  audience
	log       *slog.Logger
	logLimit  *rate.Limiter // for failed calls
	config    atomic.Pointer[Config]
	decisions lru.Cache[playKey, decision]
	queue     chan call
	active    atomic.Int64 // admitted clients that have not left
}

// playKey is everything that a cached on_play decision depends on.
type playKey struct {
	stream   lb.Stream
	client   netip.Addr
	shown    [sha256.Size]byte // the query and the login; a digest, because the client chooses their length
	lacksApp bool
	keyID    string
	show     string
	repeats  bool
}

type decision struct {
	err   error // nil: allowed
	until time.Time
}

const (
	defaultTimeout = 2 * time.Second
	maxDecisions   = 1 << 16 // cached
	maxQueued      = 10_000  // notifications
	workers        = 16      // send notifications concurrently
)

// New returns hooks without URLs. server is sent as server_id. registerer may be nil.
func New(server string, log *slog.Logger, registerer prometheus.Registerer) *Hooks {
	h := &Hooks{
		log:      log,
		logLimit: rate.NewLimiter(1, 10),
		queue:    make(chan call, maxQueued),
	}
	h.caller = newCaller(server, registerer, h.checkDial)
	h.decisions = lru.New[playKey, decision](maxDecisions)
	h.Configure(Config{})
	return h
}

// Configure replaces the configuration and clears the cache.
func (h *Hooks) Configure(config Config) {
	if config.Timeout <= 0 {
		config.Timeout = defaultTimeout
	}
	h.config.Store(&config)
	h.decisions.Purge()
	h.outcomes.keep(&config)
	h.closeIdle() // CheckAddr may refuse them now
}

// checkDial is the Control of a net.Dialer.
func (h *Hooks) checkDial(_, address string, _ syscall.RawConn) error {
	check := h.config.Load().CheckAddr
	if check == nil {
		return nil
	}
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	return check(to.Addr())
}

// Admit implements [proxy.Admission].
func (h *Hooks) Admit(ctx context.Context, id uint64, r proxy.Request) (confirmed bool, err error) {
	config := h.config.Load()
	switch {
	case r.Continues:
	case r.Publish && len(config.OnPublish) > 0:
		err = h.askAll(ctx, config, config.OnPublish, h.callOf("on_publish", id, r))
	case !r.Publish && len(config.OnPlay) > 0:
		err = h.mayPlay(ctx, config, id, r)
	}
	failsOpen := config.FailOpen && errors.Is(err, proxy.ErrNoDecision)
	if err == nil || failsOpen {
		h.count(r, 1)
		return err == nil && config.decides(r.Publish), nil
	}
	return false, err
}

// count counts a client in or out. The viewer of an edge may leave at another peer, or never.
func (h *Hooks) count(r proxy.Request, n int) {
	if r.HasSessionHere() {
		h.audience.add(r, n)
		h.active.Add(int64(n))
	}
}

// HasOnStop reports whether a hook hears of viewers that leave.
func (h *Hooks) HasOnStop() bool { return len(h.config.Load().OnStop) > 0 }

// Decides implements [proxy.Admission].
func (h *Hooks) Decides(publish bool) bool { return h.config.Load().decides(publish) }

func (c *Config) decides(publish bool) bool { //nolint:revive // the direction, not a mode
	if publish {
		return len(c.OnPublish) > 0
	}
	return len(c.OnPlay) > 0
}

// mayPlay calls on_play, unless the decision is cached.
func (h *Hooks) mayPlay(ctx context.Context, config *Config, id uint64, r proxy.Request) error {
	shown := sha256.Sum256([]byte(r.Query + "\n" + r.Authorization))
	key := playKey{r.Stream, r.Client.Addr(), shown, r.LacksApp, r.KeyID, r.Show, r.Repeats}
	if cached, _ := h.decisions.Get(key); config.Cache > 0 && time.Now().Before(cached.until) {
		return cached.err
	}
	c := h.callOf("on_play", id, r)
	c.Clients = h.clientsOf(&r) + 1
	err := h.askAll(ctx, config, config.OnPlay, c)

	mayOpenMaster := err == nil && r.Kind.IsPolled() && show.Parse(r.Show).IsOver // the key lacks the shows of its renditions
	if config.Cache > 0 && !errors.Is(err, proxy.ErrNoDecision) && !mayOpenMaster {
		h.decisions.Add(key, decision{err, time.Now().Add(config.Cache)})
	}
	return err
}

// askAll returns the first denial or failure. With FailOpen it continues after a failure, because a
// later hook may deny.
func (h *Hooks) askAll(ctx context.Context, config *Config, urls []string, c call) (unanswered error) {
	for _, url := range urls {
		err := h.send(ctx, config, url, c)
		missing := errors.Is(err, proxy.ErrNoDecision)
		if missing && !errors.Is(ctx.Err(), context.Canceled) {
			h.logFailure(c, err)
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

// Left implements [proxy.Admission]. It queues the notification.
func (h *Hooks) Left(id uint64, r proxy.Request, used proxy.Usage) {
	defer h.count(r, -1) // after queueing, so that Run cannot miss the notification
	action := "on_stop"
	if r.Publish {
		action = "on_unpublish"
	}
	neverStarted := r.Publish && r.NeverPublished
	if len(h.urlsOf(action)) == 0 || neverStarted {
		return
	}
	c := h.callOf(action, id, r)
	c.ending = endingOf(&r, used)
	if !r.Publish {
		c.Clients = h.clientsOf(&r)
	}
	select {
	case h.queue <- c:
	default:
		h.took.WithLabelValues(c.Action, "dropped").Observe(0)
		h.logFailure(c, fmt.Errorf("queue of %d notifications is full", maxQueued))
	}
}

func (h *Hooks) urlsOf(action string) []string {
	if action == "on_unpublish" {
		return h.config.Load().OnUnpublish
	}
	return h.config.Load().OnStop
}

// Run sends notifications until ctx ends. It then continues for up to one timeout, for the rest of
// the queue and for sessions that end with the process.
func (h *Hooks) Run(ctx context.Context) error {
	calls, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	accepting, drain := context.WithCancel(calls)
	defer drain()
	defer context.AfterFunc(ctx, func() {
		time.AfterFunc(h.config.Load().Timeout, abort)
		h.awaitLast(calls)
		drain()
	})()
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() {
			for c, ok := h.next(accepting); ok; c, ok = h.next(accepting) {
				h.notify(calls, c)
			}
		})
	}
	wg.Wait()
	h.closeIdle()
	return nil
}

// awaitLast waits until no admitted client can cause a notification, or ctx ends.
func (h *Hooks) awaitLast(ctx context.Context) {
	const pollInterval = 5 * time.Millisecond
	for h.active.Load() > 0 && len(h.urlsOf("on_unpublish"))+len(h.urlsOf("on_stop")) > 0 && ctx.Err() == nil {
		jobs.Sleep(ctx, pollInterval)
	}
}

// next returns the next notification. After ctx ends it only drains the queue.
func (h *Hooks) next(ctx context.Context) (c call, ok bool) {
	select {
	case c = <-h.queue:
		return c, true
	case <-ctx.Done():
	}
	select {
	case c = <-h.queue:
		return c, true
	default:
		return call{}, false
	}
}

func (h *Hooks) notify(ctx context.Context, c call) {
	for _, url := range h.urlsOf(c.Action) {
		if err := h.send(ctx, h.config.Load(), url, c); err != nil {
			h.logFailure(c, err)
		}
	}
}

func (h *Hooks) logFailure(c call, err error) {
	if h.logLimit.Allow() {
		h.log.Warn("hook failed", "action", c.Action, "client_id", c.ClientID, "stream", c.StreamURL, "err", err)
	}
}
