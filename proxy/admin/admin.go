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

	"srsx/proxy/sessions"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy/doctor"
	"srsx/proxy/listen"
)

// Sessions is the part of the router that the API uses.
type Sessions interface {
	Sessions() []sessions.Info
	OfStream(s lb.Stream) []*sessions.Entry
	Traffic() []sessions.StreamTraffic
	Kick(id uint64) bool
	Ejected() []lb.OriginID
	// Decisive returns nil while new streams can be placed.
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

// Pull is a stream that this peer fetches once for all its viewers.
type Pull struct {
	Stream   string      `json:"stream"`
	Kind     string      `json:"kind"` // flv, ts or webrtc
	From     lb.OriginID `json:"from"`
	Viewers  int         `json:"viewers"`
	HitRatio float64     `json:"hit_ratio"` // share of viewers that needed no new fetch
	Buffer   int64       `json:"buffer"`    // bytes buffered for new viewers
	Started  time.Time   `json:"started"`
}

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
	AskPeers AskPeers            // nil: this peer is alone
	Shared   Shared              // nil: this peer is alone
	Cluster  Cluster             // nil: no Raft cluster
	Gatherer prometheus.Gatherer // behind /metrics; required
	Console  http.Handler        // nil: no web console
	Access   Access
	Origins  OriginRules
	// OriginTTL is the heartbeat timeout after which an origin may be replaced; default 30 s.
	OriginTTL time.Duration
	Version   string
	Log       *slog.Logger // default: none

	// Examine runs the doctor's checks. Notes returns more files for the debug bundle, by name and
	// without secrets. Both are required.
	Examine func(ctx context.Context) []doctor.Finding
	Notes   func() map[string][]byte

	// ReadyGrace is how long placing may be impossible before /readyz fails; 0: forever.
	ReadyGrace time.Duration
}

// Server serves the system API on one listener.
type Server struct {
	config         Config
	mux            *http.ServeMux
	rates          *rates
	started        time.Time
	logLimit       *rate.Limiter // for refused requests
	auditLog       *slog.Logger  // ignores the log level
	callers        callers
	refused        refusedRegistrations
	rules          atomic.Pointer[Access]
	srs            *originAPIs
	timeline       *timeline
	draining       atomic.Int32 // calls of Drain that are not undone
	undecidedSince atomic.Int64 // Unix ns; 0 while streams can be placed
	lastCheck      atomic.Int64 // Unix ns of the last /readyz
	previousCheck  atomic.Int64 // and of the one before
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
		config: config, started: time.Now(), mux: http.NewServeMux(), rates: newRates(), logLimit: rate.NewLimiter(1, refusalBurst),
		srs: newOriginAPIs(), timeline: newTimeline(), auditLog: slog.New(anyLevel{config.Log.Handler()}),
	}
	s.SetAccess(config.Access)
	s.routes()
	return s
}

// SetAccess replaces the access rules.
func (s *Server) SetAccess(a Access) { s.rules.Store(&a) }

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

// ServeHTTP serves one request. Unknown paths and methods get a JSON error too.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if !s.checkAddr(w, r) {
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

// checkAddr enforces Access.From. If it returns false, it has sent the refusal.
func (s *Server) checkAddr(w http.ResponseWriter, r *http.Request) bool {
	if s.rules.Load().allowsAddr(r) {
		return true
	}
	err := &apiError{http.StatusForbidden, "this API does not serve your address"}
	if writes(r) {
		s.audit(r, "", true, &auditWriter{err: err})
	}
	if r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, registerPath) && s.rates.allow(addrOf(r)) {
		var beat Heartbeat
		_ = decode(r, &beat) // only to name the origin
		s.reportRefusal(r, beat, withRemedy(err, "add "+addrOf(r).String()+" to -system-allow"))
	}
	reply(w, nil, err)
	return false
}

// methods lists the methods that the request's path supports.
func (s *Server) methods(r *http.Request) (allowed []string) {
	probe := r.Clone(r.Context())
	for _, probe.Method = range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete} {
		if _, pattern := s.mux.Handler(probe); pattern != "" {
			allowed = append(allowed, probe.Method)
		}
	}
	return allowed
}

// IsWatched reports whether a load balancer seems to poll /readyz: twice in the last two minutes.
func (s *Server) IsWatched() bool {
	const often = time.Minute
	return time.Since(time.Unix(0, s.previousCheck.Load())) < 2*often
}

// GiveWay ends all event streams for a hot restart. Their clients reconnect to the new process.
func (s *Server) GiveWay() { s.timeline.end() }

// Drain makes /readyz fail until undo is called.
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

// reply sends {"code":0, ...body}, or the error.
func reply(w http.ResponseWriter, body map[string]any, err error) {
	if a, ok := w.(*auditWriter); ok {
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

// action handles an API call and returns the response body.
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

// guard enforces the access rules and audits each write.
func (s *Server) guard(handle http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		by, err := s.rules.Load().admit(r)
		if writes(r) {
			written := &auditWriter{ResponseWriter: w}
			defer s.audit(r, by, err != nil, written)
			w, r = written, r.WithContext(context.WithValue(r.Context(), auditKey{}, written))
		}
		if err != nil {
			reply(w, nil, err)
			return
		}
		handle(w, r)
	})
}

// audit logs a finished write. Refused writes are logged at a limited rate.
func (s *Server) audit(r *http.Request, by string, refused bool, written *auditWriter) {
	attrs := append([]any{"method", r.Method, "path", withoutToken(r.URL.Path), "client", r.RemoteAddr, "by", by, "err", written.err}, written.details...)
	switch {
	case !refused:
		s.auditLog.InfoContext(r.Context(), "changed by API", attrs...)
	case s.logLimit.Allow():
		s.auditLog.WarnContext(r.Context(), "change refused by API", attrs...)
	default:
	}
}

// withoutToken removes the register token from a path, for the log.
func withoutToken(urlPath string) string {
	const register = registerPath + "/"
	if strings.HasPrefix(path.Clean(urlPath), register) {
		return register + "..."
	}
	return urlPath
}

// auditWriter records the outcome of a write for the audit log.
type auditWriter struct {
	http.ResponseWriter
	err     error
	details []any // keys and values for the log
}

// auditKey is the context key of a request's *auditWriter.
type auditKey struct{}

// detail adds a key and value to the audit log line. Never pass a secret.
func detail(r *http.Request, key string, value any) {
	if written, ok := r.Context().Value(auditKey{}).(*auditWriter); ok {
		written.details = append(written.details, key, value)
	}
}

// anyLevel is a handler that ignores the log level. Loggers derived by With do not.
type anyLevel struct{ slog.Handler }

// Enabled implements slog.Handler.
func (anyLevel) Enabled(context.Context, slog.Level) bool { return true }

// Unwrap is for http.ResponseController.
func (a *auditWriter) Unwrap() http.ResponseWriter { return a.ResponseWriter }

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

// jsonName returns the JSON term for a kind.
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
