package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
)

var errNoAnswer = errors.New("no handler for questions")

// Ask sends a question to the leader, which may be this peer, and waits for one if necessary. The
// leader calls Config.Answer once it is established. An error of Answer comes back as text.
//
// ErrUnknownOutcome means that the leader was lost during the call. After ErrNoLeader, ErrFenced,
// ErrHalted or ErrClosed, the question was not answered.
func (n *Node) Ask(ctx context.Context, question []byte) ([]byte, error) {
	if err := n.unavailable(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var answer []byte
	err := n.withLeader(ctx, func(ctx context.Context, leader string) (err error) {
		if leader == n.config.ID {
			answer, err = n.answer(ctx, leader, question)
		} else {
			answer, err = n.ask(ctx, leader, question)
		}
		return err
	}, safeToRetry)
	return answer, err
}

func (n *Node) ask(ctx context.Context, leader string, question []byte) ([]byte, error) {
	d, err := n.call(ctx, leader, kindAsk, question)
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

func (n *Node) answer(ctx context.Context, from string, question []byte) ([]byte, error) {
	if err := n.unavailable(); err != nil {
		return nil, err
	}
	if n.config.Answer == nil {
		return nil, errNoAnswer
	}
	if _, err := n.awaitEstablished(ctx); err != nil {
		return nil, err
	}
	// A follower may apply a committed entry before the leader does. The answer must not be older
	// than the follower's state, or the follower would wait for a change that it has already seen.
	if err := n.Await(ctx, n.lastApplicable(n.raft.CommitIndex())); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoLeader, err)
	}
	return n.config.Answer(ctx, from, question)
}

func (n *Node) handleAsk(ctx context.Context, from string, question []byte) ([]byte, error) {
	answer, err := n.answer(ctx, from, question)
	if err != nil {
		return appendError(nil, err), nil
	}
	// Older followers expect an index and a term before the answer. Zero means unknown.
	return append([]byte{codeNone, 0, 0}, answer...), nil
}
