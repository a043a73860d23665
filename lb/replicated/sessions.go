package replicated

import (
	"fmt"
	"maps"
	"slices"

	"srsx/lb"
)

// sessions counts this peer's sessions on one stream. They stay on their origin
// when the placement ends, and adopt a new placement on the same origin.
type sessions struct {
	origin     lb.OriginID
	generation uint64
	earlier    []uint64 // other generations that open leases may carry
	count      int
	publishers int
}

func (s *sessions) covers(generation uint64) bool {
	return s.generation == generation || slices.Contains(s.earlier, generation)
}

func (s *sessions) adopt(generation uint64) {
	if generation != s.generation && !slices.Contains(s.earlier, s.generation) {
		s.earlier = append(s.earlier, s.generation)
	}
	s.generation = generation
}

// errNotPlaced means that a stream has no placement on a live origin.
var errNotPlaced = fmt.Errorf("%w: the placement is gone again", lb.ErrUndecided)

// addSession looks up a stream, fills in l and counts the session. That is one step
// under the lock, or a concurrent log entry could drop our hold unnoticed.
func (r *replica) addSession(w lb.Want, l *lb.Lease) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var placed bool
	if l.Placement, l.Origin, placed = r.Lookup(w.Stream); !placed || l.Origin.State == lb.Down {
		return errNotPlaced
	}
	if err := checkProtocol(&l.Origin, w.Protocol); err != nil {
		return err
	}
	l.Publish = w.Publish
	r.countLocked(l)
	return nil
}

// inheritSession counts a session whose placement may be outdated. Sessions on the
// stream's current origin take precedence over it.
func (r *replica) inheritSession(l *lb.Lease) {
	r.mu.Lock()
	defer r.mu.Unlock()
	current, _, _ := r.Lookup(l.Placement.Stream)
	if s := r.sessions[l.Placement.Stream]; s == nil || s.origin == l.Placement.Origin || s.origin != current.Origin {
		r.countLocked(l)
	}
}

// countLocked adds a session. Sessions on a previous origin no longer count.
func (r *replica) countLocked(l *lb.Lease) {
	p := &l.Placement
	s := r.sessions[p.Stream]
	if s == nil || s.origin != p.Origin {
		s = &sessions{origin: p.Origin, generation: p.Generation}
		r.sessions[p.Stream] = s
	}
	s.adopt(p.Generation)
	s.count++
	if l.Publish {
		s.publishers++
	}
}

// removeSession returns the sessions that remain after l. It returns false if l
// was no longer counted.
func (r *replica) removeSession(l *lb.Lease) (remaining sessions, counted bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.sessions[l.Placement.Stream]
	if s == nil || !s.covers(l.Placement.Generation) {
		return sessions{}, false
	}
	if l.Publish {
		s.publishers--
	}
	if s.count--; s.count == 0 {
		delete(r.sessions, l.Placement.Stream)
	}
	return *s, true
}

func (r *replica) sessionsOn(stream lb.Stream) sessions {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.sessions[stream]; s != nil {
		return *s
	}
	return sessions{}
}

// adoptPlacement returns a stream's placement and local sessions. If both are on
// the same origin, the sessions adopt the placement first.
func (r *replica) adoptPlacement(stream lb.Stream) (p lb.Placement, placed bool, local sessions) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, placed = r.snapshot.Load().Placement(stream)
	if s := r.sessions[stream]; s != nil {
		if placed && s.origin == p.Origin {
			s.adopt(p.Generation)
		}
		local = *s
	}
	return p, placed, local
}

func (r *replica) streamsInUse() []lb.Stream {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.sessions))
}
