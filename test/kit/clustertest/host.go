package clustertest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/node"
)

// host is one process of a peer on the network. It implements raft.StreamLayer, node.RPC and
// node.Processes.
type host struct {
	id     string
	net    *network
	life   context.Context //nolint:containedctx // the lifetime of the process
	exit   context.CancelFunc
	accept chan net.Conn

	mu       sync.Mutex // guards all below
	conns    []net.Conn
	handlers map[byte]handler
	fenced   bool
}

type handler = func(ctx context.Context, from string, request []byte) ([]byte, error)

func startHost(n *network, id string) *host {
	h := &host{id: id, net: n, accept: make(chan net.Conn), handlers: make(map[byte]handler)}
	h.life, h.exit = context.WithCancel(context.Background())
	n.update(func() { n.hosts[id] = h })
	return h
}

func (h *host) kill() {
	h.net.update(h.exit)
	h.fence(true)
}

// fence closes raft's connections and refuses new ones, as the cluster port does.
func (h *host) fence(fenced bool) { //nolint:revive // the state itself, not a mode
	h.mu.Lock()
	defer h.mu.Unlock()
	h.fenced = fenced
	if h.fenced {
		for _, c := range h.conns {
			_ = c.Close()
		}
		h.conns = nil
	}
}

// track registers a connection for fence. It returns false if the host refuses it.
func (h *host) track(c net.Conn) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.conns = append(h.conns, c)
	return !h.fenced && h.life.Err() == nil
}

func (h *host) Addr() net.Addr { return &net.UnixAddr{Net: "memory", Name: h.id} }

func (h *host) Close() error { return nil }

func (h *host) Accept() (net.Conn, error) {
	select {
	case c := <-h.accept:
		return c, nil
	case <-h.life.Done():
		return nil, net.ErrClosed
	}
}

func (h *host) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(h.life, timeout)
	defer cancel()
	target, err := h.net.reach(ctx, h.id, string(to))
	if target == nil {
		return nil, cmp.Or[error](err, syscall.ECONNREFUSED)
	}
	client, server := h.net.pipe(h.id, target.id)
	if h.track(client) && target.track(server) {
		select {
		case target.accept <- server:
			return client, nil
		case <-target.life.Done():
		case <-ctx.Done():
		}
	}
	return nil, errors.Join(syscall.ECONNREFUSED, client.Close(), server.Close())
}

func (h *host) Dead(_ context.Context, id string) bool {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	_, refused := h.net.route(h.id, id)
	return refused
}

func (h *host) AwaitDeath(ctx context.Context, id string) error {
	return h.net.await(ctx, func() bool {
		_, refused := h.net.route(h.id, id)
		return refused
	})
}

func (h *host) Handle(kind byte, handle handler) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.handlers[kind] = handle
}

func (h *host) handler(kind byte) handler {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.handlers[kind]
}

func (h *host) Call(ctx context.Context, to string, kind byte, request []byte) ([]byte, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(h.life, func() { cancel(net.ErrClosed) })() //nolint:contextcheck // merges two contexts
	_ = h.net.await(ctx, func() bool { return h.net.fits(direction{h.id, to}, len(request)) })
	target, err := h.net.reach(ctx, h.id, to)
	if err != nil || ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if target == nil || target.handler(kind) == nil {
		return nil, fmt.Errorf("%w: call %s: %w", node.ErrUnsent, to, syscall.ECONNREFUSED)
	}
	var reply []byte
	handled := make(chan error, 1)
	go func() {
		var failure error
		reply, failure = target.handler(kind)(ctx, h.id, bytes.Clone(request))
		handled <- failure
	}()
	select {
	case failure := <-handled:
		if _, err := h.net.reach(ctx, h.id, to); err != nil {
			return nil, err
		}
		return bytes.Clone(reply), failure
	case <-target.life.Done():
		return nil, fmt.Errorf("call %s: %w", to, syscall.ECONNRESET)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
