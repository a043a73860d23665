package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
)

var errNoAnswer = errors.New("no handler for questions")

// asker sends questions to the leader, and answers them while this peer leads.
type asker struct{ *core }

// Ask sends a question to the leader, which may be this peer, and waits for one if necessary. The
// leader calls Config.Answer once it is established. An error of Answer comes back as text.
//
// ErrUnknownOutcome means that the leader was lost during the call. After ErrNoLeader, ErrFenced,
// ErrHalted or ErrClosed, the question was not answered.
func (a *asker) Ask(ctx context.Context, question []byte) ([]byte, error) {
	if err := a.unavailable(); err != nil {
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
	err = cmp.Or(err, remoteErr(d))
	if err != nil {
		return nil, err
	}
	_ = d.Uint() // unused index and term
	_ = d.Uint()
	if d.Failed {
		return nil, malformed("answer", leader)
	}
	return d.Rest, nil
}

func (a *asker) answer(ctx context.Context, from string, question []byte) ([]byte, error) {
	if err := a.unavailable(); err != nil {
		return nil, err
	}
	if a.config.Answer == nil {
		return nil, errNoAnswer
	}
	if _, err := a.leaders.awaitEstablished(ctx); err != nil {
		return nil, err
	}
	// A follower may apply a committed entry before the leader does. The answer must not be older
	// than the follower's state, or the follower would wait for a change that it has already seen.
	if err := a.machine.await(ctx, a.lastApplicable(a.raft.CommitIndex())); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoLeader, err)
	}
	return a.config.Answer(ctx, from, question)
}

func (a *asker) handleAsk(ctx context.Context, from string, question []byte) ([]byte, error) {
	answer, err := a.answer(ctx, from, question)
	if err != nil {
		return appendError(nil, err), nil
	}
	// The format has two unused numbers before the answer.
	return append([]byte{codeNone, 0, 0}, answer...), nil
}
