package rpc

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"

	"srsx/cluster/transport/port"
)

// remote holds the links to one peer, newest last. Calls use the newest, because the others may
// date from before a restart or partition.
type remote struct {
	links    []*link
	handling atomic.Int64 // cost of its requests in flight
}

// link returns a link to a peer. Concurrent callers share one dial.
func (x *Exchange) link(ctx context.Context, to port.Target) (*link, error) {
	if to.ID == "" {
		return nil, errors.New("target has no node id")
	}
	if l := x.find(to.ID); l != nil {
		return l, nil
	}
	select {
	case result := <-x.dials.DoChan(to.ID, func() (any, error) { return x.dial(to) }):
		l, _ := result.Val.(*link)
		return l, result.Err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (x *Exchange) find(id string) *link {
	x.mu.Lock()
	defer x.mu.Unlock()
	if peer := x.peers[id]; peer != nil {
		for _, l := range slices.Backward(peer.links) {
			if l.alive() {
				return l
			}
		}
	}
	return nil
}

func (x *Exchange) dial(to port.Target) (*link, error) {
	if l := x.find(to.ID); l != nil { // another dial has just finished
		return l, nil
	}
	conn, err := x.port.Dial(x.life, port.KindRPC, to)
	if err != nil {
		return nil, err
	}
	l := x.register(conn)
	if l == nil {
		return nil, errClosed
	}
	go x.run(x.life, l)
	return l, nil
}

// register adds a connection to the pool. After Close, it closes the connection and returns nil.
func (x *Exchange) register(conn *port.Conn) *link {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed {
		_ = conn.Close()
		return nil
	}
	id := conn.Peer().ID
	peer := x.peers[id]
	if peer == nil {
		peer = &remote{}
		x.peers[id] = peer
	}
	l := newLink(conn, conn.Peer(), &peer.handling)
	peer.links = append(peer.links, l)
	x.work.Add(1)
	return l
}

// run serves a registered link and then removes it from the pool.
func (x *Exchange) run(ctx context.Context, l *link) {
	defer x.work.Done()
	err := l.run(ctx, x.handler)
	x.unregister(l)
	level := x.log.DebugContext
	if errors.Is(err, errProtocol) {
		level = x.log.WarnContext
	}
	if !errors.Is(err, net.ErrClosed) && !errors.Is(err, errClosed) {
		level(ctx, "rpc connection ended", "peer", l.peer.Name, "addr", l.peer.Addr, "err", err)
	}
}

func (x *Exchange) unregister(l *link) {
	x.mu.Lock()
	defer x.mu.Unlock()
	peer := x.peers[l.peer.ID]
	peer.links = slices.DeleteFunc(peer.links, func(other *link) bool { return other == l })
	if len(peer.links) == 0 {
		delete(x.peers, l.peer.ID)
	}
}

func (x *Exchange) handler(kind byte) Handler {
	if h := x.handlers[kind].Load(); h != nil {
		return *h
	}
	return nil
}
