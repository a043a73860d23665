package routing

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/origin/health"
)

// monitorJob does the periodic work of all sessions, so that none needs a timer. It starts checks of ports
// as tasks of checks.
func (r *Router) monitorJob(checks *sync.WaitGroup) jobs.Job {
	monitor := func(ctx context.Context) {
		r.reconcileUnsettled()

		var inUse map[health.Key]lb.Origin
		if r.config.CheckInterval > 0 {
			waitedAt := make(map[originPort]bool)
			inUse = r.survey(waitedAt)
			r.checkPorts(ctx, waitedAt, checks)
		}

		r.health.Watch(ctx, inUse)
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

func (s *session) sampleMedia(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.memory.SampleMedia(now, s.Bytes())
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
