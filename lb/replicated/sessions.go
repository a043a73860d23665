package replicated

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// sessions counts this peer's sessions on one stream. They stay on their origin
// when the placement ends, and adopt a new placement on the same origin.
type sessions struct {
	origin     lb.OriginID // the primary, also for sessions on copies
	generation uint64
	earlier    []uint64 // other generations that open leases may carry
	isOwn      bool     // see lb.Placement.Alone
	count      int
	publishers int
	fixed      int          // sessions that are not movable
	indirect   int          // players that connect through another peer
	feeders    int          // publishers that are movable
	protocol   lb.Protocol  // of the first publisher
	since      time.Time    // when the first publisher came
	turn       uint32       // for spreading players
	backoff    *feedBackoff // nil: no feed has failed
}

// add counts a lease n times.
func (s *sessions) add(l *lb.Lease, n int) {
	s.count += n
	if l.Publish {
		s.publishers += n
	}

	if l.Indirect {
		s.indirect += n
	}

	if !l.Movable {
		s.fixed += n
	} else if l.Publish {
		s.feeders += n
	}
}

// needHold reports whether this peer must be a holder of a placement.
func (s *sessions) needHold(p *lb.Placement) bool {
	if len(p.Holders) == 0 {
		return s.count > 0
	}

	return s.count > s.indirect
}

// belongTo reports whether the sessions use a placement. Its primary may have changed.
func (s *sessions) belongTo(p *lb.Placement) bool {
	return s.origin == p.Origin || s.generation == p.Generation
}

// follow notes a promotion. s may be nil.
func (s *sessions) follow(promoted fsm.Change) {
	if s != nil && s.origin == promoted.From {
		s.origin = promoted.Origin
	}
}

func (s *sessions) covers(generation uint64) bool {
	return s.generation == generation || slices.Contains(s.earlier, generation)
}

func (s *sessions) adopt(p *lb.Placement) {
	if p.Generation != s.generation && !slices.Contains(s.earlier, s.generation) {
		s.earlier = append(s.earlier, s.generation)
	}

	s.origin = p.Origin
	s.generation = p.Generation
	s.isOwn = p.Alone
}

// errNotPlaced means that a stream has no placement on a live origin.
var errNotPlaced = fmt.Errorf("%w: the placement is gone again", lb.ErrUndecided)

// addSession looks up a stream, fills in l and counts the session. That is one step
// under the lock, or a concurrent log entry could drop our hold unnoticed.
func (r *replica) addSession(w lb.Want, l *lb.Lease, roundTrip func(lb.Origin) time.Duration) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	var placed bool
	l.Placement, l.Origin, placed = r.routeLocked(w.Stream)
	lacksOwnEncoder := l.Placement.Alone && !l.Placement.Publishing && !w.Publish
	if !placed || l.Origin.State == lb.Down || lacksOwnEncoder {
		return errNotPlaced
	}

	if err := checkProtocol(&l.Origin, w.Protocol); err != nil {
		return err
	}

	l.Publish = w.Publish
	l.Movable = w.Movable
	l.Indirect = w.Indirect
	s := r.countLocked(l)
	switch {
	case w.Publish && s.publishers == 1:
		s.protocol = w.Protocol
		s.since = time.Now()
		r.announceAloneLocked(lb.StreamPublished, w.Stream, s)
	case w.Spread && !w.Publish && len(l.Placement.Copies) > 0:
		s.turn++
		r.spread(w, l, r.firstTurn+s.turn, roundTrip)
	}

	return nil
}

// spread gives the lease one of the nearest live origins in turn. If none is usable, it keeps the primary.
func (r *replica) spread(w lb.Want, l *lb.Lease, turn uint32, roundTrip func(lb.Origin) time.Duration) {
	var usable []lb.Origin
	for _, id := range liveOrigins(&l.Placement) {
		if o, _ := r.snapshot.Load().Origin(id); !slices.Contains(w.Avoid, id) && len(o.Endpoints.Of(w.Protocol)) > 0 {
			usable = append(usable, o)
		}
	}

	usable = lb.Nearest(usable, roundTrip)
	if len(usable) > 0 {
		l.Origin = usable[turn%uint32(len(usable))]
	}
}

// liveOrigins returns the origins that players may use, the primary first.
func liveOrigins(p *lb.Placement) []lb.OriginID {
	live := []lb.OriginID{p.Origin}
	for _, c := range p.Copies {
		if c.State == lb.Live {
			live = append(live, c.Origin)
		}
	}

	return live
}

// inheritSession counts a session whose placement may be outdated. Sessions on the
// stream's current origin take precedence over it.
func (r *replica) inheritSession(l *lb.Lease) {
	r.mu.Lock()
	defer r.mu.Unlock()

	current, _, _ := r.routeLocked(l.Placement.Stream)
	if s := r.sessions[l.Placement.Stream]; s == nil || s.belongTo(&l.Placement) || s.origin != current.Origin {
		r.countLocked(l)
	}
}

// countLocked adds a session. Sessions on a previous origin no longer count.
func (r *replica) countLocked(l *lb.Lease) *sessions {
	p := &l.Placement
	s := r.sessions[p.Stream]
	if s == nil || !s.belongTo(p) {
		s = &sessions{origin: p.Origin, generation: p.Generation}
		r.sessions[p.Stream] = s
	}

	s.adopt(p)
	s.add(l, 1)
	return s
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

	s.add(l, -1)
	if l.Publish && s.publishers == 0 {
		r.announceAloneLocked(lb.StreamUnpublish, l.Placement.Stream, s)
	}

	if s.count == 0 {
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
		if placed && s.belongTo(&p) {
			s.adopt(&p)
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
