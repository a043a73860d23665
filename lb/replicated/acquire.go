package replicated

import (
	"context"
	"errors"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// Backoff while there is no leader. It starts short, because an election often
// takes less than 20 ms.
const (
	minBackoff = 4 * time.Millisecond
	maxBackoff = 64 * time.Millisecond
)

// Acquire implements lb.Balancer. A stream on a live origin is served immediately,
// even without a majority; needsHoldFirst has the exception.
func (b *Balancer) Acquire(ctx context.Context, w lb.Want) (lb.Lease, error) {
	var backoff time.Duration
	var previous error
	for {
		changed := b.changed() // before the attempt, so that no change is missed
		var l lb.Lease
		err := b.tryAcquire(ctx, w, &l)
		var retry bool
		switch {
		case err == nil:
			b.measured.noteSession(&l)
			b.syncStandalone(ctx)
			return l, nil
		case errors.Is(err, lb.ErrNoOrigin):
			retry = wait(ctx, b, changed)
		case !errors.Is(err, lb.ErrUndecided):
			return lb.Lease{}, err
		case errors.Is(previous, lb.ErrNoOrigin) && ctx.Err() != nil:
			return lb.Lease{}, previous // the deadline interrupted a retry
		default:
			backoff = min(max(backoff*3/2, minBackoff), maxBackoff)
			retry = wait(ctx, b, time.After(backoff))
		}
		if b.ctx.Err() != nil {
			return lb.Lease{}, lb.ErrClosed
		}
		if !retry {
			return lb.Lease{}, err
		}
		previous = err
	}
}

func (b *Balancer) tryAcquire(ctx context.Context, w lb.Want, l *lb.Lease) error {
	if b.ctx.Err() != nil {
		return lb.ErrClosed
	}
	if err := b.acquirePlaced(w, l); !errors.Is(err, errNotPlaced) {
		return err
	}
	if _, err := b.runningNode(); err != nil {
		return err
	}
	err := b.acquireNew(ctx, w, l)
	if err != nil {
		b.reconciler.mark(w.Stream) // the leader may have recorded a hold anyway
	}
	return err
}

func (b *Balancer) acquirePlaced(w lb.Want, l *lb.Lease) error {
	if err := b.addSession(w, l, b.measured.roundTrip); err != nil {
		return err
	}
	if b.needsHoldFirst(l) {
		b.removeSession(l)
		return errNotPlaced
	}
	p := &l.Placement
	heldByOthers := w.Indirect && len(p.Holders) > 0
	held := heldByOthers || slices.Contains(p.Holders, b.config.Holder)
	startsPublishing := w.Publish && !p.Publishing
	if !held || startsPublishing {
		b.reconciler.mark(w.Stream)
	}
	publisherNeedsMover := w.Publish && b.concernsMover(p)
	if l.Origin.Evacuating || publisherNeedsMover {
		b.mover.mark(w.Stream)
	}
	return nil
}

// concernsMover reports whether the mover has work once a placement has a publisher at this peer.
func (b *Balancer) concernsMover(p *lb.Placement) bool {
	return len(p.Copies) > 0 || p.Found() || b.policy.Load().Copies(p.Stream) > 1
}

// needsHoldFirst reports whether a session must wait until the leader has recorded its hold. A placement
// without holders may have expired in an entry that this peer has not applied yet. The reconciler then
// places the stream again, but a draining origin refuses that. Without a leader, the session starts anyway.
func (b *Balancer) needsHoldFirst(l *lb.Lease) bool {
	return len(l.Placement.Holders) == 0 && l.Origin.State == lb.Draining && b.Decisive() == nil
}

func (b *Balancer) acquireNew(ctx context.Context, w lb.Want, l *lb.Lease) error {
	b.reconciler.pin(w.Stream)
	defer b.reconciler.unpin(w.Stream)
	var result placeResult
	if b.standalone != nil {
		result = b.placeStandalone(ctx, w)
	} else {
		result = b.batcher.submit(ctx, w)
	}
	if result.err != nil {
		return result.err
	}
	err := b.acquirePlaced(w, l)
	l.Created = result.created && l.Placement.Generation == result.generation
	return err
}

// Release implements lb.Balancer.
func (b *Balancer) Release(l lb.Lease) { b.release(b.ctx, &l) }

// release returns the placement's current generation if l was its last local session.
func (b *Balancer) release(ctx context.Context, l *lb.Lease) (generation uint64, last bool) {
	remaining, counted := b.removeSession(l)
	switch {
	case counted && l.Publish && remaining.publishers == 0:
		b.reconciler.put(l.Placement.Stream, remaining.generation)
	case counted && remaining.count == 0:
		b.reconciler.mark(l.Placement.Stream)
	default:
		return 0, false
	}
	b.syncStandalone(ctx)
	return remaining.generation, remaining.count == 0
}

// Inherit implements lb.Balancer.
func (b *Balancer) Inherit(l lb.Lease) {
	b.inheritSession(&l)
	b.mover.mark(l.Placement.Stream)
	b.reconciler.mark(l.Placement.Stream)
	b.syncStandalone(b.ctx)
}

// Abandon implements lb.Balancer.
func (b *Balancer) Abandon(ctx context.Context, l lb.Lease) error {
	stream := l.Placement.Stream
	defer b.reconciler.mark(stream) // releases the hold if Undo fails
	// A Release that overtook Undo would leave the placement until it expires.
	b.reconciler.pin(stream)
	defer b.reconciler.unpin(stream)
	generation, last := b.release(ctx, &l)
	if !last {
		return nil
	}
	return b.propose(ctx, fsm.Undo{Stream: stream, Generation: generation, Holder: b.config.Holder})
}
