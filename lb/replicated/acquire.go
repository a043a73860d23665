package replicated

import (
	"context"
	"errors"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/jobs"
)

// broker gives sessions their origins, and tells the other parts when sessions come and go.
type broker struct {
	*core

	reconciler *reconciler
	batcher    *batcher
	mover      *mover
	meter      *meter
	seating    *seating

	servesAlone bool
}

// Acquire implements lb.Balancer. A stream on a live origin is served immediately,
// even without a majority; needsHoldFirst has the exception.
func (b *broker) Acquire(ctx context.Context, w lb.Want) (lb.Lease, error) {
	backoff := jobs.Backoff{Min: minBackoff, Max: maxBackoff, Factor: 1.5}
	began := time.Now()
	var previous error

	for {
		changed := b.replica.changed() // before the attempt, so that no change is missed

		var l lb.Lease
		err := b.tryAcquire(ctx, w, &l)
		if err == nil {
			b.meter.noteSession(&l)
			b.reconciler.syncStandalone(ctx)

			return l, nil
		}

		var retry bool
		switch {
		case errors.Is(err, lb.ErrNoRoom) && time.Since(began) >= roomWait:
			return lb.Lease{}, err
		case errors.Is(err, lb.ErrNoOrigin):
			retry = b.awaitChange(ctx, changed)
		case !errors.Is(err, lb.ErrUndecided):
			return lb.Lease{}, err
		case errors.Is(previous, lb.ErrNoOrigin) && ctx.Err() != nil:
			return lb.Lease{}, previous // the deadline interrupted a retry
		default:
			retry = b.log.sleep(ctx, backoff.Next())
		}

		if b.log.isClosed() {
			return lb.Lease{}, lb.ErrClosed
		}

		if !retry {
			return lb.Lease{}, err
		}

		previous = err
	}
}

// awaitChange reports whether there is time for another attempt. Some changes are not in the log, such as a
// seat that becomes free, or the end of a suspect's pause.
func (b *broker) awaitChange(ctx context.Context, changed <-chan struct{}) bool {
	waiting, cancel := context.WithTimeout(ctx, roomWait)
	defer cancel()

	b.log.wait(waiting, changed)

	return ctx.Err() == nil
}

func (b *broker) tryAcquire(ctx context.Context, w lb.Want, l *lb.Lease) error {
	if b.log.isClosed() {
		return lb.ErrClosed
	}

	if err := b.acquirePlaced(w, l); !errors.Is(err, errNotPlaced) {
		return err
	}

	if _, err := b.log.running(); err != nil {
		return err
	}

	if own := b.replica.alone.Load(); own != nil {
		return b.acquireAlone(own, w, l)
	}

	if b.servesAlone { // that begins sooner than a request would fail
		if err := b.log.Decisive(); err != nil {
			return err
		}
	}

	err := b.acquireNew(ctx, w, l)
	if err != nil {
		b.reconciler.queue.mark(w.Stream) // the leader may have recorded a hold anyway
	}

	return err
}

func (b *broker) acquirePlaced(w lb.Want, l *lb.Lease) error {
	if err := b.replica.addSession(w, l, b.meter.roundTrip); err != nil {
		return err
	}

	if b.needsHoldFirst(l) {
		b.replica.removeSession(l)
		return errNotPlaced
	}

	p := &l.Placement
	heldByOthers := w.Indirect && len(p.Holders) > 0
	held := heldByOthers || slices.Contains(p.Holders, b.self)
	startsPublishing := w.Publish && !p.Publishing
	if !held || startsPublishing {
		b.reconciler.queue.mark(w.Stream)
	}

	b.mover.noteSession(l)
	return nil
}

// needsHoldFirst reports whether a session must wait until the leader has recorded its hold. A placement
// without holders may have expired in an entry that this peer has not applied yet. The reconciler then
// places the stream again, but a draining origin refuses that. Without a leader, the session starts anyway.
func (b *broker) needsHoldFirst(l *lb.Lease) bool {
	return len(l.Placement.Holders) == 0 && l.Origin.State == lb.Draining && b.log.Decisive() == nil
}

func (b *broker) acquireNew(ctx context.Context, w lb.Want, l *lb.Lease) error {
	b.reconciler.pin(w.Stream)
	defer b.reconciler.unpin(w.Stream)

	var result placeResult
	if b.log.standalone {
		result = b.batcher.placeNow(ctx, w)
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
func (b *broker) Release(l lb.Lease) { b.release(b.log.lifetime, &l) }

// release returns the placement's current generation if l was its last local session.
func (b *broker) release(ctx context.Context, l *lb.Lease) (generation uint64, last bool) {
	remaining, counted := b.replica.removeSession(l)
	switch {
	case counted && remaining.isOwn: // the log lacks that generation
		b.reconciler.queue.mark(l.Placement.Stream)
	case counted && l.Publish && remaining.publishers == 0:
		b.reconciler.queue.put(l.Placement.Stream, remaining.generation)
	case counted && remaining.count == 0:
		b.reconciler.queue.mark(l.Placement.Stream)
	default:
		return 0, false
	}

	b.reconciler.syncStandalone(ctx)
	return remaining.generation, remaining.count == 0
}

// Inherit implements lb.Balancer.
func (b *broker) Inherit(l lb.Lease) {
	b.replica.inheritSession(&l)
	b.mover.queue.mark(l.Placement.Stream)
	b.reconciler.queue.mark(l.Placement.Stream)
	b.reconciler.syncStandalone(b.log.lifetime)
}

// Abandon implements lb.Balancer.
func (b *broker) Abandon(ctx context.Context, l lb.Lease) error {
	stream := l.Placement.Stream
	defer b.reconciler.queue.mark(stream) // releases the hold if Undo fails

	// A Release that overtook Undo would leave the placement until it expires.
	b.reconciler.pin(stream)
	defer b.reconciler.unpin(stream)

	generation, last := b.release(ctx, &l)
	if !last || l.Placement.Alone {
		return nil
	}

	return b.log.propose(ctx, fsm.Undo{Stream: stream, Generation: generation, Holder: b.self})
}
