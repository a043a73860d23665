package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"srsx/fsm"
)

// proposer batches commands. It appends them to the log while this peer leads, and otherwise forwards
// them to the leader.
type proposer struct {
	*core

	queue   queue
	wasSlow atomic.Bool // an entry has waited for slowCommit; see Node.watchFitness
}

// Propose replicates commands and returns their results once a majority has stored them and this
// peer has applied them. The commands stay together and in order unless they exceed one entry. A
// follower forwards them, and waits for a leader if necessary.
//
// After ErrUnknownOutcome, any of the commands may be applied, now or later. All commands are safe
// to retry. After any other error, none was applied.
func (pr *proposer) Propose(ctx context.Context, commands ...fsm.Command) ([]fsm.Result, error) {
	if len(commands) == 0 {
		return nil, nil
	}
	if err := pr.unavailable(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	proposals := encode(commands, pr.config.EntrySize)
	pr.queue.put(proposals...)
	results := make([]fsm.Result, 0, len(commands))
	for i, p := range proposals {
		o := p.await(ctx)
		if o.err == nil {
			results = append(results, o.results...)
			continue
		}
		allWithdrawn := withdraw(proposals[i+1:])
		if i > 0 || !allWithdrawn {
			return nil, fmt.Errorf("%w: after %d of %d commands: %w", ErrUnknownOutcome, len(results), len(commands), o.err)
		}
		return nil, o.err
	}
	return results, nil
}

// withdraw cancels proposals and reports whether all were still queued.
func withdraw(proposals []*proposal) bool {
	all := true
	for _, p := range proposals {
		all = p.stage.CompareAndSwap(stageQueued, stageWithdrawn) && all
	}
	return all
}

// batchEntries is the number of full entries in a batch. They share one disk write.
const batchEntries = 4

const maxBatchesInFlight = 2

// dispatch sends the queued proposals whenever a slot is free. A single caller never waits, and
// concurrent callers share entries, without a batching timer.
func (pr *proposer) dispatch(ctx context.Context) {
	var forwarding sync.WaitGroup
	defer forwarding.Wait()
	slots := make(chan struct{}, maxBatchesInFlight)
	for {
		select {
		case <-pr.queue.ready:
		case <-ctx.Done():
			return
		}
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		leader, changed, err := pr.leaders.await(ctx, hasLeader)
		if err != nil {
			return
		}
		batch := pr.queue.take(batchEntries * pr.config.EntrySize)
		if len(batch) == 0 {
			<-slots
			continue
		}
		release := func() { <-slots }
		if leader.Leader == pr.self {
			pr.append(batch, release)
			continue
		}
		forwarding.Go(func() { pr.forward(ctx, rejectForwarded(batch), leader.Leader, changed, release) })
	}
}

// append submits a batch to raft without waiting. It calls release when raft has answered.
func (pr *proposer) append(batch []*proposal, release func()) {
	type submitted struct {
		proposals []*proposal
		future    raft.ApplyFuture
	}
	at := pr.clock.now()
	slow := time.AfterFunc(slowCommit, func() { pr.wasSlow.Store(true) })
	var entries []submitted
	for rest := batch; len(rest) > 0; {
		var entry []*proposal
		entry, rest = nextEntry(rest, pr.config.EntrySize)
		entries = append(entries, submitted{entry, pr.raft.Apply(encodeEntry(at, entry), requestTimeout)})
	}
	pr.futures.Start(func() {
		defer release()
		defer slow.Stop()
		var refused []*proposal
		for _, f := range entries {
			err := f.future.Error()
			if rejectedByRaft(err) {
				refused = append(refused, f.proposals...)
			} else {
				deliver(f.proposals, f.future, err)
			}
		}
		pr.retry(refused)
	})
}

// nextEntry splits off the proposals that fit into one entry.
func nextEntry(proposals []*proposal, size int) (entry, rest []*proposal) {
	count := entryCommands
	for i, p := range proposals {
		size -= len(p.encoded)
		count -= p.count
		full := size < 0 || count < 0
		if full && i > 0 {
			return proposals[:i], proposals[i:]
		}
	}
	return proposals, nil
}

func encodeEntry(at time.Time, proposals []*proposal) []byte {
	commands := 0
	size := 0
	for _, p := range proposals {
		commands += p.count
		size += len(p.encoded)
	}
	const head = 16 // bytes, at most
	b := fsm.AppendBatchHead(make([]byte, 0, head+size), at, commands)
	for _, p := range proposals {
		b = append(b, p.encoded...)
	}
	return b
}

// rejectedByRaft reports whether err means that the entry will never be in the log.
func rejectedByRaft(err error) bool {
	return errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) ||
		errors.Is(err, raft.ErrEnqueueTimeout)
}

// deliver gives each proposal of an entry its results.
func deliver(proposals []*proposal, future raft.ApplyFuture, err error) {
	var out applyResponse
	if err == nil {
		out, _ = future.Response().(applyResponse)
		err = out.err
	}
	if err != nil {
		failAll(proposals, fmt.Errorf("%w: %w", ErrUnknownOutcome, err))
		return
	}
	at := location{index: future.Index(), term: out.term}
	for _, p := range proposals {
		p.done <- outcome{results: out.results[at.offset : at.offset+p.count : at.offset+p.count], at: at}
		at.offset += p.count
	}
}

// retry queues refused proposals again. Forwarded ones return to their senders.
func (pr *proposer) retry(refused []*proposal) {
	if len(refused) == 0 {
		return
	}
	own := rejectForwarded(refused)
	// Raft may not have reported the loss of leadership yet.
	select {
	case <-time.After(retryPause):
	case <-pr.closing:
	}
	pr.queue.putBack(own)
}

// rejectForwarded fails the proposals of other peers and returns the rest.
func rejectForwarded(proposals []*proposal) []*proposal {
	return slices.DeleteFunc(proposals, func(p *proposal) bool {
		if p.forwarded {
			p.done <- outcome{err: ErrNotLeader}
		}
		return p.forwarded
	})
}
