package clustertest

import (
	"context"
	"net"
	"sync"
)

// network connects hosts in memory. A cut link returns no error. It holds data back until it
// heals, as TCP retransmission does.
type network struct {
	mu      sync.Mutex       // guards all below
	hosts   map[string]*host // the latest process of each peer
	cut     map[direction]bool
	reset   map[direction]bool // a firewall refuses connections, so the target looks dead
	narrow  string             // the peer whose links hold back large writes
	changed chan struct{}      // closed and replaced by update
}

// direction is one way of the link between two peers.
type direction struct{ from, to string }

func newNetwork() *network {
	return &network{
		hosts: make(map[string]*host), cut: make(map[direction]bool), reset: make(map[direction]bool),
		changed: make(chan struct{}),
	}
}

// update calls change under the lock and wakes all waiters.
func (n *network) update(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
	close(n.changed)
	n.changed = make(chan struct{})
}

// await blocks until ready, which it calls under the lock, returns true.
func (n *network) await(ctx context.Context, ready func() bool) error {
	for {
		n.mu.Lock()
		ok := ready()
		changed := n.changed
		n.mu.Unlock()
		if ok {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (n *network) heal() {
	n.update(func() {
		clear(n.cut)
		clear(n.reset)
		n.narrow = ""
	})
}

// route returns the host that answers a dial, or that the dial is refused. On a cut link it
// returns neither. The caller holds n.mu.
func (n *network) route(from, to string) (target *host, refused bool) {
	h := n.hosts[to]
	switch {
	case n.reset[direction{from, to}]:
		return nil, true
	case n.cut[direction{from, to}] || n.cut[direction{to, from}]:
		return nil, false
	case h == nil || h.life.Err() != nil:
		return nil, true
	default:
		return h, false
	}
}

// reach waits until a dial is answered. The target is nil if the dial is refused.
func (n *network) reach(ctx context.Context, from, to string) (target *host, err error) {
	err = n.await(ctx, func() (refused bool) {
		target, refused = n.route(from, to)
		return target != nil || refused
	})
	return target, err
}

// fits reports whether a write is small enough for a link. The caller holds n.mu.
func (n *network) fits(d direction, size int) bool {
	const heartbeatSize = 300

	return size <= heartbeatSize || (d.from != n.narrow && d.to != n.narrow)
}

// pipe returns the two ends of a new connection.
func (n *network) pipe(from, to string) (client, server net.Conn) {
	client, clientWire := net.Pipe()
	server, serverWire := net.Pipe()
	go n.carry(direction{from, to}, clientWire, serverWire)
	go n.carry(direction{to, from}, serverWire, clientWire)
	return client, server
}

// carry copies one direction of a connection, and its end, while the link is not cut.
func (n *network) carry(d direction, src, dst net.Conn) {
	defer dst.Close()
	buf := make([]byte, 16<<10)
	for {
		size, err := src.Read(buf)
		_ = n.await(context.Background(), func() bool { return !n.cut[d] && n.fits(d, size) }) // Cluster.close heals
		if err != nil {
			return
		}
		if _, err := dst.Write(buf[:size]); err != nil {
			return
		}
	}
}
