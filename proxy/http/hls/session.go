package hls

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/panics"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/http1"
)

// sessionTable holds HLS sessions. HLS has none of its own, so the requests of one viewer for
// one stream count as a session until they stop.
//
// The sessions of one address and stream form a list, in which viewer.go finds that of a request. The
// limits count a list once, because one viewer may look like several.
type sessionTable struct {
	minHold time.Duration
	onOpen  func(*session) // may be nil

	mu   sync.Mutex
	open map[sessionKey]*session // guarded by mu; the one that has loaded a playlist last
}

type sessionKey struct {
	stream lb.Stream
	client netip.Addr // zero for a pull
}

// session is the session of a viewer, or of an edge's pull.
type session struct {
	proxy.Session

	opened  chan struct{} // closed once Session or err is set
	err     error
	cancel  context.CancelFunc
	key     sessionKey
	started time.Time
	hold    atomic.Int64 // its life after the last request, as a time.Duration

	served     atomic.Bool // a file has come through it
	lastOrigin atomic.Pointer[hashedOrigin]

	// See follow.
	sources   sourceSet
	left      atomic.Pointer[hashedOrigin] // the origin before this one
	published atomic.Bool                  // its stream has had a publisher at a peer
	follower  *follow.Follower
	recovered atomic.Bool // the router has just chosen its origin

	substituted atomic.Bool // it has had a substitute for a playlist

	// Viewers only.
	context   atomic.Pointer[string] // the last hls_ctx that was removed from its segments' URIs
	grants    grantSet
	admitted  atomic.Bool // by more than the link of a segment
	unlinked  atomic.Bool // it has loaded a playlist whose segments have no links
	downloads downloads
	counted   atomic.Bool // in a pull's joined
	slot      *proxy.Slot // of its list

	// Pulls only.
	joined       atomic.Int64 // viewers so far
	wrongGuesses *rate.Limiter

	// Guarded by sessionTable.mu.
	requests int           // running
	lastUsed time.Duration // since started
	marks    marks
	next     *session // at the same address
}

func newSessionTable(minHold time.Duration) *sessionTable {
	return &sessionTable{minHold: minHold, open: make(map[sessionKey]*session)}
}

// enter is enterAs for a request that takes any session of its key.
func (t *sessionTable) enter(ctx context.Context, key sessionKey, usable func(*session) bool,
	open func(context.Context) (proxy.Session, error),
) (*session, error) {
	return t.enterAs(ctx, key, visitor{}, usable, func(ctx context.Context, _ *proxy.Slot) (proxy.Session, error) { return open(ctx) })
}

// opener opens a session that takes slot within the limits.
type opener func(ctx context.Context, slot *proxy.Slot) (proxy.Session, error)

// enterAs starts a request; the caller must leave unless it fails. It opens a session if there is
// no usable one, and concurrent requests share the result. The session outlives ctx.
func (t *sessionTable) enterAs(ctx context.Context, key sessionKey, v visitor, usable func(*session) bool, open opener) (*session, error) {
	for {
		s, isNew := t.join(key, v)
		if isNew {
			err := t.start(ctx, s, open)
			if v.mayOpen && errors.Is(err, proxy.ErrShutdown) && t.has(key) {
				v.mayOpen = false // it may be a current viewer, which a peer serves while it shuts down
				continue
			}
			return s, err
		}
		if !s.isOpened() {
			select {
			case <-s.opened:
			case <-ctx.Done():
				t.leave(s)
				return nil, context.Cause(ctx)
			}
		}
		if v.mayOpen && errors.Is(s.err, proxy.ErrForbidden) {
			continue // that request may have had another token
		}
		if s.err != nil {
			return nil, s.err
		}
		if !s.hasEnded() && usable(s) {
			return s, nil
		}
		t.end(s, nil)
	}
}

func (t *sessionTable) join(key sessionKey, v visitor) (s *session, isNew bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	first := t.open[key]
	s = v.choose(first)
	isNew = s == nil
	switch {
	case isNew:
		s = t.newSession(key, v.marks, first)
		t.linkLocked(s)
	case v.isPlaylist && s != first:
		t.unlinkLocked(s)
		t.linkLocked(s)
	}
	if v.mayOpen && s.marks.playback == 0 {
		s.marks.playback = v.playback
	}
	s.requests++
	return s, isNew
}

// newSession returns a session that is not opened yet. neighbor is one with the same key, or nil.
func (t *sessionTable) newSession(key sessionKey, m marks, neighbor *session) *session {
	s := &session{key: key, marks: m, opened: make(chan struct{}), started: time.Now()}
	s.hold.Store(int64(t.minHold))
	if !key.client.IsValid() {
		s.wrongGuesses = rate.NewLimiter(maxWrongGuesses, maxWrongGuesses)
	}
	if neighbor == nil {
		s.slot = new(proxy.Slot)
		return s
	}
	s.slot = neighbor.slot
	// Else the new session would look for its playlist at the origin that the stream has left.
	s.left.Store(neighbor.left.Load())
	s.published.Store(neighbor.published.Load())
	return s
}

// linkLocked makes a session the first of its list.
func (t *sessionTable) linkLocked(s *session) {
	s.next = t.open[s.key]
	t.open[s.key] = s
}

// unlinkLocked takes a session out of its list, and reports whether it was there.
func (t *sessionTable) unlinkLocked(s *session) (found bool) {
	var previous *session
	for at := t.open[s.key]; at != s; at = at.next {
		if at == nil {
			return false
		}
		previous = at
	}
	switch {
	case previous != nil:
		previous.next = s.next
	case s.next != nil:
		t.open[s.key] = s.next
	default:
		delete(t.open, s.key)
	}
	s.next = nil
	return true
}

func (t *sessionTable) has(key sessionKey) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.open[key] != nil
}

// hasGrant reports whether any session of a key has a grant.
func (t *sessionTable) hasGrant(key sessionKey, g grant) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for s := t.open[key]; s != nil; s = s.next {
		if !s.hasEnded() && s.grants.has(g) {
			return true
		}
	}
	return false
}

func (t *sessionTable) start(ctx context.Context, s *session, open opener) error {
	defer close(s.opened)
	ctx, s.cancel = context.WithCancel(context.WithoutCancel(ctx))
	s.err = panics.Call(func() (err error) {
		s.Session, err = open(ctx, s.slot)
		return err
	})
	if s.err != nil {
		t.remove(s)
		s.cancel()
	} else if t.onOpen != nil {
		t.onOpen(s)
	}
	return s.err
}

func (t *sessionTable) leave(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.requests--
	s.lastUsed = time.Since(s.started)
}

// setTarget makes a session outlive three target durations of its playlist.
func (t *sessionTable) setTarget(s *session, target time.Duration) {
	s.hold.Store(int64(max(t.minHold, min(3*target, time.Hour))))
}

// countViewer adds a viewer to the count of its stream's pull, once.
func (t *sessionTable) countViewer(viewer *session) {
	if viewer.counted.Load() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	pull := t.open[sessionKey{stream: viewer.key.stream}]
	if pull == nil || viewer.counted.Load() {
		return
	}
	viewer.counted.Store(true)
	pull.joined.Add(1)
}

// end ends a session early. Only the first reason counts.
func (t *sessionTable) end(s *session, reason error) {
	removed := t.remove(s)
	if removed {
		t.finish(s, reason)
	}
}

func (t *sessionTable) remove(s *session) (removed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.unlinkLocked(s)
}

// sweep finishes the sessions that have expired, or that the router has ended.
func (t *sessionTable) sweep(now time.Time) {
	var over []*session
	t.mu.Lock()
	for _, first := range t.open {
		for s := first; s != nil; s = s.next {
			hasExpired := s.idleLocked(now) > time.Duration(s.hold.Load())
			if hasExpired || s.hasEnded() {
				over = append(over, s)
			}
		}
	}
	for _, s := range over {
		t.unlinkLocked(s)
	}
	t.mu.Unlock()
	for _, s := range over {
		t.finish(s, nil)
	}
}

// find returns the pull of a stream, or nil.
func (t *sessionTable) find(stream lb.Stream) *session {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.open[sessionKey{stream: stream}]
}

func (t *sessionTable) all() []*session {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make([]*session, 0, len(t.open))
	for _, first := range t.open {
		for s := first; s != nil; s = s.next {
			all = append(all, s)
		}
	}
	return all
}

// close ends all sessions. No request may be running.
func (t *sessionTable) close() {
	for _, s := range t.all() {
		t.end(s, nil)
	}
}

// finish ends a session that is no longer in the table.
func (t *sessionTable) finish(s *session, reason error) {
	if reason == nil {
		t.mu.Lock()
		reason = proxy.IdleError(s.idleLocked(time.Now()))
		t.mu.Unlock()
	}
	s.End(reason)
	s.cancel()
}

// idleLocked returns the time since the last request ended. The caller holds sessionTable.mu.
func (s *session) idleLocked(now time.Time) time.Duration {
	if s.requests > 0 {
		return 0
	}
	return now.Sub(s.started) - s.lastUsed
}

func (s *session) noteServed() {
	if !s.served.Load() { // a load is cheaper than a store that all cores must see
		s.served.Store(true)
	}
}

func (s *session) isOpened() bool {
	select {
	case <-s.opened:
		return true
	default:
		return false
	}
}

func (s *session) hasEnded() bool { return s.isOpened() && s.Context().Err() != nil }

type hashedOrigin struct {
	id          lb.OriginID
	incarnation lb.Incarnation
	fingerprint fingerprint.Full
}

// fingerprintOf saves hashing the session's origin for each request.
func (s *session) fingerprintOf(o *lb.Origin) fingerprint.Full {
	last := s.lastOrigin.Load()
	if last == nil || last.id != o.ID || last.incarnation != o.Incarnation {
		last = &hashedOrigin{o.ID, o.Incarnation, fingerprintOf(*o)}
		s.lastOrigin.Store(last)
	}
	return last.fingerprint
}

// allowBlocking extends a request's timeout. An origin may hold a blocking reload or an announced
// part for three target durations (rfc8216bis section 6.2.5.2).
func (s *session) allowBlocking(out *http1.OriginRequest) {
	out.Timeout = max(out.Timeout, time.Duration(s.hold.Load()))
}
