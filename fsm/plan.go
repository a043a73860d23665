package fsm

import "slices"

// Shift is the planned destination of one stream of a draining origin.
type Shift struct {
	Stream Stream
	To     OriginID // empty: no origin would take it
	Reason string   // why none would
}

// scenario is a hypothetical drain that a [Query] assumes. Nil assumes nothing.
type scenario struct {
	draining OriginID
	moved    map[OriginID]int // streams planned for each origin so far
}

// PlanDrain predicts where the first limit streams of an origin would go if it drained. It calls
// [Policy.Choose] with the first protocol that the origin serves, and changes nothing.
func (p Policy) PlanDrain(s *State, id OriginID, limit int, q Query) []Shift {
	o := s.findOrigin(id)
	if o == nil {
		return nil
	}
	for q.Protocol = RTMP; q.Protocol < RTC && len(o.Endpoints.Of(q.Protocol)) == 0; {
		q.Protocol++
	}
	q.scenario = &scenario{draining: id, moved: make(map[OriginID]int)}
	records := appendRecords(nil, o.placed.records, 0, limit)
	shifts := []Shift{}
	for _, r := range sortByGeneration(slices.Values(records)) {
		q.Stream = r.stream
		chosen, err := p.Choose(s, q)
		shift := Shift{Stream: q.Stream, To: chosen.Origin}
		if err != nil {
			shift.Reason = err.Error()
		}
		q.scenario.moved[chosen.Origin]++
		shifts = append(shifts, shift)
	}
	return shifts
}

func (s *scenario) drains(o *originEntry) bool { return s != nil && s.draining == o.ID }

func (s *scenario) streams(o *originEntry) int {
	if s == nil {
		return o.placed.records.Len()
	}
	return o.placed.records.Len() + s.moved[o.ID]
}
