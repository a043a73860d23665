package replicated

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// The pause between attempts while the cluster has no leader begins short, since
// the next one is often elected within 20 ms, and grows by half: it may take long.
const (
	minRetryPause = 4 * time.Millisecond
	maxRetryPause = 64 * time.Millisecond
)

// Acquire implements lb.Balancer. A stream whose origin is known to be alive is
// held at once, majority or not; the cluster learns of it later.
func (b *Balancer) Acquire(ctx context.Context, w lb.Want) (lb.Lease, error) {
	pause := time.Duration(0)
	var before error // why the last attempt failed
	for {
		changed := b.replica.Changed() // before the attempt: what it missed wakes it
		node, err := b.peer()
		if err != nil && !errors.Is(err, lb.ErrUndecided) {
			return lb.Lease{}, err
		}
		l := lb.Lease{Publish: w.Publish}
		known, err := b.acquireKnown(w, err, &l)
		if !known && node != nil {
			err = b.acquireNew(ctx, w, &l)
		}
		switch {
		case err == nil:
			return l, nil
		case errors.Is(err, lb.ErrUndecided) && errors.Is(before, lb.ErrNoOrigin) && ctx.Err() != nil:
			return lb.Lease{}, before // no time for the answer to the same question again
		case errors.Is(err, lb.ErrUndecided):
			changed = nil // another reason: time alone helps
			pause = min(max(pause*3/2, minRetryPause), maxRetryPause)
		case !errors.Is(err, lb.ErrNoOrigin):
			return lb.Lease{}, err
		}
		if !b.pause(ctx, changed, pause) {
			if b.closed.Err() != nil {
				err = lb.ErrClosed
			}
			return lb.Lease{}, err
		}
		before = err
	}
}

// pause waits for changed, or so long if that is nil, and reports whether there is
// time for another attempt.
func (b *Balancer) pause(ctx context.Context, changed <-chan struct{}, length time.Duration) bool {
	var moment <-chan time.Time
	if changed == nil {
		moment = time.After(length)
	}
	select {
	case <-ctx.Done():
		return false
	case <-b.closed.Done():
		return false
	case <-moment:
	case <-changed:
	}
	return true
}

// acquireKnown holds a stream that is placed on a living origin, as far as this
// peer knows. Missing is the error for when it is not.
func (b *Balancer) acquireKnown(w lb.Want, missing error, l *lb.Lease) (known bool, err error) {
	if !b.replica.FindAlive(w.Stream, l) {
		return false, missing
	}
	if len(l.Origin.Endpoints.Of(w.Protocol)) == 0 {
		return true, fmt.Errorf("%w: the stream is on %s, which does not serve %s", lb.ErrNoOrigin, l.Origin.ID, w.Protocol)
	}
	b.hold(l)
	return true, nil
}

// hold counts a session, and has the cluster told unless it knows already.
func (b *Balancer) hold(l *lb.Lease) {
	b.replica.Hold(&l.Placement, l.Publish)
	if !slices.Contains(l.Placement.Holders, b.config.Holder) || l.Publish && !l.Placement.Publishing {
		b.upkeep.check(l.Placement.Stream)
	}
}

// acquireNew has the leader place a stream, and holds it.
func (b *Balancer) acquireNew(ctx context.Context, w lb.Want, l *lb.Lease) error {
	b.upkeep.begin(w.Stream)
	answer := b.placer.ask(ctx, w)
	if answer.err != nil {
		b.upkeep.end(w.Stream, true)
		return answer.err
	}
	if !b.replica.FindAlive(w.Stream, l) {
		b.upkeep.end(w.Stream, true)
		return fmt.Errorf("%w: the placement is gone again", lb.ErrUndecided)
	}
	l.Created = answer.created && l.Placement.Generation == answer.generation
	b.hold(l)
	b.upkeep.end(w.Stream, false)
	return nil
}

// Release implements lb.Balancer.
func (b *Balancer) Release(l lb.Lease) {
	generation, last, lastPublisher := b.replica.LetGo(l)
	if lastPublisher {
		b.upkeep.unpublish(l.Placement.Stream, generation)
	}
	if last || lastPublisher {
		b.upkeep.check(l.Placement.Stream)
	}
}

// Inherit implements lb.Balancer.
func (b *Balancer) Inherit(l lb.Lease) {
	b.replica.Hold(&l.Placement, l.Publish)
	b.upkeep.check(l.Placement.Stream)
}

// Abandon implements lb.Balancer.
func (b *Balancer) Abandon(ctx context.Context, l lb.Lease) error {
	node, err := b.peer()
	if err != nil {
		return err
	}
	// Until it is undone it must not be released, or it would stay for a while.
	b.upkeep.begin(l.Placement.Stream)
	defer b.upkeep.end(l.Placement.Stream, true)
	generation, last, lastPublisher := b.replica.LetGo(l)
	if lastPublisher {
		b.upkeep.unpublish(l.Placement.Stream, generation)
	}
	if !last {
		return nil
	}
	undo := fsm.Undo{Stream: l.Placement.Stream, Generation: generation, Holder: b.config.Holder}
	if _, err := node.Propose(ctx, undo); err != nil {
		return undecided(err) // the upkeep sees to it that nobody thinks we hold it
	}
	return nil
}
