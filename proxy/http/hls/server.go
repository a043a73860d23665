// Package hls serves HLS playlists and the files that they list.
//
// Every request takes the same path:
//
//  1. [Server.Route] identifies its stream, by a signed hint or by its name (identify.go).
//  2. It joins the viewer's session (session.go, viewer.go) and is authorized (access.go).
//  3. A proxy fetches the file from the origin (origin.go, playlist.go). An edge reads it from
//     the cache (edge.go), which one pull fills for all viewers (pull.go, pullplaylist.go).
//  4. A playlist is renumbered if its stream has moved (move.go), and gets hints (rewrite.go).
//
// An edge without rules and hooks does step 2 after the lookup, so that a missing file costs no session.
// Sessions follow their stream to other origins (follow.go). In a planned move, a handoff joins the
// segments of both origins (handoff.go). A rendition may be a stream at another origin (rendition.go), and a
// file without a publisher is searched for (locate.go). Kinds of origins name their playlists differently, so
// new viewers are redirected (layout.go), and connected ones get a substitute (substitute.go).
package hls

import (
	"bufio"
	"cmp"
	"context"
	"hash/maphash"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/channel/channelview"
	"srsx/proxy/edge"
	"srsx/proxy/http/hls/cache"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/origin/advice"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/session/access"
	"srsx/proxy/session/identify"
	"srsx/proxy/session/viewerid"
	"srsx/proxy/transport/http1"
)

// Finder looks up placements and origins without placing a stream.
type Finder interface {
	fingerprint.Origins
	Lookup(s lb.Stream) (lb.Placement, lb.Origin, bool)
	History(s lb.Stream) []lb.Event
	Explain(ctx context.Context, w lb.Want) (lb.Explanation, error)
}

// Config configures a [Server]. Opener, Finder, Client, CORS and HintKey are required.
type Config struct {
	Opener  proxy.Opener
	Finder  Finder
	VHosts  identify.VHosts
	Client  *http1.Client
	CORS    *http1.CORS
	HintKey func() HintKey // may change when the peer joins its cluster
	// Authorize decides on requests beyond what their session was admitted for; nil allows them.
	Authorize func(context.Context, proxy.Request) error
	Rules     Rules           // may be nil
	Adviser   *advice.Adviser // may be nil
	// Guarded reports whether viewers need permission. Default: they do not.
	Guarded func() bool
	// Audience says which viewers may play a stream while Guarded is true. Default: [access.Admitted].
	Audience func(lb.Stream) access.Audience
	// IsStarting reports whether a stream has just been started for its viewers. Optional.
	IsStarting func(lb.Stream) bool
	// Visit returns the visit of a channel on demand at an origin that keeps old segments; see leftovers.go. Optional.
	Visit func(lb.Stream, lb.Origin) channelview.Visit
	// AskPeers reaches the other peers that fetch from origins; see [continuity.Config].
	AskPeers continuity.AskPeers
	ViewerID viewerid.Parameter // default: viewers have no id
	HoldTime time.Duration      // least life of a session after its last request; default 30 s

	Cache         int64        // bytes; 0: each request goes to the origin
	CacheDir      string       // for long segments; default: memory
	Upstream      proxy.Opener // opens the sessions that fill the cache; default: Opener
	UpstreamQuery string       // sent by those sessions; default: the first viewer's query
	Metrics       *Metrics
}

// Server serves HLS. Call Sweep regularly, and Close at the end.
type Server struct {
	config    Config
	viewers   *sessionTable
	seed      maphash.Seed         // for the marks of viewers
	pulls     *sessionTable        // one for each stream: at an edge, and for renditions at a proxy
	cache     *cache.Cache[*entry] // nil at a proxy
	playlists *continuity.Tracker
	origins   fingerprint.Index
	saved     savedSegments
	ctx       context.Context //nolint:containedctx // of handoffs, which outlive requests and sessions
	cancel    context.CancelFunc

	playlistLocator, fileLocator *locator

	locks     *lru.Cache[fileKey, *resource] // by folder; see login.go
	secrets   *lru.Cache[fileKey, string]    // see originsession.go
	leftovers *lru.Cache[fileKey, leftovers] // by playlist and visit

	substitutes *lru.Cache[fileKey, playlistLink] // see substituteKey

	readers    sync.Pool           // of *bufio.Reader with maxLine bytes
	longMemory *semaphore.Weighted // see maxLongMemory
}

// NewServer returns a server.
func NewServer(config Config) *Server {
	if config.Metrics == nil {
		config.Metrics = NewMetrics(prometheus.NewRegistry())
	}
	if config.Guarded == nil {
		config.Guarded = func() bool { return false }
	}
	if config.Audience == nil {
		config.Audience = func(lb.Stream) access.Audience { return access.Admitted }
	}
	if config.Upstream == nil {
		config.Upstream = config.Opener
	}
	if config.UpstreamQuery == edge.ViewersQuery {
		config.UpstreamQuery = ""
	}
	hold := cmp.Or(config.HoldTime, 30*time.Second)
	s := &Server{
		config: config, viewers: newSessionTable(hold), pulls: newSessionTable(hold),
		seed:       maphash.MakeSeed(),
		longMemory: semaphore.NewWeighted(maxLongMemory), playlistLocator: newLocator(), fileLocator: newLocator(),
	}
	s.locks, _ = lru.New[fileKey, *resource](maxLocked) // these fail only without a size
	s.secrets, _ = lru.New[fileKey, string](maxOriginSessions)
	s.substitutes, _ = lru.New[fileKey, playlistLink](maxOriginSessions)
	s.leftovers, _ = lru.New[fileKey, leftovers](maxLeftovers)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.saved.byKey = make(map[savedKey]savedSegment)
	s.watch(s.pulls)
	if config.Cache <= 0 {
		s.watch(s.viewers)
	}
	s.readers.New = func() any { return bufio.NewReaderSize(nil, maxLine) }
	s.playlists = continuity.New(continuity.Config{Hold: hold, IsUp: s.isUp, AskPeers: config.AskPeers})
	if config.Cache > 0 {
		s.cache = cache.New[*entry](cache.Config{Size: config.Cache, Dir: config.CacheDir})
		config.Metrics.cache.Store(s.cache)
	}
	return s
}

// Sweep ends expired sessions and forgets unused playlists.
func (s *Server) Sweep(now time.Time) {
	s.viewers.sweep(now)
	s.pulls.sweep(now)
	s.playlists.Sweep(now)
	s.saved.sweep(now)
}

// Close ends all sessions and frees the cache. No request may be running.
func (s *Server) Close() {
	s.cancel()
	if s.cache != nil {
		s.cache.Close()
	}
	s.viewers.close()
	s.pulls.close()
}

// Playlists returns the tracker that renumbers playlists when their streams move.
func (s *Server) Playlists() *continuity.Tracker { return s.playlists }

// HasViewers reports whether any viewer has a session.
func (s *Server) HasViewers() bool { return len(s.viewers.all()) > 0 }

// Pulls lists the streams that fill the cache.
func (s *Server) Pulls() (infos []edge.PullInfo) {
	pulls := s.pulls.all()
	if len(pulls) == 0 || s.cache == nil {
		return nil
	}
	viewers := make(map[lb.Stream]int)
	for _, viewer := range s.viewers.all() {
		viewers[viewer.key.stream]++
	}
	sizes := cache.Costs(s.cache, func(e *entry) lb.Stream { return e.stream })
	for _, pull := range pulls {
		stream := pull.key.stream
		infos = append(infos, edge.PullInfo{
			Stream: stream, Kind: "hls", Started: pull.started, Buffer: sizes[stream],
			Viewers: viewers[stream], Joined: max(int(pull.joined.Load()), viewers[stream], 1),
		})
	}
	return infos
}
