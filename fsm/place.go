package fsm

import "fmt"

// Place puts a stream on an incarnation of an origin and adds a holder. If the
// stream is already placed, that placement wins and is held instead, unless its
// origin is down.
type Place struct {
	Stream      Stream
	Origin      OriginID
	Incarnation Incarnation
	Holder      Holder
	Publish     bool
}

func (c Place) apply(s *State) Result {
	old := s.find(c.Stream)
	if old != nil && s.findOrigin(old.origin.id).State != Down {
		return s.hold(old, c)
	}
	if c.Stream.tooLong() {
		return Result{Err: fmt.Errorf("place: %w: more than %d bytes", ErrTooLong, MaxPart)}
	}
	o, err := s.usable(c.Origin, c.Incarnation)
	if err != nil {
		return Result{Err: fmt.Errorf("place on %s: %w", c.Origin, err)}
	}
	r := s.newRecord(c.Stream, o)
	r.publishing = c.Publish
	r.addHolder(c.Holder)
	s.insert(r)
	change := r.change(Placed, c.reason())
	if old != nil {
		change.Kind = Replaced
		change.From = old.origin.id
		change.Reason = "origin down"
	}
	s.emit(change)
	if c.Publish {
		s.emit(r.change(Published, c.reason()))
	}
	return Result{Placement: s.placement(r), Created: true, Holder: c.Holder}
}

func (s Stream) tooLong() bool { return max(len(s.VHost), len(s.App), len(s.Name)) > MaxPart }

func (s *State) newRecord(stream Stream, o *originEntry) *record {
	return &record{stream: stream, origin: &o.placed.alone, generation: s.sequence, placedAt: max(s.now, 0)}
}

// running returns an origin if that incarnation of it is not down.
func (s *State) running(id OriginID, inc Incarnation) (*originEntry, error) {
	o := s.findOrigin(id)
	switch {
	case o == nil:
		return nil, ErrUnknownOrigin
	case o.Incarnation != inc:
		return nil, ErrStale
	case o.State == Down:
		return nil, ErrOriginDown
	default:
		return o, nil
	}
}

// usable returns an origin if that incarnation of it can take another stream.
func (s *State) usable(id OriginID, inc Incarnation) (*originEntry, error) {
	o, err := s.running(id, inc)
	switch {
	case err != nil:
		return nil, err
	case o.State == Draining:
		return nil, ErrDraining
	case o.MaxStreams > 0 && o.placed.records.Len() >= int(o.MaxStreams):
		return nil, ErrFull
	default:
		return o, nil
	}
}

func (s *State) hold(r *record, c Place) Result {
	if !r.heldBy(c.Holder) {
		r = s.update(r, func(r *record) { r.addHolder(c.Holder) })
		s.emit(r.change(Held, c.reason()))
	}
	if c.Publish && !r.publishing {
		r = s.update(r, func(r *record) { r.publishing = true })
		s.emit(r.change(Published, c.reason()))
	}
	return Result{Placement: s.placement(r), Holder: c.Holder}
}

// Unpublish records that the publisher of a placement has left.
type Unpublish struct {
	Stream     Stream
	Generation uint64
}

func (c Unpublish) apply(s *State) Result {
	r, ok := s.fenced(c.Stream, c.Generation)
	if !ok {
		return Result{}
	}
	if r.publishing {
		r = s.update(r, func(r *record) {
			r.publishing = false
			r.origin = r.origin.with(r.origin.copies, s.now)
		})
		s.emit(r.change(Unpublished, ""))
	}
	return Result{Placement: s.placement(r)}
}

// fenced finds a placement only if it still has the given generation, so that a
// delayed command cannot affect a newer one.
func (s *State) fenced(stream Stream, generation uint64) (*record, bool) {
	r := s.find(stream)
	return r, r != nil && r.generation == generation
}

// Release records that a peer's last session on a placement has ended. The
// placement stays for ReleaseAfter; see Expire.
type Release struct {
	Stream     Stream
	Generation uint64
	Holder     Holder
}

func (c Release) apply(s *State) Result {
	r, ok := s.fenced(c.Stream, c.Generation)
	if !ok {
		return Result{}
	}
	if r.heldBy(c.Holder) {
		r = s.update(r, func(r *record) { r.removeHolder(c.Holder, s.now) })
		s.emit(r.change(Held, ""))
	}
	return Result{Placement: s.placement(r)}
}

// Undo removes a placement whose only holder could not reach the origin. If there
// are other holders, it acts as Release.
type Undo Release

func (c Undo) apply(s *State) Result {
	r, ok := s.fenced(c.Stream, c.Generation)
	if ok && len(r.holders) == 1 && r.heldBy(c.Holder) {
		return s.drop(r, Released, "origin not reached")
	}
	return Release(c).apply(s)
}

// Move puts a placed stream on another origin. The new placement starts idle:
// the sessions on the old origin end, and their clients reconnect.
type Move struct {
	Stream      Stream
	To          OriginID
	Incarnation Incarnation
}

func (c Move) apply(s *State) Result {
	old, ok := s.Placement(c.Stream)
	if !ok {
		return Result{Err: ErrUnknownStream}
	}
	if old.Origin == c.To && old.Incarnation == c.Incarnation {
		return Result{Placement: old}
	}
	check := s.usable
	if old.StateOn(c.To) != Absent { // the copy already counts against the cap
		check = s.running
	}
	to, err := check(c.To, c.Incarnation)
	if err != nil {
		return Result{Err: fmt.Errorf("move to %s: %w", c.To, err)}
	}
	return s.move(s.find(c.Stream), to, "by operator")
}

func (s *State) move(old *record, to *originEntry, reason string) Result {
	s.setRoles(old, old.roles()[:1], reason)
	r := s.newRecord(old.stream, to)
	r.setIdle(s.now)
	s.insert(r)
	change := r.change(Moved, reason)
	change.From = old.origin.id
	s.emit(change)
	return Result{Placement: s.placement(r)}
}

// Forget removes a placement.
type Forget struct{ Stream Stream }

func (c Forget) apply(s *State) Result {
	r := s.find(c.Stream)
	if r == nil {
		return Result{Err: ErrUnknownStream}
	}
	return s.drop(r, Forgotten, "by operator")
}

func (s *State) drop(r *record, kind ChangeKind, reason string) Result {
	s.remove(r)
	s.emit(r.change(kind, reason))
	return Result{}
}
