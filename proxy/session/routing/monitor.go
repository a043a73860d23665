package routing

import (
	"cmp"
	"context"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/health"
)

// monitor does the periodic work of all sessions, so that none needs a timer.
func (r *Router) monitor(ctx context.Context) {
	ticker := lb.NewAlignedTicker(cmp.Or(r.config.CheckInterval, time.Second))
	defer ticker.Stop()
	defer r.health.Watch(ctx, nil) // closes the connections, also if ctx has ended during a tick
	var checks sync.WaitGroup
	defer checks.Wait()
	for ctx.Err() == nil {
		var inUse map[health.Key]lb.Origin
		select {
		case <-ctx.Done():
		case <-ticker.C:
			r.notifyMisplaced()
			if r.config.CheckInterval > 0 {
				waitedAt := make(map[originPort]bool)
				inUse = r.survey(waitedAt)
				r.checkPorts(ctx, waitedAt, &checks)
			}
		}
		r.health.Watch(ctx, inUse)
		r.moves.flush(ctx, r.config.Log)
	}
}

// survey returns the origins that sessions are connected to. It also samples the sessions'
// media, and notifies the sessions of origins that have failed. It adds the ports at which sessions
// wait to waitedAt.
func (r *Router) survey(waitedAt map[originPort]bool) map[health.Key]lb.Origin {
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
		if isOwn {
			s.noteWait(now, waitedAt)
		}
		notify := use(e.Origin())
		if e.Request.Publish {
			e.Silence(now)
			for _, t := range r.copiesOf(e.Request.Stream) {
				notify = use(t.Origin) || notify
			}
		}
		if notify {
			e.Owner.Notify(lb.Event{})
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
