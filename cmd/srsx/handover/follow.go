package handover

import (
	"cmp"
	"errors"
	"maps"

	"srsx/lb"
	"srsx/proxy/session/routing"
)

// change lets a session of the predecessor follow its stream. It has an event, and the part of the
// successor's state that the session reads. A zero placement or origin no longer exists.
type change struct {
	ID        uint64                    `json:"id"`
	Stream    lb.Stream                 `json:"stream"`
	Event     lb.Event                  `json:"event,omitzero"`
	Placement lb.Placement              `json:"placement,omitzero"`
	Origins   map[lb.OriginID]lb.Origin `json:"origins"`
}

// sendChanges reads the state just before it sends, so that the last message has the newest.
func (p *Predecessor) sendChanges(balancer lb.Balancer, changes []change) {
	for i := range changes {
		c := &changes[i]
		c.Placement, _, _ = balancer.Lookup(c.Stream)
		ids := []lb.OriginID{c.Placement.Origin, c.Event.Origin, c.Event.From}
		for _, further := range c.Placement.Copies {
			ids = append(ids, further.Origin)
		}
		c.Origins = make(map[lb.OriginID]lb.Origin)
		for _, id := range ids {
			if o, _ := balancer.Origin(id); id != "" {
				c.Origins[id] = o.Origin
			}
		}
	}
	_ = p.send(message{Changes: changes}) // if the predecessor is gone, receive fails too
}

func (s *Successor) applyChanges(router *routing.Router, changes []change) {
	for _, c := range changes {
		s.mu.Lock()
		s.placements[c.Stream] = c.Placement
		maps.Copy(s.origins, c.Origins)
		s.mu.Unlock()
		router.Notify(c.ID, c.Event)
	}
}

// The kinds of reports.
const (
	suspected     = "suspected"
	feedStarted   = "feed-started"
	feedEnded     = "feed-ended"
	publisherLost = "publisher-lost"
)

// report is a call of the successor that has no result.
type report struct {
	Kind    string      `json:"kind"`
	Origin  lb.OriginID `json:"origin"`
	Lease   lb.Lease    `json:"lease,omitzero"`
	Cause   string      `json:"cause,omitempty"`
	Verdict lb.Verdict  `json:"verdict,omitzero"` // of a suspicion
}

func (r *report) apply(router *routing.Router) {
	switch balancer := router.Balancer(); {
	case r.Kind == publisherLost:
		router.StartGrace(r.Lease)
	case r.Kind == suspected:
		balancer.Suspect(r.Origin, r.Verdict)
	case r.Kind == feedStarted:
		balancer.FeedStarted(r.Lease, r.Origin)
	case r.Kind != feedEnded: // from a newer release
	case r.Cause == "":
		balancer.FeedEnded(r.Lease, r.Origin, nil)
	default:
		balancer.FeedEnded(r.Lease, r.Origin, cmp.Or(lb.RefusalFrom(r.Cause), errors.New(r.Cause)))
	}
}
