package rpc

import (
	"context"
	"fmt"
	"sync/atomic"
)

// load is one connection's share of a peer's requests in flight.
type load struct {
	ofConn atomic.Int64
	ofPeer *atomic.Int64
}

// take reserves cost if the peer is below its limit.
func (l *load) take(cost int64) bool {
	if l.ofPeer.Add(cost) > maxOpen {
		l.ofPeer.Add(-cost)
		return false
	}
	l.ofConn.Add(cost)
	return true
}

func (l *load) drop(cost int64) {
	l.ofConn.Add(-cost)
	l.ofPeer.Add(-cost)
}

// clear releases the share of a connection that has ended.
func (l *load) clear() { l.drop(l.ofConn.Load()) }

// serve starts a handler. The request counts until its reply is written, which bounds the memory
// for a peer that does not read.
func (m *muxConn) serve(ctx context.Context, id uint32, r request, handle Handler) error {
	if handle == nil {
		m.refuse(id, CodeUnknownKind)
		return nil
	}
	weight := cost(r.payload)
	if !m.load.take(weight) {
		m.refuse(id, CodeBusy)
		return nil
	}
	ctx, cancel := r.withTimeout(ctx)
	if !m.trackHandler(id, cancel) {
		cancel()
		return fmt.Errorf("%w: id %d is in use", errProtocol, id)
	}
	m.work.Go(func() {
		defer cancel()
		reply, err := handle(ctx, m.peer, r.payload)
		m.reply(id, reply, err, weight)
	})
	return nil
}

func (r request) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if r.timeout > 0 {
		return context.WithTimeout(ctx, r.timeout)
	}
	return context.WithCancel(ctx)
}

func (m *muxConn) trackHandler(id uint32, cancel context.CancelFunc) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.serving[id] != nil {
		return false
	}
	m.serving[id] = cancel
	return true
}

func (m *muxConn) cancelHandler(id uint32) {
	m.mu.Lock()
	cancel := m.serving[id]
	m.mu.Unlock()
	if cancel != nil {
		cancel()
	}
}

func (m *muxConn) reply(id uint32, reply []byte, err error, weight int64) {
	if err == nil && len(reply) > MaxPayload {
		err = fmt.Errorf("reply has %d bytes; at most %d can be sent", len(reply), MaxPayload)
	}
	o := outgoing{id: id, typ: typeReply, payload: reply, weight: weight}
	if err != nil {
		o.typ = typeFailure
		o.payload = asCallError(err).body()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.serving, id)
	m.push(o)
}

func (m *muxConn) refuse(id uint32, code Code) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.push(outgoing{id: id, typ: typeFailure, payload: (&CallError{Code: code}).body()})
}
