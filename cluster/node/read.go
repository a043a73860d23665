package node

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"

	"github.com/hashicorp/raft"
)

// Await waits until this peer has applied the log up to index.
func (n *Node) Await(ctx context.Context, index uint64) error {
	for {
		changed := n.machine.nextChange()
		applied, halted := n.machine.position()
		if applied >= index {
			return nil
		}
		if halted != nil {
			return halted
		}
		select {
		case <-changed:
		case <-n.closing:
			return ErrClosed
		case <-ctx.Done():
			return fmt.Errorf("wait for entry %d: %w", index, context.Cause(ctx))
		}
	}
}

// Barrier waits until this peer has applied every entry committed before the call. A [Node.View]
// after it is linearizable. ErrNoLeader means that no leader could confirm its term.
func (n *Node) Barrier(ctx context.Context) error {
	if err := n.unavailable(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	index, err := n.joinReadRound(ctx)
	if err != nil {
		return err
	}
	return n.Await(ctx, index)
}

// maxReadRound bounds the readers that queue for one round. Others wait for a later one.
const maxReadRound = 4096

type readResult struct {
	index uint64
	err   error
}

// joinReadRound returns the read index of the next round. A round that has already started will
// not do, because its index may predate the read.
func (n *Node) joinReadRound(ctx context.Context) (uint64, error) {
	result := make(chan readResult, 1)
	for join := n.reads; ; join = nil {
		select {
		case join <- result:
		case r := <-result:
			return r.index, r.err
		case <-n.closing:
			return 0, ErrClosed
		case <-ctx.Done():
			return 0, fmt.Errorf("%w: %w", ErrNoLeader, context.Cause(ctx))
		}
	}
}

// runReadRounds gets one read index for all readers that are waiting, one round at a time.
func (n *Node) runReadRounds(ctx context.Context) {
	for {
		var readers []chan readResult
		select {
		case first := <-n.reads:
			readers = append(readers, first)
		case <-ctx.Done():
			return
		}
		for range len(n.reads) {
			readers = append(readers, <-n.reads)
		}
		index, err := n.readIndex(ctx)
		for _, reader := range readers {
			reader <- readResult{index, err}
		}
	}
}

// readIndex gets the read index from the leader and retries on any error.
func (n *Node) readIndex(ctx context.Context) (uint64, error) {
	if err := n.unavailable(); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var index uint64
	err := n.withLeader(ctx, func(ctx context.Context, leader string) (err error) {
		if leader == n.config.ID {
			index, err = n.leaderReadIndex(ctx)
		} else {
			index, err = n.askIndex(ctx, leader)
		}
		return err
	}, func(error) bool { return true })
	return index, err
}

func (n *Node) askIndex(ctx context.Context, leader string) (uint64, error) {
	reply, err := n.config.RPC.Call(ctx, leader, kindReadIndex, nil)
	d := &decoder{rest: reply}
	err = cmp.Or(err, d.remoteErr())
	if err != nil {
		return 0, err
	}
	return d.uvarint(), d.end()
}

func (n *Node) handleReadIndex(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	if !n.isLeader() {
		return appendError(nil, ErrNotLeader), nil
	}
	return indexReply(n.joinReadRound(ctx)), nil
}

// leaderReadIndex implements ReadIndex: it notes the commit index and then confirms the term.
func (n *Node) leaderReadIndex(ctx context.Context) (uint64, error) {
	if err := n.unavailable(); err != nil {
		return 0, err
	}
	// A new leader knows the commit index only after it has committed an entry of its own.
	term, err := n.awaitEstablished(ctx)
	if err != nil {
		return 0, err
	}
	committed := n.raft.CommitIndex()
	if err := n.confirmTerm(ctx, term); err != nil {
		return 0, err
	}
	return n.lastApplicable(committed), nil
}

// lastApplicable returns the last entry up to index that reaches the machine. Raft's no-ops and
// barriers do not.
func (n *Node) lastApplicable(index uint64) uint64 {
	for ; index > 0; index-- {
		var entry raft.Log
		if err := n.logs.GetLog(index, &entry); err != nil {
			applied, _ := n.machine.position() // compacted, and therefore applied
			return applied
		}
		if entry.Type == raft.LogCommand || entry.Type == raft.LogConfiguration {
			return index
		}
	}
	return 0
}

// confirmTerm returns nil once a majority of the voters, asked after the call began, is still in
// term. Any newer leader needs a vote from one of them.
//
// Raft's VerifyLeader is weaker. It counts non-voters, and replies to earlier messages, which a
// paused and deposed leader may still find in its sockets.
func (n *Node) confirmTerm(ctx context.Context, term uint64) error {
	request := binary.AppendUvarint(nil, term)
	err := n.majority(ctx, func(ctx context.Context, id string) bool {
		if id == n.config.ID {
			return n.raft.CurrentTerm() == term && n.raft.State() == raft.Leader
		}
		return n.askYes(ctx, id, kindConfirm, request)
	})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoLeader, err)
	}
	return nil
}

func (n *Node) handleConfirm(_ context.Context, from string, request []byte) ([]byte, error) {
	d := &decoder{rest: request}
	term := d.uvarint()
	if d.end() != nil {
		return nil, malformed("confirmation", from)
	}
	return yesOrNo(n.raft.CurrentTerm() == term), nil
}
