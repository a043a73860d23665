package fsm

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

// PlanDrain predicts where the oldest limit streams of an origin would go if it drained. It calls
// [Policy.Choose] with the first protocol that the origin serves, and changes nothing.
func (p Policy) PlanDrain(s *State, id OriginID, limit int, q Query) []Shift {
	at, known := s.homes.find(id)
	if !known {
		return nil
	}
	h := s.homes.ordered[at]
	for q.Protocol = RTMP; q.Protocol < RTC && len(h.origin.Endpoints.Of(q.Protocol)) == 0; {
		q.Protocol++
	}
	q.scenario = &scenario{draining: id, moved: make(map[OriginID]int)}
	shifts := make([]Shift, 0, min(limit, h.streams))
	for n := h.first; n != none && len(shifts) < limit; n = s.placed.records.at(n).next {
		q.Stream = s.placed.stream(n)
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

func (s *scenario) drains(h *originEntry) bool { return s != nil && s.draining == h.origin.ID }

func (s *scenario) streams(h *originEntry) int {
	if s == nil {
		return h.streams
	}
	return h.streams + s.moved[h.origin.ID]
}
