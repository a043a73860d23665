package routing

import (
	"cmp"
	"context"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/health"
)

// monitor does the periodic work of all sessions, so that none needs a timer.
func (r *Router) monitor(ctx context.Context) {
	ticker := lb.NewAlignedTicker(cmp.Or(r.config.CheckInterval, time.Second))
	defer ticker.Stop()
	for ctx.Err() == nil {
		var inUse map[health.Key]lb.Origin
		select {
		case <-ctx.Done():
		case <-ticker.C:
			if r.config.CheckInterval > 0 {
				inUse = r.survey()
			}
		}
		r.health.Watch(ctx, inUse)
		r.moves.flush(ctx, r.config.Log)
	}
}

// survey returns the origins that sessions are connected to. It also samples the sessions'
// media, and notifies the sessions of origins that have failed.
func (r *Router) survey() map[health.Key]lb.Origin {
	inUse := make(map[health.Key]lb.Origin)
	failed := make(map[health.Key]bool)
	now := time.Now()
	use := func(o lb.Origin) (hasFailed bool) {
		key := health.KeyOf(&o)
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
		s, isOwn := e.Owner.(*session)
		if isOwn && !e.Request.Publish {
			s.sampleMedia(now)
			if r.config.PullsViaPeers && !s.dialled.Load() {
				continue
			}
		}
		notify := use(e.Origin())
		if e.Request.Publish {
			e.Silence(now)
			p, primary, _ := r.Balancer().Lookup(e.Request.Stream)
			if len(p.Copies) > 0 {
				for _, t := range r.originsOf(&p, primary) {
					notify = use(t.Origin) || notify
				}
			}
		}
		if notify {
			e.Owner.Notify(lb.Event{})
		}
	}
	return inUse
}
