package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

var errNoAnswer = errors.New("no handler for questions")

// asker sends questions to the leader, and answers them while this peer leads.
type asker struct {
	self    string
	handler func(ctx context.Context, from string, question []byte) ([]byte, error) // may be nil

	raft      Consensus
	rpc       RPC
	logs      raft.LogStore
	machine   *machine
	leaders   *leaderTracker
	available *availability
}

// ask implements [Node.Ask].
func (a *asker) ask(ctx context.Context, question []byte) ([]byte, error) {
	if err := a.available.check(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var answer []byte
	err := a.leaders.withLeader(ctx, func(ctx context.Context, leader string) (err error) {
		if leader == a.self {
			answer, err = a.answer(ctx, leader, question)
		} else {
			answer, err = a.send(ctx, leader, question)
		}
		return err
	}, safeToRetry)
	return answer, err
}

func (a *asker) send(ctx context.Context, leader string, question []byte) ([]byte, error) {
	d, err := call(ctx, a.rpc, leader, kindAsk, question)
	err = cmp.Or(err, d.remoteErr())
	if err != nil {
		return nil, err
	}
	_ = d.uvarint() // unused index and term
	_ = d.uvarint()
	if d.failed {
		return nil, malformed("answer", leader)
	}
	return d.rest, nil
}

func (a *asker) answer(ctx context.Context, from string, question []byte) ([]byte, error) {
	if err := a.available.check(); err != nil {
		return nil, err
	}
	if a.handler == nil {
		return nil, errNoAnswer
	}
	if _, err := a.leaders.awaitEstablished(ctx); err != nil {
		return nil, err
	}
	// A follower may apply a committed entry before the leader does. The answer must not be older
	// than the follower's state, or the follower would wait for a change that it has already seen.
	if err := a.machine.await(ctx, lastApplicable(a.logs, a.machine, a.raft.CommitIndex())); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoLeader, err)
	}
	return a.handler(ctx, from, question)
}

func (a *asker) handleAsk(ctx context.Context, from string, question []byte) ([]byte, error) {
	answer, err := a.answer(ctx, from, question)
	if err != nil {
		return appendError(nil, err), nil
	}
	// Older followers expect an index and a term before the answer. Zero means unknown.
	return append([]byte{codeNone, 0, 0}, answer...), nil
}
