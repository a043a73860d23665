// Package admin is the system API: origins register here, operators look and
// steer, monitoring reads. It has the Go client of the same API.
package admin

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"mime"
	"net"
	"net/http"
	"net/netip"
	"path"
	"reflect"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy/doctor"
	"srsx/proxy/listen"
	"srsx/proxy/routing"
)

// Sessions is what this package needs of the router.
type Sessions interface {
	Sessions() []routing.SessionInfo
	StreamSessions(s lb.Stream) int
	Traffic() []routing.StreamTraffic
	Counts() (total int, byOrigin map[lb.OriginID]int)
	Kick(id uint64) bool
	Ejected() []lb.OriginID
	// Decisive is nil while new streams can be placed, by whoever decides for this peer now.
	Decisive() error
}

// Member is one peer of the cluster.
type Member struct {
	Name     string `json:"name"`
	Addr     string `json:"addr"`
	System   string `json:"system,omitempty"` // host:port of its system API, where known
	Gossip   string `json:"-"`                // host:port, in a cluster
	State    string `json:"state"`            // alive, failed, left
	Role     string `json:"role"`             // leader, voter, non-voter
	Version  string `json:"version"`
	Leader   bool   `json:"leader"`
	Streams  int    `json:"streams"`
	Sessions int    `json:"sessions"`
	Insecure bool   `json:"insecure"` // reachable from elsewhere without tokens
}

// Pull is a stream that this peer fetches once for all who watch it.
type Pull struct {
	Stream   string      `json:"stream"`
	Kind     string      `json:"kind"` // of what is fetched: flv, ts, webrtc
	From     lb.OriginID `json:"from"`
	Viewers  int         `json:"viewers"`
	HitRatio float64     `json:"hit_ratio"` // share of its viewers for whom nothing had to be fetched
	Buffer   int64       `json:"buffer"`    // bytes kept for who comes late
	Started  time.Time   `json:"started"`
}

// Config of a [Server]. Zero values mean the defaults.
type Config struct {
	Balancer lb.Balancer     // required
	Sessions Sessions        // required
	Members  func() []Member // required
	Pulls    func() []Pull   // default: there are none
	Leader   func() string   // name of the one that leads, empty for none; required
	// States are those of the peers by their names, without asking them; default: none.
	States   func() map[string]string
	Node     string              // name of this peer among them
	AskPeers AskPeers            // nil: this peer is alone
	Shared   Shared              // nil: this peer is alone
	Cluster  Cluster             // nil: this peer is not one of a cluster
	Gatherer prometheus.Gatherer // behind /metrics; required
	Console  http.Handler        // the page for people; nil: none
	Access   Access
	Origins  OriginRules
	// OriginTTL is how long an origin is silent until it counts as gone for who registers
	// in its place; default 30 s.
	OriginTTL time.Duration
	Version   string
	Log       *slog.Logger // default: none

	// Examine looks at what this peer needs, Notes are the files of the debug
	// bundle that only its process can write, by name and without secrets; both
	// are required.
	Examine func(ctx context.Context) []doctor.Finding
	Notes   func() map[string][]byte

	// ReadyGrace is how long the backend may be unable to decide before
	// /readyz says so; 0: it never does.
	ReadyGrace time.Duration
}

// Server serves the system API on one listener.
type Server struct {
	config   Config
	mux      *http.ServeMux
	rates    *rates
	started  time.Time
	refusals *rate.Limiter // of log lines about refused registrations
	trail    *slog.Logger  // of changes, at any level
	callers  callers
	refused  refusedRegistrations
	rules    atomic.Pointer[Access] // of who may what
	srs      *originAPIs
	timeline *timeline
	draining atomic.Int32 // reasons to
	unsure   atomic.Int64 // unix ns since when the backend cannot decide; 0: it can
	look     atomic.Int64 // unix ns when /readyz was last found well, as the next
	lastLook atomic.Int64 // the time before that
}

// NewServer returns a server.
func NewServer(config Config) *Server {
	if config.Log == nil {
		config.Log = slog.New(slog.DiscardHandler)
	}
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
		config: config, started: time.Now(), mux: http.NewServeMux(), rates: newRates(), refusals: rate.NewLimiter(1, refusalBurst),
		srs: newOriginAPIs(), timeline: newTimeline(), trail: slog.New(always{config.Log.Handler()}),
	}
	s.SetAccess(config.Access)
	s.routes()
	return s
}

// SetAccess has other rules count from the next request on.
func (s *Server) SetAccess(a Access) { s.rules.Store(&a) }

// routes is the whole API. The guard stands beside each path.
func (s *Server) routes() {
	open, guarded := s.open, s.guarded
	s.mux.Handle("POST /api/v1/srs/register", open(s.serveRegistration))
	s.mux.Handle("POST /api/v1/srs/register/{token}", open(s.serveRegistration))
	s.mux.Handle("GET /api/v1/versions", s.Versions())
	s.mux.Handle("POST /api/v1/versions", s.Versions())
	s.mux.Handle("GET /livez", open(s.livez))
	s.mux.Handle("GET /readyz", open(s.readyz))
	s.mux.Handle("GET /metrics", promhttp.HandlerFor(s.config.Gatherer, promhttp.HandlerOpts{}))

	s.mux.Handle("GET /api/v1/origins", guarded(s.orConsistent(s.origins)))
	s.mux.Handle("GET /api/v1/origins/{id}", guarded(s.orConsistent(s.origin)))
	s.mux.Handle("GET /api/v1/origins/{id}/plan", guarded(s.planDrain))
	s.mux.Handle("PUT /api/v1/origins/{id}/{verb}", guarded(s.changeOrigin))
	s.mux.Handle("DELETE /api/v1/origins/{id}", guarded(s.removeOrigin))
	s.mux.Handle("GET /api/v1/registrations/refused", guarded(s.listRefused))
	s.mux.Handle("GET /api/v1/placements", guarded(s.orConsistent(s.placements)))
	s.mux.Handle("GET /api/v1/placements/{vhost}/{app}/{name}", guarded(s.orConsistent(s.placement)))
	s.mux.Handle("GET /api/v1/placements/{vhost}/{app}/{name}/explain", guarded(s.explain))
	s.mux.Handle("GET /api/v1/placements/{vhost}/{app}/{name}/history", guarded(s.history))
	s.mux.Handle("DELETE /api/v1/placements/{vhost}/{app}/{name}", guarded(s.forget))
	s.mux.Handle("PUT /api/v1/placements/{vhost}/{app}/{name}", guarded(s.move))
	s.mux.Handle("GET /api/v1/sessions", guarded(s.sessions))
	s.mux.Handle("DELETE /api/v1/sessions/{id}", guarded(s.kick))
	s.mux.Handle("GET /api/v1/pulls", guarded(s.pulls))
	s.mux.Handle("GET /api/v1/access", guarded(s.access))
	s.mux.Handle("GET /api/v1/traffic", guarded(s.traffic))
	s.mux.Handle("GET /api/v1/members", guarded(s.members))
	s.mux.Handle("GET /api/v1/status/leader", guarded(s.leader))
	s.mux.Handle("GET /api/v1/events", s.guard(s.events))
	s.mux.Handle("GET /api/v1/doctor", guarded(s.examine))
	s.mux.Handle("GET /api/v1/debug", s.guard(s.debug))
	s.clusterRoutes()
}

// Serve serves until ln is closed or ctx ends, as [listen.ServeHTTP] does.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	server := &http.Server{
		Handler:           s,
		ReadHeaderTimeout: 10 * time.Second,
		ReadTimeout:       15 * time.Second,
		IdleTimeout:       60 * time.Second,
		MaxHeaderBytes:    64 << 10,
		ConnContext:       withPeer,
		ErrorLog:          slog.NewLogLogger(s.config.Log.Handler(), slog.LevelDebug),
	}
	return listen.ServeHTTP(ctx, ln, server)
}

// ServeHTTP serves one request, unknown paths and methods included: they get
// JSON as everything does.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if !s.reaches(w, r) {
		return
	}
	escaped := r.URL.EscapedPath()
	_, pattern := s.mux.Handler(r)
	switch {
	case s.config.Console != nil && (escaped == "/" || strings.HasPrefix(escaped+"/", "/console/")):
		s.config.Console.ServeHTTP(w, r)
	case path.Clean(escaped) != escaped: // the mux would redirect
		reply(w, nil, &apiError{http.StatusNotFound, "no such path"})
	case pattern != "":
		s.mux.ServeHTTP(w, r)
	default:
		allowed := s.methods(r)
		if len(allowed) == 0 {
			reply(w, nil, &apiError{http.StatusNotFound, "no such path"})
			return
		}
		w.Header().Set("Allow", strings.Join(allowed, ", "))
		reply(w, nil, &apiError{http.StatusMethodNotAllowed, "no such method here: " + strings.Join(allowed, ", ")})
	}
}

// reaches reports whether a caller may ask anything at all, and else refuses it.
func (s *Server) reaches(w http.ResponseWriter, r *http.Request) bool {
	if s.rules.Load().reaches(r) {
		return true
	}
	err := &apiError{http.StatusForbidden, "this API does not serve your address"}
	if writes(r) {
		s.audit(r, "", true, &audited{err: err})
	}
	if r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, registerPath) && s.rates.allow(addrOf(r)) {
		var beat Heartbeat
		_ = decode(r, &beat) // only to name the origin
		s.reportRefusal(r, beat, withRemedy(err, "add "+addrOf(r).String()+" to -system-allow"))
	}
	reply(w, nil, err)
	return false
}

// methods lists those that the path of a request has.
func (s *Server) methods(r *http.Request) (allowed []string) {
	probe := r.Clone(r.Context())
	for _, probe.Method = range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete} {
		if _, pattern := s.mux.Handler(probe); pattern != "" {
			allowed = append(allowed, probe.Method)
		}
	}
	return allowed
}

// IsWatched reports whether somebody asks /readyz at least once a minute, as load balancers
// do: the last time but one was within two.
func (s *Server) IsWatched() bool {
	const often = time.Minute
	return time.Since(time.Unix(0, s.lastLook.Load())) < 2*often
}

// GiveWay ends the streams of events, so that [Server.Serve] can return: who follows them finds
// the process that takes the place of this one.
func (s *Server) GiveWay() { s.timeline.end() }

// Drain makes /readyz fail from now on, until it is undone.
func (s *Server) Drain() (undo func()) {
	s.draining.Add(1)
	return func() { s.draining.Add(-1) }
}

// apiError is a refusal with its HTTP status.
type apiError struct {
	status int
	text   string
}

func (e *apiError) Error() string { return e.text }

// statusOf finds the status that fits an error.
func statusOf(err error) int {
	var api *apiError
	switch {
	case errors.As(err, &api):
		return api.status
	case errors.Is(err, lb.ErrNotFound):
		return http.StatusNotFound
	case errors.Is(err, lb.ErrDuplicateOrigin), errors.Is(err, lb.ErrConflict):
		return http.StatusConflict
	case errors.Is(err, lb.ErrLimit):
		return http.StatusTooManyRequests
	case errors.Is(err, lb.ErrNoOrigin), errors.Is(err, lb.ErrUndecided), errors.Is(err, lb.ErrClosed):
		return http.StatusServiceUnavailable
	default:
		return http.StatusBadRequest
	}
}

// reply sends the one answer of a request: {"code":0, ...body} or an error.
func reply(w http.ResponseWriter, body map[string]any, err error) {
	if a, ok := w.(*audited); ok {
		a.err = err
	}
	status := http.StatusOK
	if err != nil {
		status = statusOf(err)
		body = map[string]any{"code": status, "error": err.Error()}
	} else {
		if body == nil {
			body = map[string]any{}
		}
		body["code"] = 0
	}
	text, err := json.Marshal(body)
	if err != nil {
		status, text = http.StatusInternalServerError, []byte(`{"code":500,"error":"answer cannot be encoded"}`)
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(text)+1))
	w.WriteHeader(status)
	_, _ = w.Write(append(text, '\n'))
}

// action is one API call: it returns the body of the answer or the error.
type action func(r *http.Request) (map[string]any, error)

func (s *Server) open(do action) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := do(r)
		reply(w, body, err)
	})
}

func (s *Server) guarded(do action) http.Handler {
	return s.guard(func(w http.ResponseWriter, r *http.Request) {
		body, err := do(r)
		reply(w, body, err)
	})
}

// guard lets in who may use the guarded part of the API, and logs each write.
func (s *Server) guard(handle http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		by, err := s.rules.Load().admit(r)
		if writes(r) {
			written := &audited{ResponseWriter: w}
			defer s.audit(r, by, err != nil, written)
			w, r = written, r.WithContext(context.WithValue(r.Context(), auditedKey{}, written))
		}
		if err != nil {
			reply(w, nil, err)
			return
		}
		handle(w, r)
	})
}

// audit logs a write once it has been answered. Those that are refused are logged as long
// as they are few.
func (s *Server) audit(r *http.Request, by string, refused bool, written *audited) {
	what := append([]any{"method", r.Method, "path", withoutToken(r.URL.Path), "client", r.RemoteAddr, "by", by, "err", written.err}, written.details...)
	switch {
	case !refused:
		s.trail.InfoContext(r.Context(), "changed by API", what...)
	case s.refusals.Allow():
		s.trail.WarnContext(r.Context(), "change refused by API", what...)
	default:
	}
}

// withoutToken is a path for the log: origins that register have a token in theirs.
func withoutToken(asked string) string {
	const register = registerPath + "/"
	if strings.HasPrefix(path.Clean(asked), register) {
		return register + "..."
	}
	return asked
}

// audited is the answer to a write, of which the log tells.
type audited struct {
	http.ResponseWriter
	err     error // that was replied
	details []any // keys and values for the log
}

// auditedKey is where [Server.guard] keeps the *audited of a write.
type auditedKey struct{}

// detail adds what the path of a write does not say to its line in the log. It is never a
// secret.
func detail(r *http.Request, key string, value any) {
	if written, ok := r.Context().Value(auditedKey{}).(*audited); ok {
		written.details = append(written.details, key, value)
	}
}

// always logs whatever the level is that the log is set to, but for what is logged by its With.
type always struct{ slog.Handler }

// Enabled implements slog.Handler.
func (always) Enabled(context.Context, slog.Level) bool { return true }

// Unwrap is for http.ResponseController.
func (a *audited) Unwrap() http.ResponseWriter { return a.ResponseWriter }

const maxBody = 64 << 10 // bytes: SRS sends one or two kilobytes

// decode reads a JSON body.
func decode(r *http.Request, into any) error {
	if kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || kind != "application/json" {
		return &apiError{http.StatusUnsupportedMediaType, "Content-Type must be application/json"}
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBody+1))
	if err != nil {
		return &apiError{http.StatusBadRequest, "body cannot be read"}
	}
	if len(body) > maxBody {
		return &apiError{http.StatusRequestEntityTooLarge, "body is larger than 64 KB"}
	}
	err = json.Unmarshal(body, into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		return badField(wrong.Field, "is a "+wrong.Value+"; want a "+jsonName(wrong.Type.Kind()))
	}
	if err != nil {
		return &apiError{http.StatusBadRequest, "body: " + err.Error()}
	}
	return nil
}

// jsonName is what JSON calls the values of a kind.
func jsonName(kind reflect.Kind) string {
	switch kind {
	case reflect.String:
		return "string"
	case reflect.Slice:
		return "list of strings"
	case reflect.Struct:
		return "object"
	default:
		return "number"
	}
}

// addrOf returns the address a request came from.
func addrOf(r *http.Request) netip.Addr {
	peer, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return netip.Addr{}
	}
	return peer.Addr().Unmap()
}
