package replicated

import (
	"srsx/fsm"
	"srsx/lb"
)

// idlePlacements are those without a publisher, which take no connection of their origin. Any request for a name
// makes one. decider.mu guards them.
type idlePlacements struct {
	byStream map[lb.Stream]lb.OriginID
	byOrigin map[lb.OriginID]int
}

func newIdlePlacements() idlePlacements {
	return idlePlacements{byStream: make(map[lb.Stream]lb.OriginID), byOrigin: make(map[lb.OriginID]int)}
}

func (i idlePlacements) add(p *lb.Placement) {
	i.byStream[p.Stream] = p.Origin
	i.byOrigin[p.Origin]++
}

func (i idlePlacements) remove(stream lb.Stream) (wasIdle bool) {
	id, wasIdle := i.byStream[stream]
	if wasIdle {
		delete(i.byStream, stream)
		decrement(i.byOrigin, id)
	}

	return wasIdle
}

func (d *decider) restoreIdleLocked(s *fsm.State) {
	d.idle = newIdlePlacements()

	for p := range s.Placements() {
		if !p.Publishing {
			d.idle.add(&p)
		}
	}
}

// observeIdleLocked follows a change. If players fail over first, the new placement keeps the room for their publisher.
func (d *decider) observeIdleLocked(s *fsm.State, change fsm.Change) {
	if change.Stream.IsZero() || change.Kind == fsm.Held {
		return
	}

	p, placed := s.Placement(change.Stream)
	wasIdle := d.idle.remove(change.Stream)
	isIdle := (wasIdle && change.Kind != fsm.Replaced) || change.Kind == fsm.Unpublished

	// The same holds after a restart of its origin. A publisher that is on its way there may withdraw its first claim.
	isWithdrawn := change.Kind == fsm.Unpublished && d.clock.now().Sub(p.PlacedAt) < returnTime
	if change.Kind == fsm.Placed || isWithdrawn {
		_, hasPublisher := d.ledger.Publisher(change.Stream)
		isIdle = !hasPublisher
	}

	if isIdle && placed && !p.Publishing {
		d.idle.add(&p)
	}
}
