package session

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/http1"
)

// NoteContext keeps the hls_ctx that a rewriter has removed.
func (s *Session) NoteContext(param string) {
	const maxParam = 128 // bytes; SRS makes 16
	last := s.context.Load()
	isNew := last == nil || *last != param
	if isNew && param != "" && len(param) <= maxParam {
		s.context.Store(new(strings.Clone(param)))
	}
}

// Session is the session of a viewer, or of an edge's pull.
type Session struct {
	proxy.Session

	opened  chan struct{} // closed once Session or err is set
	err     error
	cancel  context.CancelFunc
	key     Key
	started time.Time
	hold    atomic.Int64 // its life after the last request, as a time.Duration

	served     atomic.Bool // a file has come through it
	lastOrigin atomic.Pointer[HashedOrigin]

	// See follow.
	Sources   SourceSet
	left      atomic.Pointer[HashedOrigin] // the origin before this one
	published atomic.Bool                  // its stream has had a publisher at a peer
	follower  *follow.Follower
	recovered atomic.Bool // the router has just chosen its origin

	Substituted atomic.Bool // it has had a substitute for a playlist

	// Viewers only.
	context   atomic.Pointer[string] // the last hls_ctx that was removed from its segments' URIs
	Grants    GrantSet
	Admitted  atomic.Bool // by more than the link of a segment
	Unlinked  atomic.Bool // it has loaded a playlist whose segments have no links
	downloads downloads
	counted   atomic.Bool // in a pull's joined
	slot      *proxy.Slot // of its list

	// Pulls only.
	joined       atomic.Int64 // viewers so far
	WrongGuesses *rate.Limiter

	// Guarded by Table.mu.
	requests int           // running
	lastUsed time.Duration // since started
	marks    Marks
	next     *Session // at the same address
}

// idleLocked returns the time since the last request ended. The caller holds Table.mu.
func (s *Session) idleLocked(now time.Time) time.Duration {
	if s.requests > 0 {
		return 0
	}
	return now.Sub(s.started) - s.lastUsed
}

// NoteServed records that a file has come through the session.
func (s *Session) NoteServed() {
	if !s.served.Load() { // a load is cheaper than a store that all cores must see
		s.served.Store(true)
	}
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

// HashedOrigin is an incarnation of an origin, with its fingerprint.
type HashedOrigin struct {
	ID          lb.OriginID
	incarnation lb.Incarnation
	Fingerprint fingerprint.Full
}

// FingerprintOf saves hashing the session's origin for each request.
func (s *Session) FingerprintOf(o *lb.Origin) fingerprint.Full {
	last := s.lastOrigin.Load()
	if last == nil || last.ID != o.ID || last.incarnation != o.Incarnation {
		last = &HashedOrigin{o.ID, o.Incarnation, route.FingerprintOf(*o)}
		s.lastOrigin.Store(last)
	}
	return last.Fingerprint
}

// AllowBlocking extends a request's timeout. An origin may hold a blocking reload or an announced
// part for three target durations (rfc8216bis section 6.2.5.2).
func (s *Session) AllowBlocking(out *http1.OriginRequest) {
	out.Timeout = max(out.Timeout, time.Duration(s.hold.Load()))
}

// ContextParam returns what NoteContext has kept, or nil.
func (s *Session) ContextParam() *string { return s.context.Load() }

// Stream returns the stream that the session is for.
func (s *Session) Stream() lb.Stream { return s.key.Stream }

// HasServed reports whether a file has come through the session.
func (s *Session) HasServed() bool { return s.served.Load() }

// WasPublished reports whether its stream has had a publisher at a peer.
func (s *Session) WasPublished() bool { return s.published.Load() }

// FormerOrigin returns the origin before the current one, or nil.
func (s *Session) FormerOrigin() *HashedOrigin { return s.left.Load() }
