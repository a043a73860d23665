package replicated

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/jobs"
)

const reconcileBatch = 256 // commands per proposal

// reconciler makes this peer's holds in the replicated state match its sessions.
type reconciler struct {
	*core

	// The value of a stream is a generation that this peer has published, and perhaps no longer does, or 0.
	// A pass cannot infer that, because the state does not record which peer publishes.
	queue *workQueue[lb.Stream, uint64]

	pass sync.Mutex // held during a pass, so that its commands stay in order

	mu      sync.Mutex // guards all below
	pinned  map[lb.Stream]int
	claims  map[lb.Stream]uint64      // by noteClaim, until a pass has checked them
	blocked map[lb.Stream]lb.OriginID // reclaims that have not succeeded yet
}

func newReconciler(c *core) *reconciler {
	return &reconciler{
		core:    c,
		queue:   newWorkQueue[lb.Stream, uint64](),
		pinned:  make(map[lb.Stream]int),
		claims:  make(map[lb.Stream]uint64),
		blocked: make(map[lb.Stream]lb.OriginID),
	}
}

// pin prevents the release of a hold without a session, until unpin. The hold on a
// new stream is applied before its session is counted.
func (r *reconciler) pin(s lb.Stream) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.pinned[s]++
}

func (r *reconciler) unpin(s lb.Stream) {
	r.mu.Lock()
	defer r.mu.Unlock()

	decrement(r.pinned, s)
	if r.claims[s] != 0 {
		r.queue.mark(s)
	}
}

func (r *reconciler) isPinned(s lb.Stream) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	return r.pinned[s] > 0
}

// noteClaim has the next pass check a generation that a command of this peer has marked as published.
// The command may have been committed after its publisher gave up, or after the stream went to another
// origin. The stream would then seem fed, and its real publisher would never follow it.
func (r *reconciler) noteClaim(s lb.Stream, generation uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.claims[s] = generation
	if r.pinned[s] == 0 {
		r.queue.mark(s)
	}
}

// dropClaim forgets a claim whose publication has ended, so that it cannot affect the next one.
func (r *reconciler) dropClaim(s lb.Stream) {
	r.mu.Lock()
	defer r.mu.Unlock()

	delete(r.claims, s)
}

// takeClaim returns the generation to check, or 0. A pinned stream keeps its claim, because its
// publisher may not be counted yet.
func (r *reconciler) takeClaim(s lb.Stream) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.pinned[s] > 0 {
		return 0
	}

	generation := r.claims[s]
	delete(r.claims, s)
	return generation
}

// block records a reclaim that its origin may refuse, for retry.
func (r *reconciler) block(s lb.Stream, origin lb.OriginID) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.blocked[s] = origin
}

func (r *reconciler) unblock(s lb.Stream) {
	r.mu.Lock()
	defer r.mu.Unlock()

	delete(r.blocked, s)
}

// retry queues up to limit of the streams that an origin has blocked.
func (r *reconciler) retry(origin lb.OriginID, limit int) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for s, blocker := range r.blocked {
		if blocker == origin && limit > 0 {
			limit--
			delete(r.blocked, s)
			r.queue.mark(s)
		}
	}
}

// observe queues the streams that need reconciling after an applied change.
func (r *reconciler) observe(s *fsm.State, result *fsm.Result, change fsm.Change) {
	switch change.Kind {
	case fsm.OriginCameUp, fsm.OriginChanged: // its cap may have changed
		r.retry(change.Origin, fsm.Unlimited)
	case fsm.Released, fsm.Forgotten, fsm.CopyDropped, fsm.Moved:
		if left, _ := s.Origin(cmp.Or(change.From, change.Origin)); left.MaxStreams > 0 {
			r.retry(left.ID, 1)
		}
	case fsm.Published:
		if result.Holder == r.self {
			r.noteClaim(change.Stream, change.Generation)
		}
	case fsm.Unpublished:
		r.dropClaim(change.Stream)
	default:
	}

	if change.Stream.IsZero() || change.Kind == fsm.Published {
		return
	}

	p := result.Placement // usually saves a lookup
	if p.Stream != change.Stream {
		p, _ = s.Placement(change.Stream)
	}

	local := r.replica.sessionsOn(change.Stream)
	inUse := local.count > 0
	held := slices.Contains(p.Holders, r.self)
	if held && !inUse && r.isPinned(change.Stream) {
		return
	}

	unusedHold := held && !inUse
	missingHold := !held && local.needHold(&p)
	otherGeneration := inUse && p.Generation != local.generation
	missingPublisher := local.publishers > 0 && !p.Publishing
	if unusedHold || missingHold || otherGeneration || missingPublisher {
		r.queue.mark(change.Stream)
	}
}

func (r *reconciler) job(node Node) jobs.Job {
	return jobs.Job{
		Name: "balancer.reconcile", Wake: r.queue.wake, Backoff: jobs.Backoff{Min: reconcileBackoff},
		Do: func(ctx context.Context) error { return r.reconcile(ctx, node) },
	}
}

// reconcile runs one pass over the queued streams. After an error they are queued
// again, which is safe because commands are idempotent.
func (r *reconciler) reconcile(ctx context.Context, node Node) error {
	r.pass.Lock()
	defer r.pass.Unlock()

	if r.replica.alone.Load() != nil { // commands from an old state could arrive when the log is back
		return nil
	}

	dirty, all := r.queue.take()
	if all {
		r.fetchEndings(ctx, node) // first, so that no forgotten stream is reclaimed
		streams := r.replica.streamsInUse()
		node.View(func(s *fsm.State) { streams = append(streams, s.HeldBy(r.self)...) })
		for _, s := range streams {
			if _, queued := dirty[s]; !queued {
				dirty[s] = 0
			}
		}
	}

	if len(dirty) == 0 {
		return nil
	}

	var commands []fsm.Command
	for _, s := range slices.SortedFunc(maps.Keys(dirty), lb.Stream.Compare) {
		dirty[s] = cmp.Or(r.takeClaim(s), dirty[s])
		commands = append(commands, r.corrections(s, dirty[s])...)
	}

	for chunk := range slices.Chunk(commands, reconcileBatch) {
		if err := r.proposeCorrections(ctx, node, chunk); err != nil {
			r.queue.putBack(dirty)
			return err
		}
	}

	return nil
}

// fetchEndings gets from the leader the endings that a snapshot has skipped. It
// retries, because a new leader refuses requests until it has started.
func (r *reconciler) fetchEndings(ctx context.Context, node Node) {
	var endings []lb.Event
	reachableSince := time.Now()

	err := jobs.Retry(ctx, jobs.Backoff{Min: reconcileBackoff}, func() (retry bool, err error) {
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()

		endings, err = askLeader(attempt, r.log, callEndings, nil)
		if node.Decisive() != nil {
			reachableSince = time.Now()
		}

		return errors.Is(err, lb.ErrUndecided) && time.Since(reachableSince) <= endingsTimeout, err
	})
	if err == nil {
		r.replica.mergeEndings(endings)
	}
}

// corrections returns the commands that make a stream's state match its local sessions.
func (r *reconciler) corrections(s lb.Stream, published uint64) (commands []fsm.Command) {
	self := r.self
	p, placed, local := r.replica.adoptPlacement(s)
	inUse := local.count > 0
	publishing := local.publishers > 0
	held := slices.Contains(p.Holders, self)
	missingHold := !held && local.needHold(&p)
	missingPublisher := publishing && !p.Publishing
	unclaimed := len(p.Holders) == 0 || missingPublisher
	if !inUse {
		r.unblock(s)
	}

	feeds := publishing && local.generation >= p.Generation && !local.isOwn
	if p.Publishing && p.Generation == published && !feeds && !p.Found() {
		commands = append(commands, fsm.Unpublish{Stream: s, Generation: p.Generation})
	}

	switch {
	case inUse && !placed:
		// It expired during a partition, or our sessions reached a restarted
		// origin before its heartbeat arrived.
		o := r.reclaimOrigin(s, local.origin)
		commands = append(commands, fsm.Place{Stream: s, Origin: o.ID, Incarnation: o.Incarnation, Holder: self, Publish: publishing})
	case inUse && p.Generation < local.generation && unclaimed:
		// The log has the stream on a previous origin, after a restore or a time
		// alone. Hold it only after the move, which fails while our origin drains.
		o := r.reclaimOrigin(s, local.origin)
		commands = append(commands, fsm.Move{Stream: s, To: o.ID, Incarnation: o.Incarnation})
	case !inUse || p.Generation != local.generation:
		// No local session uses this placement. Those on another origin continue.
		if held && !r.isPinned(s) {
			commands = append(commands, fsm.Release{Stream: s, Generation: p.Generation, Holder: self})
		}
	case missingHold || missingPublisher:
		// Without an origin, Place cannot recreate a placement that has just ended.
		commands = append(commands, fsm.Place{Stream: s, Holder: self, Publish: publishing})
	}

	return commands
}

// reclaimOrigin returns the origin on which to reclaim s. It arranges the retry
// before it reads, so that it cannot miss the origin coming up.
func (r *reconciler) reclaimOrigin(s lb.Stream, id lb.OriginID) lb.Origin {
	r.block(s, id)
	o, _ := r.replica.snapshot.Load().Origin(id)
	return o
}

func (r *reconciler) proposeCorrections(ctx context.Context, node Node, commands []fsm.Command) error {
	results, err := proposeWithTimeout(ctx, node, commands...)
	if err != nil {
		return err
	}

	for i, result := range results {
		place, isPlace := commands[i].(fsm.Place)
		switch {
		case isPlace && result.Err == nil:
			r.unblock(place.Stream)
			r.replica.adoptPlacement(place.Stream)
		case isPlace && place.Origin == "":
			r.retryHold(place.Stream)
		}
	}

	return nil
}

// retryHold repeats a hold that was refused because the stream's origin was down, once that is up.
func (r *reconciler) retryHold(s lb.Stream) {
	p, _, placed := r.replica.Lookup(s)
	if placed && r.reclaimOrigin(s, p.Origin).State != lb.Down {
		r.queue.mark(s)
	}
}

// syncStandalone brings a standalone peer's state up to date with its sessions.
func (r *reconciler) syncStandalone(ctx context.Context) {
	if r.log.standalone {
		_ = r.reconcile(ctx, *r.log.node.Load()) // the job retries
	}
}
