package handover

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"srsx/proxy/session/routing"
)

// call is a question of the successor, or the response to it. This package does not read the body.
type call struct {
	ID   uint64 `json:"id"`
	Body []byte `json:"body,omitempty"`
}

// calls matches responses to questions.
type calls struct {
	began, ended chan struct{} // closed after the handshake, and when the predecessor is gone
	lastID       atomic.Uint64
	pending      sync.Map // chan []byte by ID
}

func newCalls() *calls { return &calls{began: make(chan struct{}), ended: make(chan struct{})} }

func (c *calls) deliver(response *call) {
	if waiting, ok := c.pending.LoadAndDelete(response.ID); ok {
		waiting.(chan []byte) <- response.Body //nolint:errcheck // stored by Ask, with room
	}
}

// Ask sends a question to [Successor.Answer] of the old process. It fails if that has exited, or
// if ctx ends first. An older release never responds.
func (p *Predecessor) Ask(ctx context.Context, question []byte) ([]byte, error) {
	select {
	case <-p.calls.began:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	id := p.calls.lastID.Add(1)
	response := make(chan []byte, 1)
	p.calls.pending.Store(id, response)
	defer p.calls.pending.Delete(id)

	if err := p.send(message{Question: &call{id, question}}); err != nil {
		return nil, err
	}

	select {
	case body := <-response:
		return body, nil
	case <-p.calls.ended:
	case <-ctx.Done():
	}
	select {
	case body := <-response: // the old process exits right after its last response
		return body, nil
	default:
		return nil, errors.New("the old process does not answer")
	}
}

// respond first reports the sessions that the answer has ended. A channel's next publisher would otherwise
// wait for the mirror of the last one.
func (s *Successor) respond(router *routing.Router, question *call) {
	response := &call{ID: question.ID}
	if s.Answer != nil {
		response.Body, _ = s.Answer(question.Body) // a failure has no body
	}
	// If the successor is gone, receive fails too.
	_ = s.sendUpdate(router)
	_ = s.send(message{Response: response})
}
