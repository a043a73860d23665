package group

import (
	"context"
	"fmt"
)

// handler is a typedHandler of any types.
type handler interface {
	serve(ctx context.Context, r request) (answer any, err error)
}

type typedHandler[Q, A any] func(context.Context, Q) (A, error)

func (handle typedHandler[Q, A]) serve(ctx context.Context, r request) (any, error) {
	var question Q
	if err := r.form.readQuestion(r.body, &question); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}

	return handle(ctx, question)
}

// Handle lets this peer answer a call, and replaces an earlier handler. Handlers run concurrently. A part that
// is switched off should still handle its calls, with [ErrNotMine]; otherwise the peer looks silent.
func (c Call[Q, A]) Handle(g *Group, handle func(context.Context, Q) (A, error)) {
	g.handlers.Store(Name(c), typedHandler[Q, A](handle))
}

// Serve is Handle for an answer that needs no waiting and cannot fail.
func (c Call[Q, A]) Serve(g *Group, answer func(Q) A) {
	c.Handle(g, func(_ context.Context, question Q) (A, error) { return answer(question), nil })
}

// Answer answers a message of [Backend.AskPeer]. The handler finishes even if the caller gives up.
func (g *Group) Answer(message []byte) ([]byte, error) {
	return g.answer(context.Background(), readRequest(message))
}

// AnswerWithin answers a message of [Call.AskVia], and gives ctx to the handler.
func (g *Group) AnswerWithin(ctx context.Context, message []byte) ([]byte, error) {
	return g.answer(ctx, readRequest(message))
}

// Offering returns a group that answers only some of the calls that g handles now, for a caller that is no peer.
func (g *Group) Offering(names ...Name) *Group {
	part := New(g.self.ID, g.self.Name)
	for _, name := range names {
		if h, found := g.handlers.Load(name); found {
			part.handlers.Store(name, h)
		}
	}

	return part
}

// AnswerAsLeader answers a message of [Backend.AskLeader].
func (g *Group) AnswerAsLeader(ctx context.Context, _ string, message []byte) ([]byte, error) {
	return g.answer(ctx, readRequest(message))
}

// AnswerAsVoter answers a message of [Backend.AskVoters]. A failure counts as no.
func (g *Group) AnswerAsVoter(ctx context.Context, _ string, message []byte) bool {
	answer, err := g.serve(ctx, readPoll(message))
	agrees, _ := answer.(bool)

	return err == nil && agrees
}

func (g *Group) answer(ctx context.Context, r request) ([]byte, error) {
	return r.form.writeAnswer(g.serve(ctx, r))
}

func (g *Group) serve(ctx context.Context, r request) (any, error) {
	stored, _ := g.handlers.Load(r.name)
	h, found := stored.(handler)
	if !found {
		return nil, errUnknownCall
	}

	return h.serve(ctx, r)
}
