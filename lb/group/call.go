package group

import (
	"context"
	"errors"
	"fmt"
)

// A failed call matches one of these errors.
var (
	// ErrNoAnswer means a timeout, a lost connection, a handler that has failed, or a peer that is starting or
	// does not know the call. The call may have had its effect. The error also matches its cause.
	ErrNoAnswer = errors.New("no answer")
	// ErrNotMine means that the peer does not have the subject of the question, or does not lead. A handler
	// returns it to say so.
	ErrNotMine = errors.New("another peer must answer this")
)

var errUnknownCall = fmt.Errorf("%w: the peer does not know this call", ErrNoAnswer)

// failure gives one of the two errors to a cause. It keeps the text, which operators see.
type failure struct{ kind, cause error }

func (f failure) Error() string   { return f.cause.Error() }
func (f failure) Unwrap() []error { return []error{f.kind, f.cause} }

// Call gives a [Name] the types of its question and its answer, which travel as JSON:
//
//	const callKick = group.Call[kickQuestion, kickAnswer](group.Kick)
//
// The caller's context sets the timeout; through Redis it is 5 s at most. Within one peer, question and
// answer may be passed without a copy.
type Call[Question, Answer any] Name

// Nothing is an empty question or answer.
type Nothing = struct{}

// Sender delivers a message to [Group.Answer] of some process.
type Sender func(ctx context.Context, message []byte) ([]byte, error)

// Ask asks the peer with a node ID, which may be this one.
func (c Call[Q, A]) Ask(ctx context.Context, g *Group, id string, question Q) (A, error) {
	if id == g.self.ID {
		return c.askSelf(ctx, g, question)
	}

	return c.AskVia(ctx, g.senderTo(id), question)
}

// AskLeader asks the leader, which may be this peer.
func (c Call[Q, A]) AskLeader(ctx context.Context, g *Group, question Q) (A, error) {
	return c.AskVia(ctx, g.backend.Load().AskLeader, question)
}

// AskVoters returns nil once a majority of the voters has answered true. A single peer has no voters, and
// gets [errors.ErrUnsupported].
func (c Call[Q, A]) AskVoters(ctx context.Context, g *Group, question Q) error {
	message, err := c.encode(question)
	if err != nil {
		return err
	}

	return g.backend.Load().AskVoters(ctx, message)
}

// AskVia asks a process that is not a member, such as the predecessor in a hot restart.
func (c Call[Q, A]) AskVia(ctx context.Context, send Sender, question Q) (answer A, err error) {
	message, err := c.encode(question)
	if err != nil {
		return answer, err
	}

	return c.exchange(ctx, send, message)
}

func (g *Group) senderTo(id string) Sender {
	return func(ctx context.Context, message []byte) ([]byte, error) {
		return g.backend.Load().AskPeer(ctx, id, message)
	}
}

func (c Call[Q, A]) askSelf(ctx context.Context, g *Group, question Q) (answer A, err error) {
	stored, _ := g.handlers.Load(Name(c))
	handle, found := stored.(typedHandler[Q, A])
	if !found {
		return answer, ErrNotMine
	}

	answer, err = handle(ctx, question)

	return answer, classify(err)
}

func (c Call[Q, A]) encode(question Q) ([]byte, error) {
	message, err := formOf(Name(c)).writeQuestion(question)
	if err != nil {
		return nil, classify(fmt.Errorf("encode question %s: %w", string(c), err))
	}

	return message, nil
}

func (c Call[Q, A]) exchange(ctx context.Context, send Sender, message []byte) (A, error) {
	var answer, none A

	reply, err := send(ctx, message)
	if err != nil {
		return none, classify(err)
	}

	err = formOf(Name(c)).readAnswer(reply, &answer)
	if err != nil {
		return none, classify(err)
	}

	return answer, nil
}

// classify makes an error match one of the two errors of a call.
func classify(err error) error {
	if err == nil || errors.Is(err, ErrNoAnswer) || errors.Is(err, ErrNotMine) {
		return err
	}

	return failure{kindOfText(err.Error()), err}
}
