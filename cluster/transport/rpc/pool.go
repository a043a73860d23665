package rpc

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"

	"srsx/cluster/transport/port"
)

// remote holds the connections to one peer, newest last. Calls use the newest, because the others may
// date from before a restart or partition.
type remote struct {
	conns    []*muxConn
	handling atomic.Int64 // cost of its requests in flight
}

// connTo returns a connection to a peer. Concurrent callers share one dial.
func (x *Exchange) connTo(ctx context.Context, to port.Target) (*muxConn, error) {
	if to.ID == "" {
		return nil, errors.New("target has no node id")
	}
	if m := x.find(to.ID); m != nil {
		return m, nil
	}
	select {
	case result := <-x.dials.DoChan(to.ID, func() (any, error) { return x.dial(to) }):
		m, _ := result.Val.(*muxConn)
		return m, result.Err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (x *Exchange) find(id string) *muxConn {
	x.mu.Lock()
	defer x.mu.Unlock()
	if peer := x.peers[id]; peer != nil {
		for _, m := range slices.Backward(peer.conns) {
			if m.alive() {
				return m
			}
		}
	}
	return nil
}

func (x *Exchange) dial(to port.Target) (*muxConn, error) {
	if m := x.find(to.ID); m != nil { // another dial has just finished
		return m, nil
	}
	conn, err := x.port.Dial(x.life, port.KindRPC, to)
	if err != nil {
		return nil, err
	}
	m := x.register(conn)
	if m == nil {
		return nil, errClosed
	}
	go x.run(x.life, m)
	return m, nil
}

// register adds a connection to the pool. After Close, it closes the connection and returns nil.
func (x *Exchange) register(conn *port.Conn) *muxConn {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.life.Err() != nil {
		_ = conn.Close()
		return nil
	}
	id := conn.Peer().ID
	peer := x.peers[id]
	if peer == nil {
		peer = &remote{}
		x.peers[id] = peer
	}
	m := newMuxConn(conn, conn.Peer(), &peer.handling)
	peer.conns = append(peer.conns, m)
	x.work.Add(1)
	return m
}

// run serves a registered connection and then removes it from the pool.
func (x *Exchange) run(ctx context.Context, m *muxConn) {
	defer x.work.Done()
	err := m.run(ctx, x.handler)
	x.unregister(m)
	level := x.log.DebugContext
	if errors.Is(err, errProtocol) {
		level = x.log.WarnContext
	}
	if !errors.Is(err, net.ErrClosed) && !errors.Is(err, errClosed) {
		level(ctx, "rpc connection ended", "peer", m.peer.Name, "addr", m.peer.Addr, "err", err)
	}
}

func (x *Exchange) unregister(m *muxConn) {
	x.mu.Lock()
	defer x.mu.Unlock()
	peer := x.peers[m.peer.ID]
	peer.conns = slices.DeleteFunc(peer.conns, func(other *muxConn) bool { return other == m })
	if len(peer.conns) == 0 {
		delete(x.peers, m.peer.ID)
	}
}

func (x *Exchange) handler(kind byte) Handler {
	if h := x.handlers[kind].Load(); h != nil {
		return *h
	}
	return nil
}
