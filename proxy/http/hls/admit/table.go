package admit

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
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
	open map[SessionKey][]*Session // guarded by mu; first the one that has loaded a playlist last
}

// SessionKey names the sessions of one address and stream.
type SessionKey struct {
	Stream   lb.Stream
	Client   netip.Addr // zero for a pull
	IsPublic bool       // its files need no permission, so it must give none
	IsPull   bool       // one for each stream: at an edge, and for renditions at a proxy
}

func newTable(minHold time.Duration) *Table {
	return &Table{minHold: minHold, open: make(map[SessionKey][]*Session)}
}

// Opener opens a session that takes slot within the limits.
type Opener func(ctx context.Context, slot *proxy.Slot) (proxy.Session, error)

// enter starts a request; the caller must leave unless it fails. It opens a session if there is
// no usable one, and concurrent requests share the result. The session outlives ctx.
func (t *Table) enter(ctx context.Context, key SessionKey, v Visitor, usable func(*Session) bool, open Opener) (*Session, error) {
	for {
		s, isNew := t.join(key, v)
		if isNew {
			err := t.start(ctx, s, open)
			if v.MayOpen && errors.Is(err, proxy.ErrShutdown) && t.find(key) != nil {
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

	list := t.open[key]
	s = v.choose(list)
	isNew = s == nil
	if isNew {
		s = t.newSession(key, v.Marks, list)
	}
	if isNew || (v.IsPlaylist && s != list[0]) {
		t.open[key] = slices.Insert(without(list, s), 0, s)
	}

	if v.MayOpen && s.marks.Playback == 0 {
		s.marks.Playback = v.Playback
	}

	s.requests++
	return s, isNew
}

// newSession returns a session that is not opened yet. neighbors have the same key.
func (t *Table) newSession(key SessionKey, m Marks, neighbors []*Session) *Session {
	s := &Session{Key: key, marks: m, opened: make(chan struct{}), started: time.Now(), slot: new(proxy.Slot)}
	s.hold.Store(int64(t.minHold))
	if key.IsPull {
		s.WrongGuesses = rate.NewLimiter(maxWrongGuesses, maxWrongGuesses)
	}

	if len(neighbors) > 0 {
		s.slot = neighbors[0].slot
		// Else the new session would look for its playlist at the origin that the stream has left.
		s.Former.Store(neighbors[0].Former.Load())
		s.Published.Store(neighbors[0].Published.Load())
	}
	return s
}

func without(list []*Session, s *Session) []*Session {
	return slices.DeleteFunc(list, func(other *Session) bool { return other == s })
}

// removeLocked takes a session out of its list, and reports whether it was there.
func (t *Table) removeLocked(s *Session) (found bool) {
	list := t.open[s.Key]
	t.open[s.Key] = without(list, s)
	found = len(t.open[s.Key]) < len(list)

	if len(t.open[s.Key]) == 0 {
		delete(t.open, s.Key)
	}
	return found
}

// GrantedAt returns when any session of a key has last got a grant, or zero.
func (t *Table) GrantedAt(key SessionKey, g Grant) (last time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, s := range t.open[key] {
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
		t.mu.Lock()
		t.removeLocked(s)
		t.mu.Unlock()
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

// End ends a session. Only the first reason counts; nil means that its requests have stopped.
func (t *Table) End(s *Session, reason error) {
	t.mu.Lock()
	removed := t.removeLocked(s)
	t.mu.Unlock()

	if removed {
		t.finish(s, reason)
	}
}

// Sweep finishes the sessions that have expired, or that the router has ended.
func (t *Table) Sweep(now time.Time) {
	var over []*Session
	t.mu.Lock()
	for _, list := range t.open {
		for _, s := range list {
			hasExpired := s.idleLocked(now) > time.Duration(s.hold.Load())
			if hasExpired || s.hasEnded() {
				over = append(over, s)
			}
		}
	}

	for _, s := range over {
		t.removeLocked(s)
	}

	t.mu.Unlock()
	for _, s := range over {
		t.finish(s, nil)
	}
}

// find returns the first session of a key, or nil.
func (t *Table) find(key SessionKey) *Session {
	t.mu.Lock()
	defer t.mu.Unlock()
	return cmp.Or(t.open[key]...)
}

func (t *Table) all() []*Session {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Concat(slices.Collect(maps.Values(t.open))...)
}

// Close ends all sessions. No request may be running.
func (t *Table) Close() {
	for _, s := range t.all() {
		t.End(s, nil)
	}
}

// finish ends a session that is no longer in the table.
func (t *Table) finish(s *Session, reason error) {
	t.mu.Lock()
	idle := proxy.IdleError(s.idleLocked(time.Now()))
	t.mu.Unlock()

	if pull := t.find(SessionKey{Stream: s.Key.Stream, IsPull: true}); pull != nil && !s.Key.IsPull && s.Served.Load() {
		pull.left.Add(1)
	}

	s.End(cmp.Or(reason, error(idle)))
	s.cancel()
}
