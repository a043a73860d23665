// Package rpc multiplexes calls in both directions over one connection for each pair of peers.
package rpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/singleflight"

	"srsx/cluster/transport/port"
)

// Handler handles one kind of request. It should return when ctx ends, which happens when the
// caller gives up or the connection closes. It owns payload and must not modify reply afterwards.
type Handler func(ctx context.Context, from port.Peer, payload []byte) (reply []byte, err error)

// Config configures an [Exchange].
type Config struct {
	Log *slog.Logger // default: none
}

// Exchange sends and serves the calls of one peer. It is safe for concurrent use.
type Exchange struct {
	port     *port.Port
	log      *slog.Logger
	handlers [256]atomic.Pointer[Handler]

	life  context.Context //nolint:containedctx // dials are shared, so only Close cancels them
	stop  context.CancelCauseFunc
	work  sync.WaitGroup // conns
	dials singleflight.Group

	mu    sync.Mutex
	peers map[string]*remote // by node id; guarded by mu
}

// New creates the exchange of a port. Call it before the port serves.
func New(p *port.Port, config Config) *Exchange {
	x := &Exchange{port: p, log: config.Log, peers: make(map[string]*remote)}
	if x.log == nil {
		x.log = slog.New(slog.DiscardHandler)
	}
	x.life, x.stop = context.WithCancelCause(context.Background())
	p.Handle(port.KindRPC, func(ctx context.Context, c *port.Conn) {
		if m := x.register(c); m != nil {
			x.run(ctx, m)
		}
	})
	return x
}

// Handle registers h for a kind of request. Each request runs in its own goroutine.
func (x *Exchange) Handle(kind byte, h Handler) { x.handlers[kind].Store(&h) }

// Call sends a request to the peer to.ID and returns the reply. It uses an existing connection,
// whichever side opened it, or dials. If the connection breaks before the request is sent, Call
// tries one more. It never sends a request twice.
//
// The error is a handler's [*CallError], or matches [ErrNotExecuted] or [ErrUnknownOutcome]. The
// caller may reuse payload after Call returns.
func (x *Exchange) Call(ctx context.Context, to port.Target, kind byte, payload []byte) ([]byte, error) {
	reply, err := x.call(ctx, to, request{kind: kind, payload: payload})
	if err != nil {
		return nil, fmt.Errorf("call %v: %w", to, err)
	}
	return reply, nil
}

func (x *Exchange) call(ctx context.Context, to port.Target, r request) ([]byte, error) {
	if len(r.payload) > MaxPayload {
		return nil, notExecuted(fmt.Errorf("it has %d bytes; at most %d can be sent", len(r.payload), MaxPayload))
	}
	for first := true; ; first = false {
		m, err := x.connTo(ctx, to)
		if err != nil {
			return nil, notExecuted(err)
		}
		reply, err := m.call(ctx, r)
		if first && errors.Is(err, errConnEnded) && errors.Is(err, ErrNotExecuted) {
			continue // the pool skips the broken connection
		}
		return reply, err
	}
}

// Close ends every connection and waits for the handlers.
func (x *Exchange) Close() error {
	x.port.Handle(port.KindRPC, nil)
	x.stop(errClosed)
	x.mu.Lock()
	for _, peer := range x.peers {
		for _, m := range peer.conns {
			m.end(errClosed)
		}
	}
	x.mu.Unlock()
	x.work.Wait()
	return nil
}
