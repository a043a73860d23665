package cluster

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

// Barrier returns once this peer's state has all that any peer had proved to be
// agreed before the call: a [Node.View] after it is linearizable. ErrNoLeader:
// no leader could prove that it still leads.
func (n *Node) Barrier(ctx context.Context) error {
	if err := n.refused(); err != nil {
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

// readIndex asks whoever leads, until one answers.
func (n *Node) readIndex(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var index uint64
	err := n.tryLeaders(ctx, func(ctx context.Context, leader string) (err error) {
		if leader == n.config.ID {
			index, err = n.proveIndex(ctx)
		} else {
			index, err = n.askIndex(ctx, leader)
		}
		return err
	}, func(error) bool { return true })
	return index, err
}

func (n *Node) askIndex(ctx context.Context, leader string) (uint64, error) {
	reply, err := n.config.RPC.Call(ctx, leader, kindReadIndex, nil)
	m := &message{rest: reply}
	if err = cmp.Or(err, m.problem()); err != nil {
		return 0, err
	}
	return m.uvarint(), m.end()
}

func (n *Node) answerReadIndex(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	if !n.isLeader() {
		return appendError(nil, ErrNotLeader), nil
	}
	return indexReply(n.joinReadRound(ctx)), nil
}

// proveIndex returns the index that the state of a linearizable read has to
// have, which is that of the last entry committed before the call.
func (n *Node) proveIndex(ctx context.Context) (uint64, error) {
	if err := n.refused(); err != nil {
		return 0, err
	}
	// Before an entry of its own term is committed, a leader does not know
	// which entries of former terms are.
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

// lastApplicable returns the last entry up to index that reaches the state: raft
// keeps its no-ops and barriers to itself.
func (n *Node) lastApplicable(index uint64) uint64 {
	for ; index > 0; index-- {
		var entry raft.Log
		if err := n.journal.GetLog(index, &entry); err != nil {
			applied, _ := n.machine.position() // a snapshot has it, so it is applied
			return applied
		}
		if entry.Type == raft.LogCommand || entry.Type == raft.LogConfiguration {
			return index
		}
	}
	return 0
}

// confirmTerm returns nil once a majority of the voters, this peer included, has
// said after the call that it knows of no later term. Whoever was elected since
// has the vote of one of them, given after its answer.
//
// Raft's own VerifyLeader does not prove as much: it counts the answers of
// non-voters, and answers to messages sent before the call, such as a leader
// finds in its sockets after it was stopped for a while and succeeded.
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

func (n *Node) answerConfirm(_ context.Context, from string, request []byte) ([]byte, error) {
	m := &message{rest: request}
	term := m.uvarint()
	if m.end() != nil {
		return nil, malformed("confirmation", from)
	}
	return yesOrNo(n.raft.CurrentTerm() == term), nil
}
