package replicated

import (
	"cmp"
	"sync"

	"srsx/lb/jobs"
)

// workQueue collects the keys that a job must look at in its next pass, each with a value. A key is
// queued once. A newer value replaces an older one, unless it is zero.
type workQueue[K, V comparable] struct {
	wake chan struct{} // capacity 1; signals new work

	mu      sync.Mutex // guards all below
	pending map[K]V
	all     bool
}

func newWorkQueue[K, V comparable]() *workQueue[K, V] {
	return &workQueue[K, V]{wake: make(chan struct{}, 1), pending: make(map[K]V)}
}

func (q *workQueue[K, V]) put(key K, value V) {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.pending[key] = cmp.Or(value, q.pending[key])
	jobs.Signal(q.wake)
}

// mark queues a key without a value.
func (q *workQueue[K, V]) mark(key K) {
	var none V
	q.put(key, none)
}

// markAll asks the job to look at every key that it knows.
func (q *workQueue[K, V]) markAll() {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.all = true
	jobs.Signal(q.wake)
}

// take empties the queue. The map is nil if there is nothing to do. Otherwise the caller owns it.
func (q *workQueue[K, V]) take() (pending map[K]V, all bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.pending) == 0 && !q.all {
		return nil, false
	}

	pending = q.pending
	all = q.all
	q.pending = make(map[K]V)
	q.all = false
	return pending, all
}

// putBack queues the work of a failed pass again. Values that were queued since then are newer.
func (q *workQueue[K, V]) putBack(taken map[K]V) {
	q.keep(taken)
	jobs.Signal(q.wake)
}

// keep is putBack without a wake-up.
func (q *workQueue[K, V]) keep(taken map[K]V) {
	q.mu.Lock()
	defer q.mu.Unlock()

	for key, value := range taken {
		q.pending[key] = cmp.Or(q.pending[key], value)
	}
}
