package admin

import (
	"cmp"
	"context"
	"io"
	"iter"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/origin/discovery"
	"srsx/proxy/session/ratelimit"
	"srsx/proxy/session/sessions"
)

// Sessions is the part of the router that the API uses.
type Sessions interface {
	Sessions() []sessions.Info
	Oldest(of lb.Stream, limit int) (oldest []sessions.Info, total int)
	All() []*sessions.Entry
	OfStream(s lb.Stream) []*sessions.Entry
	Traffic() []sessions.StreamTraffic
	Sample(now time.Time)
	Rates() []sessions.Rate
	Kick(id uint64) bool
	EvictSilent(s lb.Stream, newcomer sessions.Credentials) time.Duration
	Ejected() []lb.OriginID
	// Decisive returns nil while new streams can be placed.
	Decisive() error
}

// Shared is the state that peers share, by Raft or Redis.
type Shared interface {
	// SaveSnapshot writes the state. RestoreSnapshot replaces it on all peers. Learn merges in the
	// missing entries from another cluster's snapshot.
	SaveSnapshot(ctx context.Context, w io.Writer) error
	RestoreSnapshot(ctx context.Context, r io.Reader) error
	Learn(ctx context.Context, r io.Reader) (Learnt, error)

	// Freshness describes this peer's copy of the state. Barrier waits, with a timeout, until the
	// copy has all acknowledged changes.
	Freshness() Freshness
	Barrier(ctx context.Context) error
}

// Cluster manages a Raft cluster.
type Cluster interface {
	// Join contacts peers at their gossip addresses.
	Join(ctx context.Context, addrs ...string) error
	// Leave removes this peer permanently, then stops its process.
	Leave(ctx context.Context) error
	// ForceLeave removes another peer permanently.
	ForceLeave(ctx context.Context, name string) error

	// Servers lists the Raft members. RemoveServer and TransferLeadership take a name or an id.
	// With an empty name, TransferLeadership picks the best voter.
	Servers() []RaftServer
	RemoveServer(ctx context.Context, name string) error
	TransferLeadership(ctx context.Context, name string) error

	// The keyring methods act on every reachable peer.
	Keys(ctx context.Context) ([]KeyStatus, error)
	InstallKey(ctx context.Context, key string) error
	UseKey(ctx context.Context, fingerprint string) error
	RemoveKey(ctx context.Context, fingerprint string) error
}

// AskPeers sends a query to [AnswerPeer] of all other peers, since each knows only its own
// sessions. With streams, it may skip the peers that do not hold them. It yields the peers' names and
// answers. The answer is nil after a timeout.
type AskPeers func(ctx context.Context, question []byte, about ...lb.Stream) iter.Seq2[string, []byte]

// Config configures a [Server]. Zero values mean the defaults.
type Config struct {
	Balancer lb.Balancer     // required
	Sessions Sessions        // required
	Members  func() []Member // required
	Pulls    func() []Pull   // default: none
	Leader   func() string   // the leader's name, or ""; required
	// States returns each peer's state by name, from local knowledge; default: none.
	States   func() map[string]string
	Node     string              // this peer's name
	URL      string              // at which origins reach this API, such as http://10.0.0.1:12025
	AskPeers AskPeers            // nil: this peer is alone
	Shared   Shared              // nil: this peer is alone
	Cluster  Cluster             // nil: no Raft cluster
	Gatherer prometheus.Gatherer // behind /metrics; required
	Console  http.Handler        // nil: no web console
	Access   Access
	Origins  OriginRules
	Limits   lb.Limits // only to explain refusals
	// OriginTTL is the heartbeat timeout after which an origin may be replaced; default 30 s.
	OriginTTL time.Duration
	Version   string
	Log       *slog.Logger // default: none

	// Diagnose runs the doctor's checks. DebugFiles returns more files for the debug bundle, by name and
	// without secrets. Both are required.
	Diagnose   func(ctx context.Context) []doctor.Finding
	DebugFiles func() map[string][]byte

	Role   string              // edge and both list their own viewers in SRS's API
	Sign   Signer              // required
	Redact func(string) string // removes clients' credentials from a URL; default: none

	// VHostOf maps a host to its configured vhost; default: there are none.
	VHostOf func(host string) string
	// Probe returns an error if an origin does not answer.
	Probe func(context.Context, lb.Origin) error

	// ReadyGrace is how long placing may be impossible before /readyz fails; 0: forever.
	ReadyGrace time.Duration
	// Joined returns why this peer is not a member of its group, which fails /readyz at once; may be nil.
	Joined func() error
}

// Server serves the system API.
type Server struct {
	config   Config
	mux      http.ServeMux
	started  time.Time
	rules    atomic.Pointer[Access]
	auditLog *slog.Logger  // ignores the log level
	logLimit *rate.Limiter // for refused requests
	timeline timeline

	lastNames *lru.Cache[lb.OriginID, string] // see nameOf

	rates   *ratelimit.Buckets // of registrations, since each may cost a probe
	callers callers
	refused *lru.Cache[refusalKey, RefusedRegistration]
	warned  *lru.Cache[string, time.Time] // when a warning about heartbeats was last logged

	finder    *discovery.Finder
	hookRates *ratelimit.Buckets                  // apart from rates, so that hooks cannot crowd out heartbeats
	serverIDs *lru.Cache[refusalKey, lb.OriginID] // static origins, by their hooks' address and server id

	originClient http.Client                        // uses no proxy and follows no redirect
	timedOut     *lru.Cache[lb.OriginID, time.Time] // when an origin's API last did

	draining                 atomic.Int32 // calls of Drain that are not undone
	undecidedSince           atomic.Int64 // Unix ns; 0 while streams can be placed
	lastCheck, previousCheck atomic.Int64 // Unix ns of the last two calls of /readyz
	joinLogged               atomic.Int64 // Unix ns; see noteJoin
}

const (
	registerRate  = 100              // a second from one address
	registerBurst = 10 * time.Second // a host may run many origins
	maxTracked    = 4096             // entries of each table of addresses or origins
	maxRefused    = 100
)

func newServer(config Config) *Server {
	config.Log = cmp.Or(config.Log, slog.New(slog.DiscardHandler))
	if config.Pulls == nil {
		config.Pulls = func() []Pull { return nil }
	}
	if config.OriginTTL <= 0 {
		config.OriginTTL = 30 * time.Second
	}
	if config.States == nil {
		config.States = func() map[string]string { return nil }
	}
	s := &Server{
		config:   config,
		started:  time.Now(),
		auditLog: slog.New(anyLevel{config.Log.Handler()}),
		logLimit: rate.NewLimiter(1, 20),
		rates:    ratelimit.NewBuckets(registerRate, registerBurst, maxTracked),
		originClient: http.Client{
			Transport:     &http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: maxOriginHeader},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
	s.refused, _ = lru.New[refusalKey, RefusedRegistration](maxRefused) // fails only for a size below 1
	s.warned, _ = lru.New[string, time.Time](maxRefused)
	s.timedOut, _ = lru.New[lb.OriginID, time.Time](maxTracked)
	s.lastNames, _ = lru.New[lb.OriginID, string](maxTracked)
	s.serverIDs, _ = lru.New[refusalKey, lb.OriginID](maxTracked)
	s.finder = s.newFinder()
	s.hookRates = ratelimit.NewBuckets(registerRate, registerBurst, maxTracked)
	s.SetAccess(config.Access)
	return s
}

// SetAccess replaces the access rules.
func (s *Server) SetAccess(a Access) { s.rules.Store(&a) }
