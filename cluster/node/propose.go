package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"srsx/fsm"
)

// Propose replicates commands and returns their results once a majority has stored them and this
// peer has applied them. The commands stay together and in order unless they exceed one entry. A
// follower forwards them, and waits for a leader if necessary.
//
// After ErrUnknownOutcome, any of the commands may be applied, now or later. All commands are safe
// to retry. After any other error, none was applied.
func (n *Node) Propose(ctx context.Context, commands ...fsm.Command) ([]fsm.Result, error) {
	if len(commands) == 0 {
		return nil, nil
	}
	if err := n.mayPropose(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	proposals := encode(commands, n.version(), n.config.EntrySize)
	n.queue.put(proposals...)
	results := make([]fsm.Result, 0, len(commands))
	for i, p := range proposals {
		o := p.await(ctx)
		if o.err == nil {
			results = append(results, o.results...)
			continue
		}
		if all := withdraw(proposals[i+1:]); i > 0 || !all {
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

func (n *Node) mayPropose() error {
	if err := n.unavailable(); err != nil {
		return err
	}
	if n.version() < fsm.FirstVersion {
		return fmt.Errorf("%w: batches of any version", ErrMixedVersions)
	}
	return nil
}

// version returns the version of an entry whose commands need no newer one. It stays below
// fsm.CopiesVersion, so that a rollback is possible until such a command is used.
func (n *Node) version() uint8 { return min(n.CommonVersion(), fsm.RunsVersion) }

// CommonVersion returns the newest version of batches that every member reads. The caller of Propose
// must not exceed it.
func (n *Node) CommonVersion() uint8 {
	if n.config.CommonVersion == nil {
		return fsm.BatchVersion
	}
	return min(n.config.CommonVersion(), fsm.BatchVersion)
}

// batchEntries is the number of full entries in a batch. They share one disk write.
const batchEntries = 4

const maxBatchesInFlight = 2

// dispatch sends the queued proposals whenever a slot is free. A single caller never waits, and
// concurrent callers share entries, without a batching timer.
func (n *Node) dispatch(ctx context.Context) {
	slots := make(chan struct{}, maxBatchesInFlight)
	for {
		select {
		case <-n.queue.ready:
		case <-ctx.Done():
			return
		}
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		leader, changed, err := n.leaders.await(ctx, hasLeader)
		if err != nil {
			return
		}
		batch := n.queue.take(batchEntries * n.config.EntrySize)
		if len(batch) == 0 {
			<-slots
			continue
		}
		release := func() { <-slots }
		if leader.Leader == n.config.ID {
			n.append(batch, release)
			continue
		}
		n.running.Go(func() { n.forward(ctx, rejectForwarded(batch), leader.Leader, changed, release) })
	}
}

// append submits a batch to raft without waiting. It calls release when raft has answered.
func (n *Node) append(batch []*proposal, release func()) {
	type submitted struct {
		proposals []*proposal
		future    raft.ApplyFuture
	}
	at := n.Now()
	version := n.version()
	var entries []submitted
	for rest := batch; len(rest) > 0; {
		var entry []*proposal
		entry, rest = nextEntry(rest, n.config.EntrySize)
		entries = append(entries, submitted{entry, n.raft.Apply(encodeEntry(version, at, entry), requestTimeout)})
	}
	n.futures.start(func() {
		defer release()
		var refused []*proposal
		for _, f := range entries {
			if err := f.future.Error(); rejectedByRaft(err) {
				refused = append(refused, f.proposals...)
			} else {
				deliver(f.proposals, f.future, err)
			}
		}
		n.retry(refused)
	})
}

// nextEntry splits off the proposals that fit into one entry.
func nextEntry(proposals []*proposal, size int) (entry, rest []*proposal) {
	count := entryCommands
	for i, p := range proposals {
		size -= len(p.encoded)
		count -= p.count
		if (size < 0 || count < 0) && i > 0 {
			return proposals[:i], proposals[i:]
		}
	}
	return proposals, nil
}

func encodeEntry(version uint8, at time.Time, proposals []*proposal) []byte {
	commands := 0
	size := 0
	for _, p := range proposals {
		commands += p.count
		size += len(p.encoded)
		version = max(version, p.version)
	}
	const head = 16 // bytes, at most
	b := fsm.AppendBatchHead(make([]byte, 0, head+size), version, at, commands)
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
func (n *Node) retry(refused []*proposal) {
	if len(refused) == 0 {
		return
	}
	own := rejectForwarded(refused)
	// Raft may not have reported the loss of leadership yet.
	select {
	case <-time.After(retryPause):
	case <-n.closing:
	}
	n.queue.putBack(own)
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

// Now returns the timestamp that this peer would give to a new entry.
func (n *Node) Now() time.Time {
	var agreed time.Time
	n.View(func(s *fsm.State) { agreed = s.Now() })
	n.paceMu.Lock()
	defer n.paceMu.Unlock()
	return n.pace.Now(agreed, time.Now(), time.Since(n.started))
}
