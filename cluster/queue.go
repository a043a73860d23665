package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"srsx/fsm"
)

// proposal is a run of commands of one caller that goes into one entry.
type proposal struct {
	encoded []byte // count commands by fsm.AppendCommands
	count   int
	// relayed means that another peer sent it, and wants to know the place of
	// its commands rather than what they did.
	relayed bool
	stage   atomic.Int32
	done    chan verdict // of size 1
}

// The stages of a proposal. Until it has left, its caller may withdraw it.
const (
	waiting int32 = iota
	left
	withdrawn
)

// verdict ends a proposal.
type verdict struct {
	results []fsm.Result
	place   place
	err     error
}

// place is where in the log the commands of a proposal are.
type place struct {
	index, term uint64
	offset      int // of the first command in the entry
}

func newProposal(encoded []byte, count int) *proposal {
	return &proposal{encoded: encoded, count: count, done: make(chan verdict, 1)}
}

// entryCommands bounds the commands of an entry: nobody reads the state while one is
// applied.
const entryCommands = 256

// encode cuts the commands of one call into proposals that fit into an entry.
func encode(commands []fsm.Command, version uint8, entrySize int) []*proposal {
	if len(commands) <= entryCommands {
		encoded := fsm.AppendCommands(nil, version, commands)
		if len(encoded) <= entrySize || len(commands) == 1 {
			return []*proposal{newProposal(encoded, len(commands))}
		}
	}
	half := len(commands) / 2
	return append(encode(commands[:half], version, entrySize), encode(commands[half:], version, entrySize)...)
}

// await waits for the verdict. A proposal that is still waiting when ctx is done
// is withdrawn; one that has left has an unknown outcome.
func (p *proposal) await(ctx context.Context) verdict {
	select {
	case v := <-p.done:
		return v
	case <-ctx.Done():
	}
	if p.stage.CompareAndSwap(waiting, withdrawn) {
		return verdict{err: fmt.Errorf("%w: %w", ErrNoLeader, context.Cause(ctx))}
	}
	select {
	case v := <-p.done:
		return v
	default:
		return verdict{err: fmt.Errorf("%w: %w", ErrUnknownOutcome, context.Cause(ctx))}
	}
}

// queue holds the proposals that wait for the next batch.
type queue struct {
	ready chan struct{} // capacity 1; signals a non-empty queue

	mu      sync.Mutex // guards all below
	waiting []*proposal
	closed  bool
}

func (q *queue) put(proposals ...*proposal) { q.insert(math.MaxInt, proposals) }

// putBack returns refused proposals to the head of the queue.
func (q *queue) putBack(proposals []*proposal) {
	for _, p := range proposals {
		p.stage.Store(waiting)
	}
	q.insert(0, proposals)
}

func (q *queue) insert(at int, proposals []*proposal) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		failAll(proposals, ErrClosed)
		return
	}
	q.waiting = slices.Insert(q.waiting, min(at, len(q.waiting)), proposals...)
	replaceIn(q.ready, struct{}{})
}

// refuse fails the waiting proposals. After ErrClosed, it also fails all later ones.
func (q *queue) refuse(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	failAll(q.waiting, err)
	q.waiting = nil
	q.closed = q.closed || errors.Is(err, ErrClosed)
}

// take removes proposals of at most size bytes together, at least one if there
// is one, and marks them as left.
func (q *queue) take(size int) []*proposal {
	q.mu.Lock()
	defer q.mu.Unlock()
	var taken []*proposal
	for i, p := range q.waiting {
		if len(taken) > 0 && size < len(p.encoded) {
			q.waiting = q.waiting[i:]
			replaceIn(q.ready, struct{}{})
			return taken
		}
		if p.stage.CompareAndSwap(waiting, left) {
			taken = append(taken, p)
			size -= len(p.encoded)
		}
	}
	q.waiting = nil
	return taken
}

func failAll(proposals []*proposal, err error) {
	for _, p := range proposals {
		p.done <- verdict{err: err}
	}
}
