package replicated

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"srsx/fsm"
	"srsx/lb/jobs"
)

// leadership has the [leader] during each term of this peer, and passes it the peers' requests.
type leadership struct {
	*core

	term    atomic.Pointer[leader] // nil unless this peer leads
	elected chan bool              // the latest argument of SetLeader
}

// Leads implements lb.Balancer.
func (ls *leadership) Leads() bool { return ls.term.Load() != nil }

// SetLeader reports a change of leadership. A new leader must have applied all earlier
// entries. Calls must not be concurrent.
func (ls *leadership) SetLeader(leads bool) {
	select {
	case <-ls.elected: // drop an outdated value
	default:
	}

	ls.elected <- leads
}

// lead makes l the leader until ctx ends.
func (ls *leadership) lead(ctx context.Context, l *leader) {
	l.decider.clock.set(l.node.Now())
	l.node.View(func(s *fsm.State) { // inside View, so that l misses no entry
		l.reset(s)
		l.leases.reset(s, time.Now())
		ls.term.Store(l)
	})

	var running sync.WaitGroup
	defer running.Wait()

	running.Go(func() { l.detector.tracker.Run(ctx) })
	running.Go(func() { jobs.Run(ctx, l.jobs()...) })
	ls.replica.wakeWaiters()

	<-ctx.Done()
	ls.term.Store(nil) // before the jobs have ended, which may take a while
}

// awaitTerm waits until this peer leads. It returns nil if ctx ends first.
func (ls *leadership) awaitTerm(ctx context.Context) *leader {
	for {
		changed := ls.replica.changed()
		if l := ls.term.Load(); l != nil || !ls.log.wait(ctx, changed) {
			return l
		}
	}
}
