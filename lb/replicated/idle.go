package replicated

import (
	"srsx/fsm"
	"srsx/lb"
)

// A placement without a publisher is idle, and takes no connection of its origin. Any request for a name makes one.

func (d *decider) restoreIdleLocked(s *fsm.State) {
	d.idle = newTally[lb.Stream, lb.OriginID]()

	for p := range s.Placements() {
		if !p.Publishing {
			d.idle.put(p.Stream, p.Origin)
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
		d.idle.put(p.Stream, p.Origin)
	}
}
