package fsm

import (
	"slices"
	"time"
)

// ReasonRestarted is the reason of the changes that end the placements of an old incarnation.
const ReasonRestarted = "origin restarted"

// PutOrigin adds or updates an origin. A new incarnation comes up and loses the placements of the
// old one. The command's State, DrainUntil, Evacuating, UpSince and WeightPinned are ignored.
type PutOrigin struct{ Origin Origin }

func (c PutOrigin) apply(s *State) Result {
	next := c.Origin
	next.State = Up
	next.DrainUntil = time.Time{}
	next.UpSince = s.Now()
	next.WeightPinned = false
	old := s.findOrigin(next.ID)
	next.Evacuating = old != nil && old.Evacuating
	if old == nil {
		s.putOrigin(next)
		s.emit(Change{Kind: OriginCameUp, Origin: next.ID, Reason: "new"})
		return Result{}
	}
	if old.WeightPinned {
		next.Weight = old.Weight
		next.WeightPinned = true
	}
	next.DrainUntil = old.DrainUntil
	if old.Incarnation == next.Incarnation {
		next.State = old.State
		next.UpSince = old.UpSince
		s.putOrigin(next)
		s.emit(Change{Kind: OriginChanged, Origin: next.ID})
		return Result{}
	}
	s.dropPlacements(old, ReasonRestarted)
	next.comeUp(s.Now())
	s.putOrigin(next)
	s.emit(Change{Kind: OriginCameUp, Origin: next.ID, Reason: "new incarnation"})
	return Result{}
}

// comeUp marks an origin alive. A drain that began earlier continues.
func (o *Origin) comeUp(now time.Time) {
	o.State = Up
	o.UpSince = now
	if !o.DrainUntil.IsZero() {
		o.State = Draining
	}
}

// SetUp records that an incarnation of an origin was found alive, or dead.
type SetUp struct {
	ID          OriginID
	Incarnation Incarnation
	Up          bool
	Reason      string
}

func (c SetUp) apply(s *State) Result {
	o := s.findOrigin(c.ID)
	if o == nil {
		return Result{Err: ErrUnknownOrigin}
	}
	if o.Incarnation != c.Incarnation {
		return Result{Err: ErrStale}
	}
	if (o.State != Down) == c.Up {
		return Result{}
	}
	next := o.Origin
	kind := OriginWentDown
	next.State = Down
	if c.Up {
		kind = OriginCameUp
		next.comeUp(s.Now())
	} else {
		s.dropCopies(o.ID, "origin down")
	}
	s.putOrigin(next)
	s.emit(Change{Kind: kind, Origin: o.ID, Reason: c.Reason})
	return Result{}
}

// forever is the DrainUntil of a drain without a deadline. It is not zero, so that the drain
// survives while the origin is down.
var forever = timeOf(maxMillis) //nolint:gochecknoglobals // a constant

// Drain stops new streams on an origin until Ready. A zero Until: no deadline.
type Drain struct {
	ID    OriginID
	Until time.Time
}

func (c Drain) apply(s *State) Result { return s.changeOrigin(c.ID, OriginDrains, c.change) }

func (c Drain) change(o *Origin) {
	o.DrainUntil = timeOf(min(millisOf(c.Until), maxMillis))
	o.Evacuating = false
	if o.DrainUntil.IsZero() {
		o.DrainUntil = forever
	}
	if o.State == Up {
		o.State = Draining
	}
}

// Evacuate is a Drain that also asks the peers to move the origin's streams away.
type Evacuate Drain

func (c Evacuate) apply(s *State) Result {
	return s.changeOrigin(c.ID, OriginDrains, func(o *Origin) {
		Drain(c).change(o)
		o.Evacuating = true
	})
}

// HasDeadline reports whether the origin has a drain that ends its sessions at DrainUntil.
func (o Origin) HasDeadline() bool { return !o.DrainUntil.IsZero() && !o.DrainUntil.Equal(forever) }

// DrainOver drops the placements of an origin whose drain deadline has passed. This ends their
// sessions.
type DrainOver struct{ ID OriginID }

func (c DrainOver) apply(s *State) Result {
	o := s.findOrigin(c.ID)
	if o == nil {
		return Result{Err: ErrUnknownOrigin}
	}
	if !o.drained(s.Now()) {
		return Result{Err: ErrStale}
	}
	next := o.Origin
	next.DrainUntil = forever
	s.dropPlacements(o, "drained")
	s.putOrigin(next)
	s.emit(Change{Kind: OriginDrained, Origin: o.ID, Generation: s.sequence})
	return Result{}
}

// drained reports whether the deadline of a drain has passed.
func (o *Origin) drained(now time.Time) bool {
	return o.HasDeadline() && !now.Before(o.DrainUntil)
}

// Ready ends a drain. An origin that is down stays down.
type Ready struct{ ID OriginID }

func (c Ready) apply(s *State) Result {
	kind := OriginCameUp
	if o := s.findOrigin(c.ID); o != nil && o.State == Down {
		kind = OriginChanged
	}
	return s.changeOrigin(c.ID, kind, func(o *Origin) {
		o.DrainUntil = time.Time{}
		o.Evacuating = false
		if o.State == Draining {
			o.State = Up
		}
	})
}

// Weigh sets the weight of an origin.
type Weigh struct {
	ID     OriginID
	Weight uint32
}

func (c Weigh) apply(s *State) Result {
	return s.changeOrigin(c.ID, OriginChanged, func(o *Origin) {
		o.Weight = c.Weight
		o.WeightPinned = true
	})
}

// RemoveOrigin forgets an origin and its placements.
type RemoveOrigin struct{ ID OriginID }

func (c RemoveOrigin) apply(s *State) Result {
	o := s.findOrigin(c.ID)
	if o == nil {
		return Result{Err: ErrUnknownOrigin}
	}
	s.dropPlacements(o, "origin removed")
	s.origins = slices.DeleteFunc(slices.Clone(s.origins), func(other *originEntry) bool { return other == o })
	s.emit(Change{Kind: OriginRemoved, Origin: o.ID, Generation: s.sequence})
	return Result{}
}

func (s *State) changeOrigin(id OriginID, kind ChangeKind, change func(*Origin)) Result {
	o := s.findOrigin(id)
	if o == nil {
		return Result{Err: ErrUnknownOrigin}
	}
	next := o.Origin
	change(&next)
	s.putOrigin(next)
	s.emit(Change{Kind: kind, Origin: id})
	return Result{}
}

// dropPlacements releases all placements on an origin, oldest first. Those with another origin
// continue there.
func (s *State) dropPlacements(o *originEntry, reason string) {
	s.dropCopies(o.ID, reason)
	for _, r := range o.placed.oldestFirst() {
		s.drop(r, Released, reason)
	}
}
