package routing

import (
	"context"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/sessions"
)

// followEvents ends the sessions that events affect, until the subscription or ctx ends.
func followEvents(ctx context.Context, u *upstream, table *sessions.Table) {
	balancer := u.Balancer()
	events, cancel := balancer.Events()
	defer cancel()
	// Catch up on missed events. If a placement still exists, a restored backup has brought it back.
	endSessions(table, func(l lb.Lease) bool {
		now, _, placed := balancer.Lookup(l.Placement.Stream)
		return placed && now.Generation == l.Placement.Generation && now.Origin == l.Placement.Origin
	}, balancer.Endings()...)
	for {
		select {
		case <-ctx.Done():
			return
		case event, ok := <-events:
			if !ok {
				return
			}
			if event.Kind == lb.OriginRemoved || event.Kind == lb.OriginUp {
				u.ejected.forget(event.Origin)
			}
			endSessions(table, func(lb.Lease) bool { return false }, event)
		}
	}
}

// endSessions cancels the sessions that events affect, except those that keep returns true for.
// A failed origin ends no session here: the session's own connection reports that.
func endSessions(table *sessions.Table, keep func(lb.Lease) bool, events ...lb.Event) {
	end := func(e *sessions.Entry, event lb.Event) {
		lease, _ := e.Lease()
		if reason := endReason(lease, event); reason != nil && !keep(lease) {
			e.Cancel(reason)
		}
	}
	latest := make(map[lb.OriginID]lb.Event) // so that all origins need only one pass over the table
	for _, event := range events {
		switch event.Kind {
		case lb.StreamMoved, lb.StreamForgotten:
			for _, e := range table.OfStream(event.Stream) {
				if !e.Request.Shared { // it ends with the session that fetches its stream
					end(e, event)
				}
			}
		case lb.OriginDrained, lb.OriginRemoved:
			if event.Generation > latest[event.Origin].Generation {
				latest[event.Origin] = event
			}
		default:
		}
	}
	if len(latest) > 0 {
		for _, e := range table.All() {
			end(e, latest[e.Origin().ID])
		}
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
