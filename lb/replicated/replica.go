package replicated

import (
	"iter"
	"sync"
	"sync/atomic"

	"srsx/fsm"
	"srsx/lb"
)

// replica is this peer's read side: the latest snapshot of the state, the recent
// events and the local sessions. It is safe for concurrent use.
type replica struct {
	// snapshot is read without a lock but stored under mu, so that code that
	// holds mu sees it consistent with the sessions.
	snapshot atomic.Pointer[fsm.Snapshot]
	// firstTurn differs between peers, so that their first players use different copies.
	firstTurn uint32

	alone    atomic.Pointer[ownOrigins] // nil unless this peer works alone
	onlySelf []lb.Holder                // the holders of the placements that it then makes

	mu       sync.Mutex
	sessions map[lb.Stream]*sessions
	journal  journal
	wakeup   chan struct{} // see changed
}

func newReplica() *replica {
	r := &replica{
		sessions: make(map[lb.Stream]*sessions),
		journal:  journal{subscribers: make(map[chan lb.Event]bool)},
		wakeup:   make(chan struct{}),
	}

	r.snapshot.Store(fsm.NewState().Snapshot())
	return r
}

// publish makes the effects of one log entry visible, all at once.
func (r *replica) publish(s *fsm.State, results []fsm.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.snapshot.Store(s.Snapshot())
	wake := false
	for i := range results {
		for _, change := range results[i].Changes {
			if change.Kind == fsm.Forgotten {
				delete(r.sessions, change.Stream) // they will be closed and must not reclaim it
			}

			if change.Kind == fsm.Promoted {
				r.sessions[change.Stream].follow(change)
			}

			r.journal.add(change, s.Now())
			wake = wake || mayUnblockAcquire(change.Kind)
		}
	}

	if wake {
		r.wakeLocked()
	}
}

func mayUnblockAcquire(kind fsm.ChangeKind) bool {
	switch kind {
	case fsm.OriginCameUp, fsm.OriginChanged, fsm.Released, fsm.Forgotten, fsm.Moved, fsm.Promoted, fsm.CopyLive, fsm.CopyDropped,
		fsm.OriginWentDown: // its streams can now go to an origin with other protocols
		return true
	default:
		return false
	}
}

// publishRestored makes a restored state visible. Events were skipped, so it ends
// all subscriptions.
func (r *replica) publishRestored(s *fsm.State) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.snapshot.Store(s.Snapshot())
	r.journal.unsubscribeAll()
	r.wakeLocked()
}

// changed returns a channel that is closed when a refused request may succeed.
func (r *replica) changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()

	return r.wakeup
}

func (r *replica) wakeWaiters() {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.wakeLocked()
}

func (r *replica) wakeLocked() {
	close(r.wakeup)
	r.wakeup = make(chan struct{})
}

// Lookup implements lb.Balancer.
func (r *replica) Lookup(s lb.Stream) (p lb.Placement, o lb.Origin, ok bool) {
	snapshot := r.snapshot.Load()
	p, ok = snapshot.Placement(s)
	if ok {
		o, _ = snapshot.Origin(p.Origin)
	}

	return p, o, ok
}

// Placements implements lb.Balancer.
func (r *replica) Placements() iter.Seq[lb.PlacementStatus] {
	return func(yield func(lb.PlacementStatus) bool) {
		for p := range r.snapshot.Load().Placements() {
			status := lb.PlacementStatus{Placement: p}
			if local := r.sessionsOn(p.Stream); local.covers(p.Generation) {
				status.Sessions = local.count
			}

			if !yield(status) {
				return
			}
		}
	}
}
