package edgelink

import (
	"context"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/hook"
	"srsx/proxy/gate/identify"
	"srsx/proxy/inet"
)

// Gate decides on the clients of edges. Package gate implements it.
type Gate interface {
	Guards(publish bool) bool
	AdmitAtEdge(ctx context.Context, id uint64, r proxy.Request) (proxy.Admitted, error)
	LeaveAtEdge(id uint64, r proxy.Request, hooked []lb.Stream, used proxy.Usage)
	ExplainAccess(r proxy.Request) (grant proxy.Grant, hooksDecide bool, err error)
	// IsLocked reports whether the viewers of a stream need a key.
	IsLocked(stream lb.Stream) bool
	// IsInDoubt reports whether a stream may have a show that this peer has not heard of. It must be fast.
	IsInDoubt(stream lb.Stream) bool
}

// HubConfig configures a [Hub]. All fields are required.
type HubConfig struct {
	Gate     Gate
	Locator  Locator
	Guard    *access.Guard // also has the tokens
	Hooks    *hook.Hooks
	VHosts   identify.VHosts
	Trusted  inet.Networks // load balancers that may name an edge's address
	Audience func(lb.Stream) access.Audience
	// Alert has the health of streams judged again.
	Alert func(ctx context.Context, streams []lb.Stream)
	// WayKey returns the key with which peers sign the way back from the edges of a token.
	WayKey func(token string) [32]byte
	// Held returns why this peer does not know the rules yet, or nil.
	Held    func() error
	Group   *group.Group
	Metrics prometheus.Registerer
	Log     *slog.Logger
}

// Hub serves the links of edges at a peer. It is safe for concurrent use, and needs [Hub.Run].
type Hub struct {
	config    HubConfig
	questions prometheus.Counter
	logLimit  *rate.Limiter

	mu       sync.Mutex     // guards the rest
	links    map[*link]bool // also those that have ended lately
	isClosed bool
}

var (
	errNeedsToken   = proxy.Refusal{Status: http.StatusUnauthorized, Reason: "a token with the role edge is needed"}
	errNeedsUpgrade = proxy.Refusal{Status: http.StatusUpgradeRequired, Reason: "a link needs Upgrade: " + string(webSocket)}
)

// NewHub returns a hub, and lets it answer the other peers.
func NewHub(config HubConfig) *Hub {
	h := &Hub{config: config, links: make(map[*link]bool), logLimit: rate.NewLimiter(1, 100)}
	h.questions = promauto.With(config.Metrics).NewCounter(prometheus.CounterOpts{
		Name: "srsx_edge_questions_total", Help: "Questions about clients from edges with a token.",
	})

	callEdges.Serve(config.Group, h.ownEdges)
	callRelay.Handle(config.Group, h.relay)

	return h
}

// Run ends the links whose tokens are removed. When ctx ends, it ends all links and takes no more.
func (h *Hub) Run(ctx context.Context) {
	jobs.Run(ctx,
		jobs.Job{Name: "edges.revoke", AtStart: true, Watch: h.config.Guard.TokensChanged, Do: jobs.Func(h.endRevoked)},
		jobs.Job{Name: "edges.remove", AtStart: true, Watch: h.config.Guard.Keys().EdgeTokensChanged, Do: jobs.Func(h.endRevoked)},
	)

	h.mu.Lock()
	defer h.mu.Unlock()

	h.isClosed = true
	for l := range h.links {
		l.end(proxy.ErrShutdown)
	}
}

func (h *Hub) endRevoked(context.Context) {
	for _, l := range h.all() {
		l.endIfRevoked()
	}
}

// ServeHTTP serves one link until it ends.
func (h *Hub) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	secret := secretOf(r)
	held := h.config.Held()
	caller := h.config.Trusted.CallerOf(r)
	token, isKnown := h.config.Guard.FindEdgeToken(secret, caller.Addr())
	if !isKnown && secret != "" && held != nil { // it may be a stored token, and a refusal ends the edge's sessions
		proxy.RefusalOf(held).Write(w)
		return
	}

	if !isKnown {
		if secret != "" {
			h.log().WarnContext(r.Context(), "edge refused", "client", caller.String(), "err", errNeedsToken)
		}

		w.Header().Set("WWW-Authenticate", challenge)
		errNeedsToken.Write(w)
		return
	}

	ctx, end := context.WithCancelCause(context.WithoutCancel(r.Context())) // that would hide the cause of a failed read
	defer end(nil)

	l := newLink(h, r, caller, token, end)
	err := h.open(w, r, l)
	if err != nil {
		proxy.RefusalOf(err).Write(w)
		return
	}

	h.log().InfoContext(ctx, "edge linked", "edge", l.Name, "client", caller.String())
	err = l.serve(ctx)
	h.log().InfoContext(ctx, "edge unlinked", "edge", l.Name, "reason", err)
}

func secretOf(r *http.Request) string {
	return strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
}

// open gives a link its connection, and lists it.
func (h *Hub) open(w http.ResponseWriter, r *http.Request, l *link) (err error) {
	if upgradeOf(r) != webSocket {
		return errNeedsUpgrade
	}

	err = h.config.Held()
	if err != nil {
		return err
	}

	err = h.add(l)
	if err != nil {
		return err
	}

	l.conn, err = acceptWebSocket(w, r) // other goroutines use it only after the edge's first question
	if err != nil {
		l.noteEnd()
	}

	return err
}

// add lists a link, in place of the ended ones of its edge. Other ended links count, which bounds the
// names that a token can make up.
func (h *Hub) add(l *link) error {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.isClosed {
		return proxy.ErrShutdown
	}

	maps.DeleteFunc(h.links, func(old *link, _ bool) bool {
		state := old.read()
		return state.isForgotten() || (state.hasEnded() && old.Name == l.Name)
	})
	if h.countOf(l.token.Name) >= maxLinksPerToken {
		return &proxy.LimitError{Limit: "edges with one token"}
	}

	h.links[l] = true

	return nil
}

// countOf counts the links of a token. The caller holds h.mu.
func (h *Hub) countOf(token string) (count int) {
	for l := range h.links {
		if l.token.Name == token {
			count++
		}
	}

	return count
}

// all returns the links, the newest first.
func (h *Hub) all() []*link {
	h.mu.Lock()
	defer h.mu.Unlock()

	maps.DeleteFunc(h.links, func(l *link, _ bool) bool { return l.read().isForgotten() })

	return slices.SortedFunc(maps.Keys(h.links), func(a, b *link) int { return b.started.Compare(a.started) })
}

// log returns the logger for one line, at a limited rate.
func (h *Hub) log() *slog.Logger {
	if h.logLimit.Allow() {
		return h.config.Log
	}

	return slog.New(slog.DiscardHandler)
}

func (h *Hub) terms(token string) terms {
	c := &h.config
	wayKey := c.WayKey(token)

	return terms{
		Now: time.Now(), VHosts: c.VHosts.Names(), GuardsPlay: c.Gate.Guards(false), GuardsPublish: c.Gate.Guards(true),
		AsksEach: h.asksEach(), HearsEnds: c.Hooks.HasOnStop(), Reconnect: c.Guard.Reconnect(), WayKey: wayKey[:],
		Public: c.Guard.PublicPaths(),
	}
}

// asksEach reports whether two viewers without credentials may get different verdicts.
func (h *Hub) asksEach() bool {
	return h.config.Hooks.Decides(false) || h.config.Guard.ChecksViewersNetworks()
}

func (h *Hub) protectionOf(stream lb.Stream) access.Protection {
	return access.Protection{Audience: h.config.Audience(stream), IsLocked: h.config.Guard.NeedsStreamKey(stream)}
}
