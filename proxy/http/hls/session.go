package hls

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/http1"
)

// sessionTable holds HLS sessions. HLS has none of its own, so the requests of one address for
// one stream count as a session until they stop.
//
// Viewers behind one NAT therefore share a session, and limits count them once. Separating them
// would need an id in each URI, and then no downstream cache could share a segment.
type sessionTable struct {
	minHold time.Duration
	onOpen  func(*session) // may be nil

	mu   sync.Mutex
	open map[sessionKey]*session // guarded by mu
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

	// Viewers only.
	context atomic.Pointer[string] // the last hls_ctx that was removed from its segments' URIs
	grants  grantSet
	counted atomic.Bool // in a pull's joined

	// Pulls only.
	joined       atomic.Int64 // viewers so far
	wrongGuesses *rate.Limiter

	// Guarded by sessionTable.mu.
	requests int           // running
	lastUsed time.Duration // since started
}

func newSessionTable(minHold time.Duration) *sessionTable {
	return &sessionTable{minHold: minHold, open: make(map[sessionKey]*session)}
}

// enter starts a request; the caller must leave unless it fails. It opens a session if there is
// no usable one, and concurrent requests share the result. The session outlives ctx.
func (t *sessionTable) enter(ctx context.Context, key sessionKey, usable func(*session) bool,
	open func(context.Context) (proxy.Session, error),
) (*session, error) {
	for {
		s, isNew := t.join(key)
		if isNew {
			return s, t.start(ctx, s, open)
		}
		if !s.isOpened() {
			select {
			case <-s.opened:
			case <-ctx.Done():
				t.leave(s)
				return nil, context.Cause(ctx)
			}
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

func (t *sessionTable) join(key sessionKey) (s *session, isNew bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s, found := t.open[key]
	if !found {
		s = &session{key: key, opened: make(chan struct{}), started: time.Now()}
		s.wrongGuesses = rate.NewLimiter(maxWrongGuesses, maxWrongGuesses)
		s.hold.Store(int64(t.minHold))
		t.open[key] = s
	}
	s.requests++
	return s, !found
}

func (t *sessionTable) start(ctx context.Context, s *session, open func(context.Context) (proxy.Session, error)) error {
	defer close(s.opened)
	ctx, s.cancel = context.WithCancel(context.WithoutCancel(ctx))
	s.err = panics.Call(func() (err error) {
		s.Session, err = open(ctx)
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
		s.finish(reason)
	}
}

func (t *sessionTable) remove(s *session) (removed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open[s.key] != s {
		return false
	}
	delete(t.open, s.key)
	return true
}

// sweep finishes the sessions that have expired, or that the router has ended.
func (t *sessionTable) sweep(now time.Time) {
	var over []*session
	t.mu.Lock()
	for key, s := range t.open {
		idle := now.Sub(s.started) - s.lastUsed
		hasExpired := s.requests == 0 && idle > time.Duration(s.hold.Load())
		if hasExpired || s.hasEnded() {
			over = append(over, s)
			delete(t.open, key)
		}
	}
	t.mu.Unlock()
	for _, s := range over {
		s.finish(nil)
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
	return slices.Collect(maps.Values(t.open))
}

// close ends all sessions. No request may be running.
func (t *sessionTable) close() {
	for _, s := range t.all() {
		t.end(s, nil)
	}
}

func (s *session) finish(reason error) {
	s.End(reason)
	s.cancel()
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
	fingerprint proxy.Fingerprint
}

// fingerprintOf saves hashing the session's origin for each request.
func (s *session) fingerprintOf(o *lb.Origin) proxy.Fingerprint {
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
