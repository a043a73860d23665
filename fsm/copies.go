package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// CopyState is the role of an origin in a placement.
type CopyState uint8

// The publisher feeds every origin that is not Absent. When the primary is lost, the copy with the
// lowest state takes over.
const (
	Absent  CopyState = iota
	Live              // players may use it
	Leaving           // players must change to a live origin
	Joining           // it has no key frame yet
)

// String returns the state as the API shows it.
func (s CopyState) String() string {
	if s > Joining {
		return fmt.Sprintf("state(%d)", uint8(s))
	}
	return [...]string{Absent: "absent", Live: "live", Leaving: "leaving", Joining: "joining"}[s]
}

// Copy is a further origin of a placement. A placement with copies has no origin that is down.
type Copy struct {
	Origin   OriginID
	State    CopyState
	Replaces OriginID  // when Joining: the origin that then leaves; empty: none
	Since    time.Time // start of the state
}

// The deadlines of copies, for a publisher or peer that has died or stalled; see [Expire].
const (
	JoinTimeout  = 30 * time.Second // covers the longest usual key frame interval twice
	LeaveTimeout = 15 * time.Second
	// UnfedTimeout is how long copies outlive an Unpublish. A second publisher that is refused
	// causes one too, and the first one's peer needs time to correct that.
	UnfedTimeout = 2 * time.Second
)

// ReasonMoved is the reason of the changes of a planned move.
const ReasonMoved = "moved"

// StateOn returns the role of an origin. The primary is Live.
func (p Placement) StateOn(id OriginID) CopyState {
	if id == p.Origin && id != "" {
		return Live
	}
	return roles(p.Copies).of(id)
}

// AddCopy lets an origin join a placement, and cancels any other that is joining. With Replaces it
// starts a move. If To is live already, or the stream has no publisher, the move needs no
// [StartCopy]. The generation stays the same.
type AddCopy struct {
	Stream      Stream
	Generation  uint64
	To          OriginID
	Incarnation Incarnation
	Replaces    OriginID // a live origin; empty: none
}

func (c AddCopy) apply(s *State) Result {
	r, ok := s.fenced(c.Stream, c.Generation)
	if !ok {
		return Result{Err: ErrStale}
	}
	set := r.roles()
	state := set.of(c.To)
	moves := c.Replaces != c.To && set.of(c.Replaces) == Live
	if state == Live && !moves {
		return Result{Placement: s.placement(r)}
	}
	adds := c.Replaces == "" && r.publishing
	valid := moves || adds
	if !valid || s.findOrigin(r.origin.id).State == Down {
		return Result{Err: ErrStale}
	}
	if _, err := s.usable(c.To, c.Incarnation); err != nil && state == Absent {
		return Result{Err: fmt.Errorf("move to %s: %w", c.To, err)}
	}
	set = slices.DeleteFunc(set, func(o Copy) bool { return o.State == Joining && o.Origin != c.To })
	if state == Absent || state == Leaving {
		set = append(set.without(c.To), Copy{Origin: s.findOrigin(c.To).ID, State: Joining, Since: s.Now()})
	}
	set[set.index(c.To)].Replaces = OriginID(intern(string(c.Replaces)))
	if state == Live || !r.publishing {
		set.start(c.To, s.Now())
	}
	if !r.publishing {
		set = set.without(c.Replaces)
	}
	return s.setRoles(r, set, ReasonMoved)
}

// StartCopy records that a joining origin has the stream. The origin that it replaces starts to leave.
type StartCopy struct {
	Stream     Stream
	Generation uint64
	Origin     OriginID
}

func (c StartCopy) apply(s *State) Result {
	r, ok := s.fenced(c.Stream, c.Generation)
	if !ok || r.origin.copies.of(c.Origin) != Joining {
		return Result{}
	}
	set := r.roles()
	set.start(c.Origin, s.Now())
	return s.setRoles(r, set, ReasonMoved)
}

// DropCopy removes an origin from a placement that has another. Without a Failure it removes only
// a leaving origin, so that a delayed command cannot cancel a move back.
type DropCopy struct {
	Stream     Stream
	Generation uint64
	Origin     OriginID
	Failure    string
}

func (c DropCopy) apply(s *State) Result {
	r, ok := s.fenced(c.Stream, c.Generation)
	if !ok || len(r.origin.copies) == 0 {
		return Result{}
	}
	if c.Failure == "" && r.origin.copies.of(c.Origin) != Leaving {
		return Result{}
	}
	return s.setRoles(r, r.roles().without(c.Origin), cmp.Or(c.Failure, ReasonMoved))
}

// copiesDue reports whether expireCopies would change r at a time in Unix ms.
func (r *record) copiesDue(now int64) bool {
	return r.unfed(now) || slices.ContainsFunc(r.origin.copies, func(c Copy) bool { return c.overdue(now) })
}

func (r *record) unfed(now int64) bool {
	return len(r.origin.copies) > 0 && !r.publishing && now >= r.origin.unpublishedAt+UnfedTimeout.Milliseconds()
}

func (c Copy) overdue(now int64) bool {
	age := now - millisOf(c.Since)
	switch c.State {
	case Joining:
		return age >= JoinTimeout.Milliseconds()
	case Leaving:
		return age >= LeaveTimeout.Milliseconds()
	default:
		return false
	}
}

// expireCopies drops the overdue copies. Without a publisher it completes a move and drops them all.
func (s *State) expireCopies(r *record) Result {
	set := r.roles()
	if !r.unfed(s.now) {
		return s.setRoles(r, slices.DeleteFunc(set, func(c Copy) bool { return c.overdue(s.now) }), "timed out")
	}
	for _, c := range r.origin.copies {
		if c.State == Joining {
			set.start(c.Origin, s.Now())
		}
	}
	return s.setRoles(r, set[:1], "no publisher")
}

// dropCopies removes an origin from the placements that have another.
func (s *State) dropCopies(id OriginID, reason string) {
	for _, r := range sortByGeneration(s.withCopies.Scan) {
		if set := r.roles(); set.of(id) != Absent {
			s.setRoles(r, set.without(id), reason)
		}
	}
}
