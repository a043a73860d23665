// Package cached serves HLS at an edge: one pull for each stream fills a cache that all viewers share.
package cached

import (
	"srsx/lb"
	"srsx/proxy/edge"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/handoff"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/playlist"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/http/hls/store/cache"
	"srsx/proxy/lru"
	"srsx/proxy/transport/http1"
)

// Config configures a [Server]. All pointers are required.
type Config struct {
	Streams   *route.Streams
	Sessions  *session.Registry
	Gate      *admit.Gate
	Fetcher   *fetch.Fetcher
	Handoffs  *handoff.Manager
	Store     *store.Store
	Playlists *continuity.Tracker
	Client    *http1.Client
	CORS      *http1.CORS
	Metrics   *Metrics

	UpstreamQuery string // sent by pulls; default: the first viewer's query
}

// Server serves requests from a cache. It is safe for concurrent use.
type Server struct {
	Config

	cache   *cache.Cache[any]
	locks   lru.Cache[fetch.Key, *resource] // by folder; see login.go
	readers playlist.Readers
}

// New returns a server.
func New(config Config) *Server {
	s := &Server{Config: config, cache: config.Store.Cache}
	s.locks = lru.New[fetch.Key, *resource](maxLocked)

	return s
}

// Handler returns the handler of one request.
func (s *Server) Handler(file route.File) http1.Handler {
	r := &request{Viewer: s.Gate.Viewer(file), server: s, reload: params.ReloadPosition(file.Params)}
	r.resource = newResource(r)
	return r
}

// Pulls lists the streams that fill the cache.
func (s *Server) Pulls() []edge.PullInfo {
	pulls := s.Sessions.ListPulls()
	if len(pulls) == 0 {
		return nil
	}

	sizes := cache.Costs(s.cache, streamOf)
	for i, pull := range pulls {
		pulls[i].Buffer = sizes[pull.Stream]
	}
	return pulls
}

func streamOf(meta any) lb.Stream {
	if file, isListed := meta.(*store.File); isListed {
		return file.Stream
	}

	return entryOf(meta).stream
}
