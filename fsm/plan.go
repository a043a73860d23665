package fsm

import (
	"slices"
	"time"
)

// Shift is the planned destination of one stream of a draining origin.
type Shift struct {
	Stream Stream
	To     OriginID // empty: no origin would take it
	Reason string   // why none would
}

// ChooseCopy chooses a further origin for a placed stream. It prefers origins that are not in q.Avoid and
// serve all protocols of the primary, so that every player can use the copy.
func (p Policy) ChooseCopy(s *State, q Query) (Candidate, error) {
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
		} else if !o.Endpoints.Serves(primary.Endpoints.Protocols()) {
			lesser = append(lesser, o.ID)
		}
	}

	q.Avoid = slices.Concat(members, lesser, q.Avoid)
	chosen, err := p.Choose(s, q)
	if err != nil && len(q.Avoid) > len(members) {
		q.Avoid = members
		return p.Choose(s, q)
	}
	return chosen, err
}

// Option is an origin that may take a stream in a plan.
type Option struct {
	Origin    *Origin
	Score     float64       // see [Candidate]
	Fullness  float64       // see [Gauge.Fullness]
	RoundTrip time.Duration // 0: unknown
}

func (o Option) rating() rating {
	return rating{score: o.Score, fullness: o.Fullness, roundTrip: o.RoundTrip}
}

// BestOption returns the index of the option that ranks first, in the order that [Policy.Choose] uses.
// There must be at least one.
func BestOption(stream Stream, options []Option) (best int) {
	var all rivals
	for _, o := range options {
		all.add(o.Origin, new(o.rating()))
	}

	names := stream.hash()
	var first rating
	for i, o := range options {
		own := o.rating()
		own.drawback = all.drawbackOf(&own)
		own.tieBreak = mix(names ^ hashText(hashStart, string(o.Origin.ID)))
		if i == 0 || own.beats(&first) {
			best = i
			first = own
		}
	}
	return best
}
