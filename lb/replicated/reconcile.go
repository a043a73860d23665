package replicated

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

const (
	reconcileBatch   = 256 // commands per proposal
	reconcileBackoff = 200 * time.Millisecond
	// endingsTimeout is how long a reachable leader may fail to send its endings
	// before this peer reclaims its streams without them.
	endingsTimeout = 10 * time.Second
)

// reconciler is the state of the loop that makes this peer's holds in the
// replicated state match its sessions.
type reconciler struct {
	// The value of a stream is the generation whose last local publisher has left, or 0. A pass
	// cannot infer that, because the state does not record which peer publishes.
	*workQueue[lb.Stream, uint64]

	pass sync.Mutex // held during a pass, so that its commands stay in order

	mu      sync.Mutex // guards all below
	pinned  map[lb.Stream]int
	blocked map[lb.OriginID]map[lb.Stream]bool // reclaims that have not succeeded yet
}

func newReconciler() *reconciler {
	return &reconciler{
		workQueue: newWorkQueue[lb.Stream, uint64](),
		pinned:    make(map[lb.Stream]int),
		blocked:   make(map[lb.OriginID]map[lb.Stream]bool),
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
}

func (r *reconciler) isPinned(s lb.Stream) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.pinned[s] > 0
}

// block records a reclaim that its origin may refuse, for retryAll and retryOne.
func (r *reconciler) block(s lb.Stream, origin lb.OriginID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.blocked[origin] == nil {
		r.blocked[origin] = make(map[lb.Stream]bool)
	}
	r.blocked[origin][s] = true
}

func (r *reconciler) unblock(s lb.Stream) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, streams := range r.blocked {
		delete(streams, s)
	}
}

func (r *reconciler) retryAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, streams := range r.blocked {
		for s := range streams {
			r.mark(s)
		}
	}
	clear(r.blocked)
}

// retryOne queues one blocked stream after a slot on its origin was freed.
func (r *reconciler) retryOne(origin lb.OriginID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for s := range r.blocked[origin] {
		delete(r.blocked[origin], s)
		r.mark(s)
		return
	}
}

// checkChange queues the streams that need reconciling after an applied change.
func (b *Balancer) checkChange(s *fsm.State, result *fsm.Result, change fsm.Change) {
	switch change.Kind {
	case fsm.OriginCameUp, fsm.OriginChanged: // its cap may have changed
		b.reconciler.retryAll()
	case fsm.Released, fsm.Forgotten, fsm.CopyDropped:
		b.reconciler.retryOne(change.Origin)
	case fsm.Moved:
		b.reconciler.retryOne(change.From)
	default:
	}
	if change.Stream.IsZero() || change.Kind == fsm.Published {
		return
	}
	p := result.Placement // usually saves a lookup
	if p.Stream != change.Stream {
		p, _ = s.Placement(change.Stream)
	}
	local := b.sessionsOn(change.Stream)
	inUse := local.count > 0
	held := slices.Contains(p.Holders, b.config.Holder)
	if held && !inUse && b.reconciler.isPinned(change.Stream) {
		return
	}
	unusedHold := held && !inUse
	missingHold := !held && local.needHold(&p)
	otherGeneration := inUse && p.Generation != local.generation
	missingPublisher := local.publishers > 0 && !p.Publishing
	if unusedHold || missingHold || otherGeneration || missingPublisher {
		b.reconciler.mark(change.Stream)
	}
}

func (b *Balancer) reconcileLoop(ctx context.Context, node Node) {
	for wait(ctx, b, b.reconciler.wake) {
		if b.reconcile(ctx, node) != nil && !wait(ctx, b, time.After(reconcileBackoff)) {
			return
		}
	}
}

// reconcile runs one pass over the queued streams. After an error they are queued
// again, which is safe because commands are idempotent.
func (b *Balancer) reconcile(ctx context.Context, node Node) error {
	b.reconciler.pass.Lock()
	defer b.reconciler.pass.Unlock()
	dirty, all := b.reconciler.take()
	if all {
		b.fetchEndings(ctx, node) // first, so that no forgotten stream is reclaimed
		streams := b.streamsInUse()
		node.View(func(s *fsm.State) { streams = append(streams, s.HeldBy(b.config.Holder)...) })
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
		commands = append(commands, b.corrections(s, dirty[s])...)
	}
	for chunk := range slices.Chunk(commands, reconcileBatch) {
		if err := b.proposeCorrections(ctx, node, chunk); err != nil {
			b.reconciler.putBack(dirty)
			return err
		}
	}
	return nil
}

// fetchEndings gets from the leader the endings that a snapshot has skipped. It
// retries, because a new leader refuses requests until it has started.
func (b *Balancer) fetchEndings(ctx context.Context, node Node) {
	for start := time.Now(); ; {
		var endings []lb.Event
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		err := call(attempt, node, requestEndings, nil, &endings)
		cancel()
		if err == nil {
			b.mergeEndings(endings)
			return
		}
		if node.Decisive() != nil {
			start = time.Now()
		}
		if time.Since(start) > endingsTimeout || !wait(ctx, b, time.After(reconcileBackoff)) {
			return
		}
	}
}

// corrections returns the commands that make a stream's state match its local sessions.
func (b *Balancer) corrections(s lb.Stream, unpublished uint64) (commands []fsm.Command) {
	self := b.config.Holder
	p, placed, local := b.adoptPlacement(s)
	inUse := local.count > 0
	publishing := local.publishers > 0
	held := slices.Contains(p.Holders, self)
	missingHold := !held && local.needHold(&p)
	missingPublisher := publishing && !p.Publishing
	unclaimed := len(p.Holders) == 0 || missingPublisher
	if !inUse {
		b.reconciler.unblock(s)
	}
	if p.Publishing && p.Generation == unpublished && !publishing && !p.Found() {
		commands = append(commands, fsm.Unpublish{Stream: s, Generation: p.Generation})
	}
	switch {
	case inUse && !placed:
		// It expired during a partition, or our sessions reached a restarted
		// origin before its heartbeat arrived.
		o := b.reclaimOrigin(s, local.origin)
		commands = append(commands, fsm.Place{Stream: s, Origin: o.ID, Incarnation: o.Incarnation, Holder: self, Publish: publishing})
	case inUse && p.Generation < local.generation && unclaimed:
		// A restored backup has the stream on a previous origin. Hold it only
		// after the move, which fails while our origin drains.
		o := b.reclaimOrigin(s, local.origin)
		commands = append(commands, fsm.Move{Stream: s, To: o.ID, Incarnation: o.Incarnation})
	case !inUse || p.Generation != local.generation:
		// No local session uses this placement. Those on another origin continue.
		if held && !b.reconciler.isPinned(s) {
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
func (b *Balancer) reclaimOrigin(s lb.Stream, id lb.OriginID) lb.Origin {
	b.reconciler.block(s, id)
	o, _ := b.snapshot.Load().Origin(id)
	return o
}

func (b *Balancer) proposeCorrections(ctx context.Context, node Node, commands []fsm.Command) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	results, err := node.Propose(ctx, commands...)
	if err != nil {
		return err
	}
	for i, result := range results {
		place, isPlace := commands[i].(fsm.Place)
		switch {
		case isPlace && result.Err == nil:
			b.reconciler.unblock(place.Stream)
			b.adoptPlacement(place.Stream)
		case isPlace && place.Origin == "":
			b.retryHold(place.Stream)
		}
	}
	return nil
}

// retryHold repeats a hold that was refused because the stream's origin was down, once that is up.
func (b *Balancer) retryHold(s lb.Stream) {
	p, _, placed := b.Lookup(s)
	if placed && b.reclaimOrigin(s, p.Origin).State != lb.Down {
		b.reconciler.mark(s)
	}
}
