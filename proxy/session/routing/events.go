package routing

import (
	"context"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

// followEvents notifies the sessions that events affect, until the subscription or ctx ends.
func followEvents(ctx context.Context, c *connector, table *sessions.Table) {
	balancer := c.Balancer()
	events, cancel := balancer.Events()
	defer cancel()
	catchUp(balancer, table)
	for {
		select {
		case <-ctx.Done():
			return
		case event, ok := <-events:
			if !ok {
				return
			}
			if event.Kind == lb.OriginRemoved || event.Kind == lb.OriginUp {
				c.ejected.forget(event.Origin)
				c.outliers.forget(event.Origin)
			}
			affected := table.OfStream(event.Stream)
			if event.Stream.IsZero() {
				affected = table.All()
			}
			for _, e := range affected {
				// A shared session follows the one that fetches its stream. A publisher may feed any origin.
				concerned := !event.Stream.IsZero() || e.Request.Publish || e.Origin().ID == event.Origin
				if concerned && !e.Request.Shared {
					e.Owner.Notify(event)
				}
			}
		}
	}
}

// catchUp gives each session the ending that it has missed, if any, and a look at the current state.
func catchUp(balancer lb.Balancer, table *sessions.Table) {
	ofStream := make(map[lb.Stream][]lb.Event)
	ofOrigin := make(map[lb.OriginID]lb.Event)
	for _, event := range balancer.Endings() {
		if !event.Stream.IsZero() {
			ofStream[event.Stream] = append(ofStream[event.Stream], event)
		} else if event.Generation > ofOrigin[event.Origin].Generation {
			ofOrigin[event.Origin] = event
		}
	}
	for _, e := range table.All() {
		if e.Request.Shared {
			continue
		}
		lease, _ := e.Lease()
		// If the placement still exists, a restored backup has brought it back.
		now, _, placed := balancer.Lookup(e.Request.Stream)
		if placed && now.Generation == lease.Placement.Generation && now.StateOn(lease.Origin.ID) != lb.Absent {
			e.Owner.Notify(lb.Event{})
			continue
		}
		for _, event := range ofStream[e.Request.Stream] {
			e.Owner.Notify(event)
		}
		e.Owner.Notify(ofOrigin[lease.Origin.ID])
	}
}

// endReason returns why an event ends a lease, or nil if it does not.
func endReason(l lb.Lease, event lb.Event) error {
	switch {
	case l.Placement.Generation > event.Generation: // placed after the event
		return nil
	case event.Kind == lb.StreamForgotten:
		return proxy.ErrForgotten
	case event.Kind == lb.StreamMoved && event.From == l.Origin.ID:
		return proxy.ErrMoved
	case event.Kind == lb.OriginDrained && event.Origin == l.Origin.ID:
		return proxy.ErrDrained
	case event.Kind == lb.OriginRemoved && event.Origin == l.Origin.ID:
		return proxy.ErrRemoved
	default:
		return nil
	}
}
