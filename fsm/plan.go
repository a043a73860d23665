package fsm

import (
	"cmp"
	"slices"
	"time"
)

// Shift is the planned destination of one stream of a draining origin.
type Shift struct {
	Stream Stream
	To     OriginID // empty: no origin would take it
	Reason string   // why none would
}

// scenario is a hypothetical drain that a [Query] assumes. Nil assumes nothing.
type scenario struct {
	draining OriginID
	moved    map[OriginID]planned
}

// planned is what a scenario has moved to an origin so far.
type planned struct {
	streams int
	usage   Usage
}

// ChooseNext chooses a further origin for a placed stream, or a successor for one of its origins
// if replaces is not empty. It prefers origins that are not in q.Avoid and serve all protocols of the
// primary, so that every player can follow. The last choice for a successor is a live copy.
func (p Policy) ChooseNext(s *State, q Query, replaces OriginID) (Candidate, error) {
	r := s.find(q.Stream)
	if r == nil {
		return Candidate{}, ErrUnknownStream
	}
	var members, lesser []OriginID
	set := r.roles()
	primary := s.findOrigin(r.origin.id)
	for _, o := range s.origins {
		if set.of(o.ID) != Absent {
			members = append(members, o.ID)
		} else if !o.Endpoints.covers(primary.Endpoints) {
			lesser = append(lesser, o.ID)
		}
	}
	q.Avoid = slices.Concat(members, lesser, q.Avoid)
	chosen, err := p.Choose(s, q)
	if err != nil && len(q.Avoid) > len(members) {
		q.Avoid = members
		chosen, err = p.Choose(s, q)
	}
	if err == nil || replaces == "" {
		return chosen, err
	}
	for _, c := range set {
		if o := s.findOrigin(c.Origin); c.State == Live && o.ID != replaces && !o.Evacuating {
			return Candidate{Origin: o.ID, Name: o.Name(), Incarnation: o.Incarnation, Chosen: true}, nil
		}
	}
	return chosen, err
}

// PlanDrain predicts where the first limit streams of an origin would go if it drained. It calls
// [Policy.ChooseNext] with the first protocol that the origin serves, and changes nothing. roundTrips
// gives [Query.RoundTrips] for each stream, and may be nil.
func (p Policy) PlanDrain(s *State, id OriginID, limit int, q Query, roundTrips func(Placement) map[OriginID]time.Duration) []Shift {
	o := s.findOrigin(id)
	if o == nil {
		return nil
	}
	q.Protocol = o.Endpoints.First()
	q.scenario = &scenario{draining: id, moved: make(map[OriginID]planned)}
	records := sortByGeneration(slices.Values(appendRecords(nil, o.placed.records, 0, limit)))
	slices.SortStableFunc(records, func(a, b *record) int { return q.LargestFirst(a.stream, b.stream) })
	shifts := []Shift{}
	for _, r := range records {
		q.Stream = r.stream
		if roundTrips != nil {
			q.RoundTrips = roundTrips(s.placement(r))
		}
		if r.heldBy(FoundHolder) {
			shifts = append(shifts, Shift{Stream: q.Stream, Reason: ErrFound.Error()})
			continue
		}
		chosen, err := p.ChooseNext(s, q, id)
		shift := Shift{Stream: q.Stream, To: chosen.Origin}
		if err != nil {
			shift.Reason = err.Error()
		}
		before := q.scenario.moved[chosen.Origin]
		q.scenario.moved[chosen.Origin] = planned{before.streams + 1, before.usage.Plus(q.usageOf(r.stream))}
		shifts = append(shifts, shift)
	}
	return shifts
}

// LargestFirst is the order in which streams leave an origin. The small ones then fill the gaps, so the
// origins that take them end up even.
func (q *Query) LargestFirst(a, b Stream) int {
	return cmp.Compare(q.Scale.Demand(q.usageOf(b)), q.Scale.Demand(q.usageOf(a)))
}

func (q *Query) usageOf(stream Stream) (u Usage) {
	if q.Running != nil {
		u, _ = q.Running(stream)
	}
	u.Connections = max(u.Connections, 1)
	return u
}

func (s *scenario) drains(o *originEntry) bool { return s != nil && s.draining == o.ID }

func (s *scenario) streams(o *originEntry) int {
	if s == nil {
		return o.placed.records.Len()
	}
	return o.placed.records.Len() + s.moved[o.ID].streams
}
