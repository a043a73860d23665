package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"srsx/cluster/internal/async"
	"srsx/fsm"
)

// proposal is a sequence of one caller's commands that goes into one entry.
type proposal struct {
	encoded []byte // by fsm.AppendCommands
	count   int
	// forwarded means that the proposal came from another peer.
	forwarded bool
	stage     atomic.Int32
	done      chan outcome // capacity 1
}

// The stages of a proposal. Its caller can withdraw it only while it is queued.
const (
	stageQueued int32 = iota
	stageSent
	stageWithdrawn
)

type outcome struct {
	results []fsm.Result
	at      location
	err     error
}

// location is the position of a proposal in the log.
type location struct {
	index, term uint64
	offset      int // of the first command in the entry
}

func newProposal(encoded []byte, count int) *proposal {
	return &proposal{encoded: encoded, count: count, done: make(chan outcome, 1)}
}

// entryCommands bounds the commands in an entry, because applying it blocks readers.
const entryCommands = 256

// encode splits commands into proposals that each fit into an entry.
func encode(commands []fsm.Command, entrySize int) []*proposal {
	if len(commands) <= entryCommands {
		encoded := fsm.AppendCommands(nil, commands)
		if len(encoded) <= entrySize || len(commands) == 1 {
			return []*proposal{newProposal(encoded, len(commands))}
		}
	}
	half := len(commands) / 2
	return append(encode(commands[:half], entrySize), encode(commands[half:], entrySize)...)
}

// await returns the outcome. When ctx ends, a queued proposal is withdrawn, and a sent one has an
// unknown outcome.
func (p *proposal) await(ctx context.Context) outcome {
	select {
	case o := <-p.done:
		return o
	case <-ctx.Done():
	}
	if p.stage.CompareAndSwap(stageQueued, stageWithdrawn) {
		return outcome{err: fmt.Errorf("%w: %w", ErrNoLeader, context.Cause(ctx))}
	}
	select {
	case o := <-p.done:
		return o
	default:
		return outcome{err: fmt.Errorf("%w: %w", ErrUnknownOutcome, context.Cause(ctx))}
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
		p.stage.Store(stageQueued)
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
	async.SendLatest(q.ready, struct{}{})
}

// refuse fails the waiting proposals. After ErrClosed, it also fails all later ones.
func (q *queue) refuse(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	failAll(q.waiting, err)
	q.waiting = nil
	q.closed = q.closed || errors.Is(err, ErrClosed)
}

// take removes up to size bytes of proposals, but at least one, and marks them as sent.
func (q *queue) take(size int) []*proposal {
	q.mu.Lock()
	defer q.mu.Unlock()
	var taken []*proposal
	for i, p := range q.waiting {
		if len(taken) > 0 && size < len(p.encoded) {
			q.waiting = q.waiting[i:]
			async.SendLatest(q.ready, struct{}{})
			return taken
		}
		if p.stage.CompareAndSwap(stageQueued, stageSent) {
			taken = append(taken, p)
			size -= len(p.encoded)
		}
	}
	q.waiting = nil
	return taken
}

func failAll(proposals []*proposal, err error) {
	for _, p := range proposals {
		p.done <- outcome{err: err}
	}
}
