// Package httpstream serves players over HTTP: live bodies (FLV, TS, MP3, AAC),
// HLS with all that it uses, and static files for whatever is no stream.
package httpstream

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/httpstream/cache"
	"srsx/proxy/httpstream/continuity"
	"srsx/proxy/identify"
	"srsx/proxy/relay"
)

// Finder is what this package needs from the balancer beside the Opener: to
// look without placing.
type Finder interface {
	Lookup(s lb.Stream) (lb.Placement, lb.Origin, bool)
	Origin(id lb.OriginID) (lb.OriginStatus, bool)
	Origins() []lb.OriginStatus
}

// Config of a [Server]. Zero values mean the defaults.
type Config struct {
	Opener   proxy.Opener // required
	Finder   Finder       // required
	VHosts   identify.VHosts
	Trusted  identify.Networks // whose X-Forwarded-For is believed
	NodeID   string            // of this peer, in the hop mark
	HintKey  func() HintKey    // required: signs where segments are; may change once the peer is in its cluster
	Static   fs.FS             // default: none
	Versions http.Handler      // answers /api/v1/versions; default: none
	// Challenges answers below /.well-known/acme-challenge/, where a CA finds out whose a
	// name is; default: none.
	Challenges http.Handler
	Log        *slog.Logger  // default: none
	Engine     *relay.Engine // passes live bodies on; default: one without a tick
	Metrics    *Metrics      // default: registered nowhere
	// Authorize decides about a request that an HLS session was not admitted for; see
	// [routing.Router.Authorize]. Default: each may go on.
	Authorize func(context.Context, proxy.Request) error
	// AskPeers reaches the other peers that fetch from origins; see [continuity.Config].
	AskPeers func(ctx context.Context, question []byte) iter.Seq2[string, []byte]
	// Edges serve live bodies, by the extension of their path. Default: each player has
	// a connection to the origin.
	Edges map[string]*edge.Edge

	// AnswerTimeout is for an origin's response header, and for each 16 KB of a
	// playlist or segment; default 20 s. A blocking reload of LL-HLS may take
	// as long as HoldTime.
	AnswerTimeout time.Duration
	HeaderTimeout time.Duration // for a client's request header; default 10 s
	IdleTimeout   time.Duration // for its next request; default 60 s
	WriteTimeout  time.Duration // for a client to take 32 KB; default 10 s
	HoldTime      time.Duration // of an HLS session after its last request, at least; default 30 s

	// Cache is how many bytes of playlists and segments are kept, for which each is
	// fetched once for all its viewers. Default: none are, and each viewer's request
	// reaches the origin.
	Cache int64
	// CacheDir is where long segments are kept. Default: in memory.
	CacheDir string
	// Upstream opens the sessions by which the cache is filled; default: Opener.
	Upstream proxy.Opener
	// UpstreamQuery are the parameters with which streams are asked for then; default:
	// those of the viewer who comes first, as with [edge.ViewersQuery].
	UpstreamQuery string
}

// Server serves HTTP on one listener.
type Server struct {
	config    Config
	clients   sync.WaitGroup // connections
	kept      kept
	viewers   *viewers
	cache     *cache.Cache[answered] // nil: none
	pulls     *viewers               // by which a stream is fetched into the cache
	repeats   repeats
	playlists *continuity.Tracker
	long      *semaphore.Weighted // see longPlaylists
	prints    proxy.OriginIndex
	pools     pools
	refusals  *proxy.RefusalLog
}

// NewServer returns a server.
func NewServer(config Config) *Server {
	if config.Log == nil {
		config.Log = slog.New(slog.DiscardHandler)
	}
	if config.Engine == nil {
		config.Engine = relay.New(0)
	}
	if config.Metrics == nil {
		config.Metrics = NewMetrics(nil)
	}
	if config.Authorize == nil {
		config.Authorize = func(context.Context, proxy.Request) error { return nil }
	}
	if config.Upstream == nil {
		config.Upstream = config.Opener
	}
	if config.UpstreamQuery == edge.ViewersQuery {
		config.UpstreamQuery = ""
	}
	for timeout, standard := range map[*time.Duration]time.Duration{
		&config.AnswerTimeout: 20 * time.Second, &config.HeaderTimeout: 10 * time.Second,
		&config.IdleTimeout: 60 * time.Second, &config.WriteTimeout: 10 * time.Second,
		&config.HoldTime: 30 * time.Second,
	} {
		if *timeout <= 0 {
			*timeout = standard
		}
	}
	s := &Server{
		config: config, viewers: newViewers(config.HoldTime), pulls: newViewers(config.HoldTime),
		refusals: proxy.NewRefusalLog(config.Log, "http"), long: semaphore.NewWeighted(longPlaylists),
	}
	s.playlists = continuity.New(continuity.Config{Hold: config.HoldTime, Serves: s.isUp, AskPeers: config.AskPeers})
	if config.Cache > 0 {
		s.cache = cache.New[answered](cache.Config{Size: config.Cache, Dir: config.CacheDir})
		config.Metrics.cache.Store(s.cache)
	}
	return s
}

// connKey is the context key of a request's *clientConn.
type connKey struct{}

// Serve serves clients until ln is closed, and returns when the last of them
// has gone. When ctx ends their connections are closed.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	server := &http.Server{
		Handler:           s,
		ReadHeaderTimeout: s.config.HeaderTimeout,
		IdleTimeout:       s.config.IdleTimeout,
		MaxHeaderBytes:    64 << 10,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			return context.WithValue(ctx, connKey{}, conn)
		},
		ErrorLog: slog.NewLogLogger(s.config.Log.Handler(), slog.LevelDebug),
		ConnState: func(conn net.Conn, state http.ConnState) {
			if c, ok := conn.(*clientConn); ok {
				c.resting.Store(state == http.StateNew || state == http.StateIdle)
			}
			switch state {
			case http.StateNew:
				s.clients.Add(1)
			case http.StateClosed:
				s.clients.Done()
			case http.StateActive, http.StateIdle, http.StateHijacked: // see join
			}
		},
	}
	var sweeping sync.WaitGroup
	sweep, stop := context.WithCancel(ctx)
	sweeping.Go(func() { s.viewers.sweep(sweep) })
	sweeping.Go(func() { s.pulls.sweep(sweep) })
	sweeping.Go(func() { s.kept.sweep(sweep) })
	sweeping.Go(func() { s.playlists.Run(sweep) })
	closing := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer func() {
		server.SetKeepAlivesEnabled(false) // ends the idle ones
		s.clients.Wait()
		closing()
		if s.cache != nil {
			s.cache.Close()
		}
		stop()
		sweeping.Wait()
		s.viewers.endAll()
		s.pulls.endAll()
		s.kept.closeIdle(time.Now())
	}()
	err := server.Serve(clientListener{Listener: ln, server: s, serving: ctx})
	if errors.Is(err, net.ErrClosed) || errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// ServeHTTP routes one request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if conn, ok := r.Context().Value(connKey{}).(*clientConn); ok {
		conn.served()
		defer conn.awaited.forget()
		r.TLS = conn.tlsState()
	}
	s.handle(&reply{ResponseWriter: w}, r)
}

func (s *Server) handle(w *reply, r *http.Request) {
	allowEverywhere(w.Header())
	if r.URL.Path == "/api/v1/versions" && s.config.Versions != nil && r.Method != http.MethodOptions {
		if r.ContentLength != 0 || !r.ProtoAtLeast(1, 1) {
			w.Header().Set("Connection", "close") // as below
		}
		s.config.Versions.ServeHTTP(w, r)
		return
	}
	if r.ContentLength != 0 {
		// Nothing here takes a body: an unread one would hide that the client
		// left, and the shapes that smuggle requests all need one.
		w.Header().Set("Connection", "close")
		s.turnAway(w, r, errBody)
		return
	}
	if !r.ProtoAtLeast(1, 1) {
		// An HTTP/1.0 request may announce a body in ways that net/http
		// overlooks, so nothing that follows is another request.
		w.Header().Set("Connection", "close")
	}
	switch r.Method {
	case http.MethodGet, http.MethodHead:
		s.serve(w, r)
	case http.MethodOptions:
		preflight(w, r)
	default:
		w.Header().Set("Allow", methods)
		proxy.Refusal{Status: http.StatusMethodNotAllowed, Reason: "only " + methods + " are served here"}.Write(w)
	}
}

const methods = "GET, HEAD, OPTIONS"

func (s *Server) serve(w *reply, r *http.Request) {
	if s.config.Challenges != nil && strings.HasPrefix(r.URL.Path, "/.well-known/acme-challenge/") {
		s.config.Challenges.ServeHTTP(w, r)
		return
	}
	k := kindOf(extOf(r))
	if k == other {
		if _, _, ok := s.hinted(r); ok {
			k = segment // whatever its name is, a playlist of ours names it
		}
	}
	if k == other || s.isStatic(r.URL.Path) {
		s.serveStatic(w, r)
		return
	}
	if err := proxy.CheckHops(r.Header.Get(proxy.HopHeader), s.config.NodeID); err != nil {
		s.turnAway(w, r, err)
		return
	}
	if k == liveOrSegment {
		k = live
		if s.isSegment(r) {
			k = segment
		}
	}
	switch {
	case k != live && s.cache != nil:
		s.serveCached(w, r, k)
	case k == playlist:
		s.servePlaylist(w, r)
	case k == segment:
		s.serveSegment(w, r)
	default:
		s.serveLive(w, r)
	}
}

func extOf(r *http.Request) string { return strings.ToLower(path.Ext(r.URL.Path)) }

// errBody refuses a request that announces a body.
var errBody = errors.New("no body is taken here")

// turnAway refuses a request that came to no session, which would log its end.
func (s *Server) turnAway(w *reply, r *http.Request, err error) {
	if r.Context().Err() != nil {
		return // nobody is there to hear it
	}
	s.refusals.Log(s.config.Trusted.ClientOf(r), err)
	if errors.Is(err, proxy.ErrShutdown) {
		w.Header().Set("Connection", "close") // a load balancer may lead the next one to another peer
	}
	refusalOf(err).Write(w)
}

// allowEverywhere lets pages of any site play: there are no cookies here that
// could be misused.
func allowEverywhere(h http.Header) {
	h.Set("Access-Control-Allow-Origin", "*")
	h.Set("Access-Control-Expose-Headers", "Content-Length, Content-Range, Accept-Ranges, Date, Age, X-Cache")
}

func preflight(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Access-Control-Allow-Methods", methods)
	if asked := r.Header.Get("Access-Control-Request-Headers"); asked != "" {
		h.Set("Access-Control-Allow-Headers", asked)
	}
	h.Set("Access-Control-Max-Age", "86400")
	h.Set("Allow", methods)
	w.WriteHeader(http.StatusNoContent)
}
