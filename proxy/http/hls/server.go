// Package hls serves HLS playlists and the files that they list.
//
// Every request takes the same four steps. Each has a folder, and this package only connects them:
//
//  1. route identifies its stream, by a signed hint or by its name.
//  2. admit joins it to the viewer's session (admit/session) and authorizes it.
//  3. fetch gets the file from an origin. A proxy does so for each request (fetch/relay). An edge
//     reads it from a cache, which one pull fills for all viewers (fetch/cached).
//  4. rewrite puts hints into a playlist, after continuity has renumbered it if its stream has moved.
//     Both do their work once for each version of the playlist (version).
//
// Origins use the same names for the next show. So links, stored files and last playlists name their show, and admit
// checks each response against it (package show).
//
// An edge without rules and hooks does step 2 after the lookup, so that a missing file costs no session.
// Package store holds that cache, and the listed segments, which so outlive their origin.
// In a planned move, handoff joins the segments of both origins. All steps share the parts of a URI
// (link) and the limits of a playlist (playlist).
package hls

import (
	"sync"
	"time"

	"srsx/proxy/edge"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/fetch/cached"
	"srsx/proxy/http/hls/fetch/relay"
	"srsx/proxy/http/hls/handoff"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/http/hls/store/cache"
)

// Server serves HLS. Call Sweep regularly, and Close at the end.
type Server struct {
	streams   *route.Streams
	sessions  *session.Registry
	gate      *admit.Gate
	fetcher   *fetch.Fetcher
	relay     *relay.Server
	cached    *cached.Server // nil at a proxy
	playlists *continuity.Tracker
	handoffs  *handoff.Manager
	store     *store.Store

	saving sync.Mutex // keeps the store open; see [Server.PrepareSave]
}

// NewServer returns a server.
func NewServer(config Config) *Server {
	config.setDefaults()

	s := &Server{}
	s.streams = &route.Streams{
		Finder: config.Finder, VHosts: config.VHosts, HintKey: config.HintKey, Guarded: config.Guarded, IsEdge: config.Cache > 0,
		Shows: config.Shows,
	}
	s.store = store.New(store.Config{
		Streams: s.streams, Client: config.Client, Hold: config.HoldTime,
		Space: cache.Config{Size: config.Cache, Dir: config.CacheDir},
	})
	config.Metrics.Watch(s.store)

	s.playlists = continuity.New(continuity.Config{Hold: config.HoldTime, IsUp: s.streams.IsUp, Store: s.store, Group: config.Group})

	s.fetcher = fetch.New(fetch.Config{
		Streams: s.streams, Client: config.Client, Playlists: s.playlists,
		Adviser: config.Adviser, AwaitKind: config.AwaitKind, IsStarting: config.IsStarting, Visit: config.Visit,
	})
	s.handoffs = handoff.New(handoff.Config{Streams: s.streams, Fetcher: s.fetcher, Client: config.Client, Playlists: s.playlists, Store: s.store})

	s.sessions = session.NewRegistry(session.Config{
		Streams: s.streams, Upstream: config.Upstream, Hold: config.HoldTime, OnMove: s.handoffs.Start,
	})
	s.gate = &admit.Gate{
		Streams: s.streams, Sessions: s.sessions, Opener: config.Opener, CORS: config.CORS,
		Authorize: config.Authorize, Rules: config.Rules, Audience: config.Audience, ViewerID: config.ViewerID,
	}

	s.relay = relay.New(relay.Config{
		Streams: s.streams, Sessions: s.sessions, Gate: s.gate, Fetcher: s.fetcher, Handoffs: s.handoffs,
		Playlists: s.playlists, Client: config.Client, CORS: config.CORS, Store: s.store,
	})
	if s.streams.IsEdge {
		s.cached = cached.New(cached.Config{
			Streams: s.streams, Sessions: s.sessions, Gate: s.gate, Fetcher: s.fetcher, Handoffs: s.handoffs,
			Playlists: s.playlists, Client: config.Client, CORS: config.CORS, Metrics: config.Metrics,
			Store: s.store, UpstreamQuery: config.UpstreamQuery,
		})
	}
	return s
}

// Sweep ends expired sessions and forgets unused playlists.
func (s *Server) Sweep(now time.Time) {
	s.sessions.Sweep(now)
	s.playlists.Sweep(now)
	s.relay.Sweep(now)
	s.store.Sweep(now)
}

// Close ends all sessions and frees the cache. No request may be running.
func (s *Server) Close() {
	s.handoffs.Close()
	s.sessions.Close()

	s.saving.Lock()
	defer s.saving.Unlock()

	s.store.Close()
}

// Playlists returns the tracker that renumbers playlists when their streams move.
func (s *Server) Playlists() *continuity.Tracker { return s.playlists }

// HasViewers reports whether any viewer has a session.
func (s *Server) HasViewers() bool { return s.sessions.HasViewers() }

// Pulls lists the streams that fill the cache.
func (s *Server) Pulls() []edge.PullInfo {
	if s.cached == nil {
		return nil
	}
	return s.cached.Pulls()
}
