package port

import (
	"context"
	"errors"
	"uuid"
)

// RunsAt reports whether a process with the node id of config answers at addr. Call it before
// [Listen], or that process may be this one. It takes at most a second.
func RunsAt(ctx context.Context, config Config, addr string) bool {
	conn := dialOwnID(ctx, config, uuid.New().String(), addr)
	if conn == nil {
		return false
	}
	_ = conn.Close()
	return true
}

// HasTwinAt is [RunsAt] for a port that serves. It returns false if addr leads to this port.
func (p *Port) HasTwinAt(ctx context.Context, addr string) bool {
	caller := uuid.New().String()
	conn := dialOwnID(ctx, p.config, caller, addr)
	if conn == nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	p.mu.Lock()
	defer p.mu.Unlock()
	for accepted := range p.conns {
		if accepted.peer.ID == caller {
			return false
		}
	}
	return true
}

// dialOwnID connects to the node of config under another node id, or returns nil. Under its own id
// the handshake would end before the other side has proved that it belongs to the cluster.
func dialOwnID(ctx context.Context, config Config, caller, addr string) *Conn {
	own := config.NodeID
	config.Log = nil // a stranger at a former address is no news
	config.HandshakeTimeout = confirmTimeout

	dialAs := func(id string) (*Conn, error) {
		config.NodeID = id
		dialer, err := newPort(config)
		if err != nil {
			return nil, err
		}

		return dialer.Dial(ctx, KindLiveness, Target{ID: own, Addr: addr})
	}

	conn, err := dialAs(caller)
	if errors.Is(err, ErrUnknownHost) {
		_, _ = dialAs(own) // this always fails, but a member's id makes the host known
		conn, _ = dialAs(caller)
	}

	return conn
}
