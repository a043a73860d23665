package node

import (
	"cmp"
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"srsx/fsm/wire"
)

// reader makes reads linearizable by Raft's ReadIndex. Concurrent reads share one round.
type reader struct {
	*core

	waiting chan chan readResult // the reads that wait for the next round
}

// Barrier waits until this peer has applied every entry committed before the call. A [Node.View]
// after it is linearizable. ErrNoLeader means that no leader could confirm its term.
func (r *reader) Barrier(ctx context.Context) error {
	if err := r.unavailable(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	index, err := r.joinReadRound(ctx)
	if err != nil {
		return err
	}
	err = r.machine.await(ctx, index)
	if err == nil {
		r.clock.noteCaughtUp()
	}
	return err
}

// maxReadRound bounds the readers that queue for one round. Others wait for a later one.
const maxReadRound = 4096

type readResult struct {
	index uint64
	err   error
}

// joinReadRound returns the read index of the next round. A round that has already started will
// not do, because its index may predate the read.
func (r *reader) joinReadRound(ctx context.Context) (uint64, error) {
	result := make(chan readResult, 1)
	for join := r.waiting; ; join = nil {
		select {
		case join <- result:
		case round := <-result:
			return round.index, round.err
		case <-r.closing:
			return 0, ErrClosed
		case <-ctx.Done():
			return 0, fmt.Errorf("%w: %w", ErrNoLeader, context.Cause(ctx))
		}
	}
}

// runReadRounds gets one read index for all readers that are waiting, one round at a time.
func (r *reader) runReadRounds(ctx context.Context) {
	for {
		var reads []chan readResult
		select {
		case first := <-r.waiting:
			reads = append(reads, first)
		case <-ctx.Done():
			return
		}
		for range len(r.waiting) {
			reads = append(reads, <-r.waiting)
		}
		index, err := r.readIndex(ctx)
		for _, read := range reads {
			read <- readResult{index, err}
		}
	}
}

// readIndex gets the read index from the leader and retries on any error.
func (r *reader) readIndex(ctx context.Context) (uint64, error) {
	if err := r.unavailable(); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var index uint64
	err := r.leaders.withLeader(ctx, func(ctx context.Context, leader string) (err error) {
		if leader == r.self {
			index, err = r.leaderReadIndex(ctx)
		} else {
			index, err = r.askIndex(ctx, leader)
		}
		return err
	}, func(error) bool { return true })
	return index, err
}

func (r *reader) askIndex(ctx context.Context, leader string) (uint64, error) {
	reply, err := r.rpc.Call(ctx, leader, kindReadIndex, nil)
	d := &wire.Reader{Rest: reply}
	err = cmp.Or(err, remoteErr(d))
	if err != nil {
		return 0, err
	}
	return d.Uint(), d.End()
}

func (r *reader) handleReadIndex(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	if !r.leaders.isLeader() {
		return appendError(nil, ErrNotLeader), nil
	}
	return indexReply(r.joinReadRound(ctx)), nil
}

// leaderReadIndex implements ReadIndex: it notes the commit index and then confirms the term.
func (r *reader) leaderReadIndex(ctx context.Context) (uint64, error) {
	if err := r.unavailable(); err != nil {
		return 0, err
	}
	// A new leader knows the commit index only after it has committed an entry of its own.
	term, err := r.leaders.awaitEstablished(ctx)
	if err != nil {
		return 0, err
	}
	committed := r.raft.CommitIndex()
	if err := r.confirmTerm(ctx, term); err != nil {
		return 0, err
	}
	return r.lastApplicable(committed), nil
}

// lastApplicable returns the last entry up to index that reaches the machine. Raft's no-ops and
// barriers do not.
func (c *core) lastApplicable(index uint64) uint64 {
	for ; index > 0; index-- {
		var entry raft.Log
		if err := c.logs.GetLog(index, &entry); err != nil {
			applied, _ := c.machine.position() // compacted, and therefore applied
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
func (r *reader) confirmTerm(ctx context.Context, term uint64) error {
	request := wire.AppendUints(nil, term)
	err := majority(ctx, r.raft, func(ctx context.Context, id string) bool {
		if id == r.self {
			return r.raft.CurrentTerm() == term && r.raft.State() == raft.Leader
		}
		return askYes(ctx, r.rpc, id, kindConfirm, request)
	})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoLeader, err)
	}
	return nil
}

func (r *reader) handleConfirm(_ context.Context, from string, request []byte) ([]byte, error) {
	d := &wire.Reader{Rest: request}
	term := d.Uint()
	if d.End() != nil {
		return nil, malformed("confirmation", from)
	}
	return yesOrNo(r.raft.CurrentTerm() == term), nil
}
