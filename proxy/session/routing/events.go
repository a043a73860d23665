package routing

import (
	"context"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/session/sessions"
)

// eventJob subscribes to the balancer's events again whenever the subscription is lost. Events only make a session
// react sooner: the monitor reconciles it too, and catchUp finds the commands that it has missed.
func (r *Router) eventJob() jobs.Job {
	return jobs.Job{Name: "sessions.follow-events", AtStart: true, Next: func() time.Duration { return subscribeInterval }, Do: jobs.Func(r.followEvents)}
}

func (r *Router) followEvents(ctx context.Context) {
	balancer := r.Balancer()
	events, cancel := balancer.Events()
	defer cancel()

	catchUp(balancer, r.Table)

	for {
		select {
		case <-ctx.Done():
			return
		case event, ok := <-events:
			if !ok {
				return
			}

			r.dispatch(ctx, event)
			if event.Kind == lb.StreamUnpublish {
				r.Gate.NoteUnpublished(ctx, event.Stream)
			}
		}
	}
}

func (r *Router) dispatch(ctx context.Context, event lb.Event) {
	if event.Kind == lb.OriginUp {
		r.health.Forget(ctx, event.Origin)
	}

	affected := r.OfStream(event.Stream)
	if event.Stream.IsZero() {
		affected = r.All()
	}

	for _, e := range affected {
		// A shared session follows the one that fetches its stream. A publisher may feed any origin.
		concerned := !event.Stream.IsZero() || e.Request.Publish || e.Origin().ID == event.Origin
		if concerned && !e.Request.Shared {
			e.Owner.Notify(event)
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
			e.Owner.Reconcile()
			continue
		}
		for _, event := range ofStream[e.Request.Stream] {
			e.Owner.Notify(event)
		}
		e.Owner.Notify(ofOrigin[lease.Origin.ID])
	}
}
