package cluster

import (
	"cmp"
	"context"
	"errors"
)

// errNoAnswer means that the program set no Config.Answer.
var errNoAnswer = errors.New("no questions are answered here")

// Ask puts a question to the leader, which answers by its Config.Answer, with
// all applied that is agreed; here, when this peer leads. While nobody leads, it
// waits. An answer's error comes back as its text.
//
// ErrNoLeader, ErrFenced, ErrHalted, ErrClosed: the question was not put.
// ErrUnknownOutcome: the leader was lost meanwhile.
func (n *Node) Ask(ctx context.Context, question []byte) ([]byte, error) {
	if err := n.refused(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var answer []byte
	err := n.tryLeaders(ctx, func(ctx context.Context, leader string) (err error) {
		if leader == n.config.ID {
			answer, err = n.answer(ctx, leader, question)
		} else {
			answer, err = n.ask(ctx, leader, question)
		}
		return err
	}, refusedWhole)
	return answer, err
}

func (n *Node) ask(ctx context.Context, leader string, question []byte) ([]byte, error) {
	m, err := n.call(ctx, leader, kindAsk, question)
	if err = cmp.Or(err, m.problem()); err != nil {
		return nil, err
	}
	_, _ = m.uvarint(), m.uvarint() // unused index and term
	if m.failed {
		return nil, malformed("answer", leader)
	}
	return m.rest, nil
}

func (n *Node) answer(ctx context.Context, from string, question []byte) ([]byte, error) {
	if err := n.refused(); err != nil {
		return nil, err
	}
	if n.config.Answer == nil {
		return nil, errNoAnswer
	}
	if _, err := n.awaitEstablished(ctx); err != nil {
		return nil, err
	}
	return n.config.Answer(ctx, from, question)
}

func (n *Node) answerAsk(ctx context.Context, from string, question []byte) ([]byte, error) {
	answer, err := n.answer(ctx, from, question)
	if err != nil {
		return appendError(nil, err), nil
	}
	// Older followers expect an index and a term before the answer. Zero means unknown.
	return append([]byte{codeNone, 0, 0}, answer...), nil
}
