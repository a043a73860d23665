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

// calls matches responses to requests. The zero value is ready for use.
type calls[T any] struct {
	lastID  atomic.Uint64
	pending sync.Map // chan T by ID
}

// begin returns the ID for a request, and the channel of its response. The caller must forget the ID.
func (c *calls[T]) begin() (uint64, <-chan T) {
	id := c.lastID.Add(1)
	response := make(chan T, 1)
	c.pending.Store(id, response)

	return id, response
}

func (c *calls[T]) forget(id uint64) { c.pending.Delete(id) }

func (c *calls[T]) deliver(id uint64, response T) {
	if waiting, ok := c.pending.LoadAndDelete(id); ok {
		waiting.(chan T) <- response //nolint:errcheck // stored by begin, with room
	}
}

// Ask sends a question to [Successor.Answer] of the old process. It fails if that has exited, or
// if ctx ends first.
func (p *Predecessor) Ask(ctx context.Context, question []byte) ([]byte, error) {
	select {
	case <-p.began:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	id, response := p.calls.begin()
	defer p.calls.forget(id)

	if err := p.send(message{Question: &call{id, question}}); err != nil {
		return nil, err
	}

	select {
	case body := <-response:
		return body, nil
	case <-p.ended:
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
