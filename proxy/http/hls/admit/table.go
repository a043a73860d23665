package admit

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/panics"
)

// maxWrongGuesses limits the unlisted, missing names that reach upstream, per stream and second.
const maxWrongGuesses = 20

// Table holds HLS sessions. HLS has none of its own, so the requests of one viewer for
// one stream count as a session until they stop.
//
// The sessions of one address and stream form a list, in which marks.go finds that of a request. The
// limits count a list once, because one viewer may look like several.
type Table struct {
	minHold time.Duration
	onOpen  func(*Session) // may be nil

	mu   sync.Mutex
	open map[SessionKey]*Session // guarded by mu; the one that has loaded a playlist last
}

// SessionKey names the sessions of one address and stream.
type SessionKey struct {
	Stream lb.Stream
	Client netip.Addr // zero for a pull
}

func newTable(minHold time.Duration) *Table {
	return &Table{minHold: minHold, open: make(map[SessionKey]*Session)}
}

// enter is EnterAs for a request that takes any session of its key.
func (t *Table) enter(ctx context.Context, key SessionKey, usable func(*Session) bool,
	open func(context.Context) (proxy.Session, error),
) (*Session, error) {
	return t.EnterAs(ctx, key, Visitor{}, usable, func(ctx context.Context, _ *proxy.Slot) (proxy.Session, error) { return open(ctx) })
}

// Opener opens a session that takes slot within the limits.
type Opener func(ctx context.Context, slot *proxy.Slot) (proxy.Session, error)

// EnterAs starts a request; the caller must leave unless it fails. It opens a session if there is
// no usable one, and concurrent requests share the result. The session outlives ctx.
func (t *Table) EnterAs(ctx context.Context, key SessionKey, v Visitor, usable func(*Session) bool, open Opener) (*Session, error) {
	for {
		s, isNew := t.join(key, v)
		if isNew {
			err := t.start(ctx, s, open)
			if v.MayOpen && errors.Is(err, proxy.ErrShutdown) && t.has(key) {
				v.MayOpen = false // it may be a current viewer, which a peer serves while it shuts down
				continue
			}
			return s, err
		}

		if !s.isOpened() {
			select {
			case <-s.opened:
			case <-ctx.Done():
				t.Leave(s)
				return nil, context.Cause(ctx)
			}
		}

		if v.MayOpen && errors.Is(s.err, proxy.ErrForbidden) {
			continue // that request may have had another token
		}
		if s.err != nil {
			return nil, s.err
		}
		if !s.hasEnded() && usable(s) {
			return s, nil
		}
		t.End(s, nil)
	}
}

func (t *Table) join(key SessionKey, v Visitor) (s *Session, isNew bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	first := t.open[key]
	s = v.choose(first)
	isNew = s == nil
	switch {
	case isNew:
		s = t.newSession(key, v.Marks, first)
		t.linkLocked(s)
	case v.IsPlaylist && s != first:
		t.unlinkLocked(s)
		t.linkLocked(s)
	}

	if v.MayOpen && s.marks.Playback == 0 {
		s.marks.Playback = v.Playback
	}

	s.requests++
	return s, isNew
}

// newSession returns a session that is not opened yet. neighbor is one with the same key, or nil.
func (t *Table) newSession(key SessionKey, m Marks, neighbor *Session) *Session {
	s := &Session{Key: key, marks: m, opened: make(chan struct{}), started: time.Now()}
	s.hold.Store(int64(t.minHold))
	if !key.Client.IsValid() {
		s.WrongGuesses = rate.NewLimiter(maxWrongGuesses, maxWrongGuesses)
	}
	if neighbor == nil {
		s.slot = new(proxy.Slot)
		return s
	}

	s.slot = neighbor.slot
	// Else the new session would look for its playlist at the origin that the stream has left.
	s.Former.Store(neighbor.Former.Load())
	s.Published.Store(neighbor.Published.Load())
	return s
}

// linkLocked makes a session the first of its list.
func (t *Table) linkLocked(s *Session) {
	s.next = t.open[s.Key]
	t.open[s.Key] = s
}

// unlinkLocked takes a session out of its list, and reports whether it was there.
func (t *Table) unlinkLocked(s *Session) (found bool) {
	var previous *Session
	for at := t.open[s.Key]; at != s; at = at.next {
		if at == nil {
			return false
		}
		previous = at
	}

	switch {
	case previous != nil:
		previous.next = s.next
	case s.next != nil:
		t.open[s.Key] = s.next
	default:
		delete(t.open, s.Key)
	}

	s.next = nil
	return true
}

func (t *Table) has(key SessionKey) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.open[key] != nil
}

// GrantedAt returns when any session of a key has last got a grant, or zero.
func (t *Table) GrantedAt(key SessionKey, g Grant) (last time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for s := t.open[key]; s != nil; s = s.next {
		at := s.Grants.addedAt(g)
		if !s.hasEnded() && at.After(last) {
			last = at
		}
	}

	return last
}

func (t *Table) start(ctx context.Context, s *Session, open Opener) error {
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

// Leave ends a request. The session's hold time counts from the last one.
func (t *Table) Leave(s *Session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.requests--
	s.lastUsed = time.Since(s.started)
}

// SetTarget makes a session outlive three target durations of its playlist.
func (t *Table) SetTarget(s *Session, target time.Duration) {
	s.hold.Store(int64(max(t.minHold, min(3*target, maxHold))))
}

// CountViewer adds a viewer to the count of its stream's pull, once.
func (t *Table) CountViewer(viewer *Session) {
	if viewer.counted.Load() {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	pull := t.open[SessionKey{Stream: viewer.Key.Stream}]
	if pull == nil || viewer.counted.Load() {
		return
	}

	viewer.counted.Store(true)
	pull.joined.Add(1)
}

// End ends a session early. Only the first reason counts.
func (t *Table) End(s *Session, reason error) {
	removed := t.remove(s)
	if removed {
		t.finish(s, reason)
	}
}

func (t *Table) remove(s *Session) (removed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.unlinkLocked(s)
}

// sweep finishes the sessions that have expired, or that the router has ended.
func (t *Table) sweep(now time.Time) {
	var over []*Session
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
func (t *Table) find(stream lb.Stream) *Session {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.open[SessionKey{Stream: stream}]
}

func (t *Table) all() []*Session {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make([]*Session, 0, len(t.open))
	for _, first := range t.open {
		for s := first; s != nil; s = s.next {
			all = append(all, s)
		}
	}
	return all
}

// close ends all sessions. No request may be running.
func (t *Table) close() {
	for _, s := range t.all() {
		t.End(s, nil)
	}
}

// finish ends a session that is no longer in the table.
func (t *Table) finish(s *Session, reason error) {
	if reason == nil {
		t.mu.Lock()
		reason = proxy.IdleError(s.idleLocked(time.Now()))
		t.mu.Unlock()
	}
	s.End(reason)
	s.cancel()
}
