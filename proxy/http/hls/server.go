// Package hls serves HLS playlists and the files that they list.
//
// Every request takes the same four steps:
//
//  1. route identifies its stream, by a signed hint or by its name.
//  2. admit joins it to the viewer's session and authorizes it.
//  3. fetch gets the file from an origin. If its stream has moved, continuity renumbers a playlist.
//  4. link puts hints into a playlist, once for each version of it.
//
// In step 3, a cache fetches once for all viewers (edge.go). What it cannot share is relayed for each viewer (playlist.go,
// segment.go), and so is everything at a proxy, which has no cache. Package store has the cache. It also holds the listed segments, which so outlive their origin.
// An edge without rules and hooks does step 2 after the lookup, so that a missing file costs no session.
//
// Origins use the same names for the next show. So links, stored files and last playlists name their show, and admit
// checks each response against it (package show).
package hls

import (
	"cmp"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy/edge"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/lru"
)

// defaultHoldTime is the least life of a session after its last request.
const defaultHoldTime = 30 * time.Second

// Config configures a [Server]. Streams, Gate and Fetch have the settings of each step, and NewServer connects them.
type Config struct {
	Streams *route.Streams
	Gate    *admit.Gate
	Fetch   fetch.Config
	// Group has the other peers that fetch from origins; see [continuity.Config].
	Group    *group.Group
	Records  lb.Store      // optional
	HoldTime time.Duration // least life of a session after its last request; default 30 s

	Cache         store.Space           // of size 0: each request goes to the origin
	UpstreamQuery string                // sent by the sessions that fill the cache; default: none, see own.go
	Metrics       prometheus.Registerer // optional
}

// HintKey signs hints.
type HintKey = link.Key

// LoadHintKey reads the key from a file, or creates it.
func LoadHintKey(file string) (HintKey, error) { return link.LoadKey(file) }

// Server serves HLS. Call Sweep regularly, and Close at the end.
type Server struct {
	config    Config
	streams   *route.Streams
	gate      *admit.Gate
	fetcher   *fetch.Fetcher
	playlists *continuity.Tracker
	store     *store.Store
	metrics   metrics

	signed  link.Shared
	locks   lru.Cache[fetch.Key, *resource] // by folder; see login.go
	masters lru.Cache[lb.Stream, lb.Stream] // by rendition; see master.go
	saving  sync.Mutex                      // keeps the store open; see [Server.PrepareSave]
}

// NewServer returns a server.
func NewServer(config Config) *Server {
	config.HoldTime = cmp.Or(config.HoldTime, defaultHoldTime)
	if config.UpstreamQuery == edge.ViewersQuery {
		config.UpstreamQuery = ""
	}

	s := &Server{config: config, streams: config.Streams, gate: config.Gate, locks: lru.New[fetch.Key, *resource](maxLocked)}
	s.masters = lru.New[lb.Stream, lb.Stream](maxRenditions)
	s.streams.HasCache = config.Cache.Size > 0
	s.store = store.New(store.Config{Streams: s.streams, Client: config.Fetch.Client, Hold: config.HoldTime, Space: config.Cache})
	s.metrics = newMetrics(config.Metrics, s.store.Cache)

	s.playlists = continuity.New(continuity.Config{Hold: config.HoldTime, IsUp: s.streams.IsUp, Store: s.store, Group: config.Group, Records: config.Records})
	s.fetcher = fetch.New(config.Fetch, s.streams, s.playlists, s.store)
	s.gate.Start(s.streams, s.fetcher, config.HoldTime)

	return s
}

// Sweep ends expired sessions and forgets unused playlists.
func (s *Server) Sweep(now time.Time) {
	s.gate.Sweep(now)
	s.playlists.Sweep(now)
	s.signed.Sweep()
	s.store.Sweep(now)
}

// Close ends all sessions and frees the cache. No request may be running.
func (s *Server) Close() {
	s.fetcher.Close()
	s.gate.Close()

	s.saving.Lock()
	defer s.saving.Unlock()

	s.store.Close()
}

// Origins returns the reader of the origins' playlists.
func (s *Server) Origins() show.Origins { return s.fetcher }

// HasViewers reports whether any viewer has a session.
func (s *Server) HasViewers() bool { return s.gate.HasViewers() }

// Pulls lists the streams that fill the cache.
func (s *Server) Pulls() []edge.PullInfo {
	if !s.streams.HasCache {
		return nil
	}

	return s.gate.ListPulls(s.store.Cache.Costs(streamOf))
}

func streamOf(meta any) lb.Stream {
	if file, isListed := meta.(*store.File); isListed {
		return file.Stream
	}

	return entryOf(meta).stream
}

// State is what a server passes to its successor in a hot restart.
type State struct {
	Playlists []byte // see [continuity.Tracker.Save]
	Segments  []byte // see [store.Store.Save]
}

// PrepareSave makes Close wait for done. A hot restart stops the requests first, which would free the segments.
func (s *Server) PrepareSave() (done func()) {
	s.saving.Lock()

	return s.saving.Unlock
}

// Save returns the state for the process that takes over from this one.
func (s *Server) Save() State {
	playlists := s.playlists.Save() // first, because a segment is saved before it is listed
	return State{Playlists: playlists, Segments: s.store.Save()}
}

// Load restores the result of Save. It ignores invalid data.
func (s *Server) Load(state State) {
	s.playlists.Load(state.Playlists)
	s.store.Load(state.Segments)
}
