package replicated

import (
	"context"
	"slices"
	"sync"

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
	*core

	leadership *leadership
	queue      chan *queuedWant
	wake       chan struct{}
	stopped    chan struct{} // closed when run has ended
	placing    sync.Mutex    // held by placeNow, so that each choice sees the previous placement
}

type queuedWant struct {
	lb.Want

	result chan placeResult // capacity 1
}

// placeResult is the leader's reply to one want.
type placeResult struct {
	generation uint64
	created    bool
	err        error
}

func newBatcher(c *core, leadership *leadership) *batcher {
	return &batcher{
		core: c, leadership: leadership,
		queue: make(chan *queuedWant, maxBatch), wake: make(chan struct{}, 1), stopped: make(chan struct{}),
	}
}

// submit returns the leader's reply once this peer has applied the placement.
func (q *batcher) submit(ctx context.Context, w lb.Want) placeResult {
	own := &queuedWant{w, make(chan placeResult, 1)}

	for queue := q.queue; ; queue = nil {
		select {
		case queue <- own:
			jobs.Signal(q.wake)
		case reply := <-own.result:
			return reply
		case <-q.stopped:
			return placeResult{err: undecided(context.Canceled)}
		case <-ctx.Done():
			return placeResult{err: undecided(context.Cause(ctx))}
		}
	}
}

// run sends the batches until ctx ends, and then fails the rest.
func (q *batcher) run(ctx context.Context, node Node) {
	var requests sync.WaitGroup
	defer requests.Wait()
	defer close(q.stopped)

	inFlight := make(chan struct{}, maxInFlight)
	sendNext := func(ctx context.Context) {
		if len(q.queue) == 0 {
			return
		}

		inFlight <- struct{}{} // first, so that the batch keeps growing
		batch := make([]*queuedWant, len(q.queue))
		wants := make([]lb.Want, len(batch))
		for i := range batch {
			batch[i] = <-q.queue
			wants[i] = batch[i].Want
		}

		requests.Go(func() {
			results, err := q.sendBatch(ctx, node, wants, func() { <-inFlight })
			if err != nil {
				results = slices.Repeat([]placeResult{{err: undecided(err)}}, len(batch))
			}

			for i, queued := range batch {
				queued.result <- results[i]
			}
		})
	}

	jobs.Run(ctx, jobs.Job{Name: "balancer.place", Wake: q.wake, Do: jobs.Func(sendNext)})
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

	reply, err := callPlace.AskLeader(ctx, q.log.group, placeRequest{q.self, wants})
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
