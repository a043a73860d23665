package fsm

import (
	"cmp"
	"slices"
	"time"
)

// roles is a list of origins with their states. Commands edit the result of [record.roles] and
// store it with [State.setRoles].
type roles []Copy

// roles returns a new list of all origins, the primary first.
func (r *record) roles() roles {
	return append(roles{{Origin: r.origin.id, State: Live}}, r.origin.copies...)
}

func (set roles) index(id OriginID) int {
	return slices.IndexFunc(set, func(c Copy) bool { return c.Origin == id })
}

func (set roles) of(id OriginID) CopyState {
	if i := set.index(id); i >= 0 {
		return set[i].State
	}
	return Absent
}

// start makes an origin live. If it replaces the primary, it becomes the primary.
func (set roles) start(id OriginID, now time.Time) {
	i := set.index(id)
	replaced := set.index(set[i].Replaces)
	set[i] = Copy{Origin: set[i].Origin, State: Live, Since: now}
	if replaced < 0 {
		return
	}
	set[replaced].State = Leaving
	set[replaced].Since = now
	if replaced == 0 {
		set[0], set[i] = set[i], set[0]
	}
}

// without removes an origin, which must not be the only one. A copy takes over from the primary.
func (set roles) without(id OriginID) roles {
	if set[0].Origin == id {
		next := slices.MinFunc(set[1:], func(a, b Copy) int { return cmp.Compare(a.State, b.State) }).Origin
		set[set.index(next)].Origin = id
		set[0].Origin = next
	}
	for i := range set {
		if set[i].Replaces == id {
			set[i].Replaces = ""
		}
	}
	return slices.DeleteFunc(set, func(c Copy) bool { return c.Origin == id })
}

// setRoles stores the origins of a placement and emits the differences. The reason explains why an
// origin was dropped or the primary changed.
func (s *State) setRoles(r *record, set roles, reason string) Result {
	before := r.roles()
	r = s.update(r, func(r *record) { r.origin = s.findOrigin(set[0].Origin).placed.with(set[1:], r.origin.unpublishedAt) })
	emit := func(kind ChangeKind, id, from OriginID, reason string) {
		s.emit(Change{Kind: kind, Stream: r.stream, Origin: id, From: from, Generation: r.generation, Reason: reason})
	}
	if from := before[0].Origin; from != r.origin.id {
		emit(Promoted, r.origin.id, from, reason)
	}
	kinds := [...]ChangeKind{Live: CopyLive, Leaving: CopyLeaving, Joining: CopyJoining}
	for _, c := range r.origin.copies {
		if before.of(c.Origin) != c.State {
			emit(kinds[c.State], c.Origin, c.Replaces, "")
		}
	}
	for _, c := range before {
		if set.of(c.Origin) == Absent {
			emit(CopyDropped, c.Origin, "", reason)
		}
	}
	return Result{Placement: s.placement(r)}
}
