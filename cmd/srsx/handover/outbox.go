package handover

import (
	"context"
	"slices"
	"sync"

	"srsx/lb/jobs"
)

// maxQueued bounds an outbox while the other process hangs or is gone.
const maxQueued = 1 << 17

// outbox queues messages in order, for callers that must not block.
type outbox[T any] struct {
	wake chan struct{}

	mu     sync.Mutex
	queued []T // guarded by mu
}

func newOutbox[T any]() *outbox[T] { return &outbox[T]{wake: make(chan struct{}, 1)} }

func (o *outbox[T]) add(item T) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.queued) < maxQueued {
		o.queued = append(o.queued, item)
	}
	jobs.Signal(o.wake)
}

// run calls send with small batches until ctx ends, and then once more with what is left. A process
// that shuts down reports its lost publishers just before it exits.
func (o *outbox[T]) run(ctx context.Context, send func([]T)) {
	const batchSize = 256
	for last := false; !last; {
		select {
		case <-ctx.Done():
			last = true
		case <-o.wake:
		}
		o.mu.Lock()
		queued := o.queued
		o.queued = nil
		o.mu.Unlock()
		for batch := range slices.Chunk(queued, batchSize) {
			send(batch)
		}
	}
}
