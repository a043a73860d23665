package rpc

import (
	"context"
	"fmt"
	"sync/atomic"
)

// load is one link's share of a peer's requests in flight.
type load struct {
	ofLink atomic.Int64
	ofPeer *atomic.Int64
}

// take reserves cost if the peer is below its limit.
func (l *load) take(cost int64) bool {
	if l.ofPeer.Add(cost) > maxOpen {
		l.ofPeer.Add(-cost)
		return false
	}
	l.ofLink.Add(cost)
	return true
}

func (l *load) drop(cost int64) {
	l.ofLink.Add(-cost)
	l.ofPeer.Add(-cost)
}

// clear releases the share of a link that has ended.
func (l *load) clear() { l.drop(l.ofLink.Load()) }

// serve starts a handler. The request counts until its reply is written, which bounds the memory
// for a peer that does not read.
func (l *link) serve(ctx context.Context, id uint32, r request, handle Handler) error {
	if handle == nil {
		l.refuse(id, CodeUnknownKind)
		return nil
	}
	weight := cost(r.payload)
	if !l.load.take(weight) {
		l.refuse(id, CodeBusy)
		return nil
	}
	ctx, cancel := r.withTimeout(ctx)
	if !l.trackHandler(id, cancel) {
		cancel()
		return fmt.Errorf("%w: id %d is in use", errProtocol, id)
	}
	l.work.Go(func() {
		defer cancel()
		reply, err := handle(ctx, l.peer, r.payload)
		l.reply(id, reply, err, weight)
	})
	return nil
}

func (r request) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if r.timeout > 0 {
		return context.WithTimeout(ctx, r.timeout)
	}
	return context.WithCancel(ctx)
}

func (l *link) trackHandler(id uint32, cancel context.CancelFunc) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.serving[id] != nil {
		return false
	}
	l.serving[id] = cancel
	return true
}

func (l *link) cancelHandler(id uint32) {
	l.mu.Lock()
	cancel := l.serving[id]
	l.mu.Unlock()
	if cancel != nil {
		cancel()
	}
}

func (l *link) reply(id uint32, reply []byte, err error, weight int64) {
	if err == nil && len(reply) > MaxPayload {
		err = fmt.Errorf("reply has %d bytes; at most %d can be sent", len(reply), MaxPayload)
	}
	o := outgoing{id: id, typ: typeReply, payload: reply, weight: weight}
	if err != nil {
		o.typ = typeFailure
		o.payload = asCallError(err).body()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.serving, id)
	l.push(o)
}

func (l *link) refuse(id uint32, code Code) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.push(outgoing{id: id, typ: typeFailure, payload: (&CallError{Code: code}).body()})
}
