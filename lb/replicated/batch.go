package replicated

import (
	"context"
	"slices"
	"sync"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
)

const (
	maxBatch    = 2048 // wants per request
	maxInFlight = 2    // concurrent requests to the leader
)

// batcher collects the wants that arrive while earlier requests are in flight.
type batcher struct {
	self       fsm.Holder
	group      *group.Group
	leadership *leadership
	wake       chan struct{}
	placing    sync.Mutex // held by placeNow, so that each choice sees the previous placement

	mu    sync.Mutex
	queue []*batch // oldest first; new wants join the last
	err   error    // set when the batcher has stopped
}

type batch struct {
	wants   []lb.Want
	results []placeResult // one per want
	err     error         // of the whole request
	done    chan struct{}
}

// placeResult is the leader's reply to one want.
type placeResult struct {
	generation uint64
	created    bool
	err        error
}

func newBatcher(self fsm.Holder, g *group.Group, leadership *leadership) *batcher {
	return &batcher{self: self, group: g, leadership: leadership, wake: make(chan struct{}, 1)}
}

// submit returns the leader's reply once this peer has applied the placement.
func (q *batcher) submit(ctx context.Context, w lb.Want) placeResult {
	joined, position, err := q.enqueue(w)
	if err != nil {
		return placeResult{err: undecided(err)}
	}

	select {
	case <-joined.done:
	case <-ctx.Done():
		return placeResult{err: undecided(context.Cause(ctx))}
	}

	if joined.err != nil {
		return placeResult{err: undecided(joined.err)}
	}

	return joined.results[position]
}

func (q *batcher) enqueue(w lb.Want) (last *batch, position int, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.err != nil {
		return nil, 0, q.err
	}

	if len(q.queue) == 0 || len(q.queue[len(q.queue)-1].wants) == maxBatch {
		q.queue = append(q.queue, &batch{done: make(chan struct{})})
		jobs.Signal(q.wake)
	}

	last = q.queue[len(q.queue)-1]
	last.wants = append(last.wants, w)
	return last, len(last.wants) - 1, nil
}

// dequeue returns the oldest batch, or nil.
func (q *batcher) dequeue() *batch {
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.queue) == 0 {
		return nil
	}

	first := q.queue[0]
	q.queue = slices.Delete(q.queue, 0, 1)
	if len(q.queue) > 0 {
		jobs.Signal(q.wake)
	}

	return first
}

// stop fails all queued and future wants.
func (q *batcher) stop(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	for _, queued := range q.queue {
		queued.err = err
		close(queued.done)
	}

	q.queue = nil
	q.err = err
}

// run sends the batches until ctx ends, and then fails the rest.
func (q *batcher) run(ctx context.Context, node Node) {
	var requests sync.WaitGroup
	defer requests.Wait()

	inFlight := make(chan struct{}, maxInFlight)
	sendNext := func(ctx context.Context) {
		inFlight <- struct{}{} // before dequeue, so that the batch keeps growing
		next := q.dequeue()
		if next == nil {
			<-inFlight
			return
		}

		requests.Go(func() {
			next.results, next.err = q.sendBatch(ctx, node, next.wants, func() { <-inFlight })
			close(next.done)
		})
	}

	jobs.Run(ctx, jobs.Job{Name: "balancer.place", Wake: q.wake, Do: jobs.Func(sendNext)})
	q.stop(context.Cause(ctx))
}

// sendBatch returns the leader's results once this peer has applied them. It calls
// replied before it waits for that, so that the next request can start.
func (q *batcher) sendBatch(ctx context.Context, node Node, wants []lb.Want, replied func()) ([]placeResult, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	if l := q.leadership.term.Load(); l != nil {
		defer replied()

		return l.place(ctx, q.self, wants)
	}

	reply, err := callPlace.AskLeader(ctx, q.group, placeRequest{q.self, wants})
	replied()
	if err != nil {
		return nil, err
	}

	if len(reply.results) != len(wants) {
		return nil, group.ErrMalformed
	}

	return reply.results, node.Await(ctx, reply.index)
}

// placeNow replaces submit for a standalone peer.
func (q *batcher) placeNow(ctx context.Context, w lb.Want) placeResult {
	q.placing.Lock()
	defer q.placing.Unlock()

	l := q.leadership.term.Load()
	if l == nil {
		return placeResult{err: lb.ErrClosed}
	}

	results, err := l.place(ctx, q.self, []lb.Want{w})
	if err != nil {
		return placeResult{err: undecided(err)}
	}

	return results[0]
}
