package routing

import (
	"cmp"
	"context"
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/origin/health"
)

// monitorJob does the periodic work of all sessions, so that none needs a timer.
func (r *Router) monitorJob() jobs.Job {
	monitor := func(ctx context.Context) {
		r.reconcileUnsettled()

		var inUse map[health.Key]lb.Origin
		traffic := make(map[health.Key]health.Traffic)
		if r.config.CheckInterval > 0 {
			inUse = r.survey(traffic) //nolint:contextcheck // sessions have their own
		}

		r.health.Watch(ctx, inUse)
		r.health.Review(ctx, traffic)
		r.moves.flush(ctx, r.config.Log)
	}

	return jobs.Job{Name: "sessions.monitor", Every: cmp.Or(r.config.CheckInterval, time.Second), Do: jobs.Func(monitor)}
}

// reconcileUnsettled reconciles each session whose stream is moving, or is not live on its origin.
func (r *Router) reconcileUnsettled() {
	for _, e := range r.All() {
		if e.Request.Shared {
			continue
		}

		p, _, placed := r.Balancer().Lookup(e.Request.Stream)
		isMoving := e.Request.Publish && slices.ContainsFunc(p.Copies, func(c lb.Copy) bool { return c.State != lb.Live })
		if placed && (isMoving || p.StateOn(e.Origin().ID) != lb.Live) {
			e.Owner.Reconcile()
		}
	}
}

// survey returns the origins that sessions are connected to. It also samples the sessions'
// media into traffic, and notifies the sessions of origins that have failed.
func (r *Router) survey(traffic map[health.Key]health.Traffic) map[health.Key]lb.Origin {
	inUse := make(map[health.Key]lb.Origin)
	failed := make(map[health.Key]bool)
	now := time.Now()
	use := func(o lb.Origin) (hasFailed bool) {
		key := health.MainPort(&o)
		if _, seen := failed[key]; !seen {
			_, failedAt := r.health.Status(&o)
			inUse[key] = o
			failed[key] = !failedAt.IsZero()
		}
		return failed[key]
	}
	for _, e := range r.All() {
		if e.Request.Shared {
			continue
		}
		if s, isOwn := e.Owner.(*session); isOwn {
			s.sample(now, traffic)
			if !s.reachesOrigins() {
				continue
			}
		}
		notify := use(e.Origin())
		if e.Request.Publish {
			e.Silence(now)
			for _, t := range r.copiesOf(e.Request.Stream) {
				notify = use(t.Origin) || notify
			}
		}
		if notify {
			e.Owner.Reconcile()
		}
	}
	return inUse
}

// copiesOf returns all origins of a stream that has more than one.
func (r *Router) copiesOf(stream lb.Stream) proxy.Targets {
	p, primary, _ := r.Balancer().Lookup(stream)
	if len(p.Copies) == 0 {
		return nil
	}
	return r.originsOf(&p, primary)
}
