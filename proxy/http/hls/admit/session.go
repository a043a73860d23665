package admit

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/http1"
)

// Session is the session of a viewer, or of an edge's pull.
type Session struct {
	proxy.Session

	opened  chan struct{} // closed once Session or err is set
	err     error
	cancel  context.CancelFunc
	Key     SessionKey
	started time.Time
	hold    atomic.Int64 // its life after the last request, as a time.Duration

	Served atomic.Bool // a file has come through it

	// See follow.
	Sources   SourceSet
	Former    atomic.Pointer[lb.Origin] // the origin before this one
	Published atomic.Bool               // its stream has had a publisher at a peer
	follower  *follow.Follower
	recovered atomic.Bool // the router has just chosen its origin

	// Interrupted is for a pull: it has lost its upstream since its last playlist. That may have restarted, and then
	// knows no stream until the encoder is back.
	Interrupted atomic.Bool

	Substituted atomic.Bool // it has had a substitute for a playlist

	// Viewers only.
	LastContext atomic.Pointer[string] // the last hls_ctx that was removed from its segments' URIs
	Returned    atomic.Pointer[Return]
	Grants      GrantSet
	HasPlaylist atomic.Bool // it has got a list of segments
	downloads   downloads
	slot        *proxy.Slot // of its list

	// Pulls only.
	left         atomic.Int64 // viewers that have gone
	HasGuests    atomic.Bool  // its last playlist was for one viewer, so it outlasts what others are told
	WrongGuesses *rate.Limiter

	// Guarded by Table.mu.
	requests int           // running
	lastUsed time.Duration // since started
	marks    Marks
}

// Return is the hls_ctx of a viewer that has come back from an edge. It stands for an admission at SRS, so only a
// request with the same ID gets it.
type Return struct{ ID, Context string }

// idleLocked returns the time since the last request ended. The caller holds Table.mu.
func (s *Session) idleLocked(now time.Time) time.Duration {
	if s.requests > 0 {
		return 0
	}
	return now.Sub(s.started) - s.lastUsed
}

func (s *Session) isOpened() bool {
	select {
	case <-s.opened:
		return true
	default:
		return false
	}
}

func (s *Session) hasEnded() bool { return s.isOpened() && s.Context().Err() != nil }

// AllowBlocking extends a request's timeout. An origin may hold a blocking reload or an announced
// part for three target durations (rfc8216bis section 6.2.5.2).
func (s *Session) AllowBlocking(out *http1.OriginRequest) {
	out.Timeout = max(out.Timeout, time.Duration(s.hold.Load()))
}

// NoteContext keeps the hls_ctx that a rewriter has removed.
func (s *Session) NoteContext(param string) {
	const maxParam = 128 // bytes; SRS makes 16
	last := s.LastContext.Load()
	isNew := last == nil || *last != param
	if isNew && param != "" && len(param) <= maxParam {
		s.LastContext.Store(new(strings.Clone(param)))
	}
}

const maxSources = 8 // renditions of one session

// Source says how a session has fetched a media playlist.
type Source struct {
	Permit  *proxy.Permit
	Tracked continuity.Request
	URL     url.URL
	Host    string
	Header  http1.Header // read only

	ServedBy lb.OriginID // set by NoteSource
}

// SourceSet holds a session's sources. It is safe for concurrent use.
type SourceSet struct {
	mu   sync.Mutex
	list []Source // guarded by mu
}

// Set replaces the source of a playlist, or forgets it if from is nil.
func (s *SourceSet) Set(playlist string, from *Source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = slices.DeleteFunc(s.list, func(old Source) bool { return old.Tracked.Playlist == playlist })
	if from != nil && len(s.list) < maxSources {
		s.list = append(s.list, *from)
	}
}

// All returns a copy of the sources.
func (s *SourceSet) All() []Source {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.list)
}

// Find returns the source of a playlist. At SRS, a request without an hls_ctx is a new viewer's.
func (s *SourceSet) Find(r continuity.Request) (Source, bool) {
	for _, known := range s.All() {
		if known.Tracked.Playlist == r.Playlist && (known.Tracked.Context == "") == (r.Context == "") {
			return known, true
		}
	}
	return Source{}, false
}
