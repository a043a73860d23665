package port

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"uuid"

	"srsx/cluster/transport/keyring"
)

// Target names a peer by node id, address or both. With an ID, any other node at the address is
// refused. Without an Addr, Config.Resolve supplies one.
type Target struct {
	ID   string
	Addr string
}

func (t Target) String() string {
	switch {
	case t.ID == "":
		return t.Addr
	case t.Addr == "":
		return "node " + t.ID
	default:
		return "node " + t.ID + " at " + t.Addr
	}
}

// Dial connects to a peer and completes the handshake within Config.HandshakeTimeout. A refusal by
// either side matches one of this package's errors.
func (p *Port) Dial(ctx context.Context, kind Kind, to Target) (*Conn, error) {
	conn, err := p.dial(ctx, kind, to)
	if err != nil {
		return nil, fmt.Errorf("dial peer %v: %w", to, err)
	}
	return conn, nil
}

func (p *Port) dial(ctx context.Context, kind Kind, to Target) (*Conn, error) {
	var want uuid.UUID
	if to.ID != "" {
		var err error
		want, err = uuid.Parse(to.ID)
		if err != nil {
			return nil, fmt.Errorf("node id: %w", err)
		}
	}
	if to.Addr == "" {
		to.Addr = p.config.Resolve(to.ID)
		if to.Addr == "" {
			return nil, errors.New("its address is not known")
		}
	}
	p.mu.Lock()
	err := p.checkAllowed(kind)
	p.mu.Unlock()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, p.config.HandshakeTimeout)
	defer cancel()
	tcp, err := (&net.Dialer{KeepAliveConfig: keepAlive()}).DialContext(ctx, "tcp", to.Addr)
	if err != nil {
		return nil, err
	}
	h := p.newHandshake(tcp, roleDialer, kind)
	h.want = want
	err = h.run(ctx, h.dial)
	if err == nil {
		err = p.admit(h)
	}
	if err != nil {
		_ = tcp.Close()
		if errors.Is(err, ErrUntrusted) {
			p.logFailure(ctx, h, err) // the caller's retry loop may hide it
		}
		return nil, err
	}
	return h.conn, nil
}

// serveConn authenticates an inbound connection and runs its service.
func (p *Port) serveConn(ctx context.Context, tcp *net.TCPConn) {
	limited, cancel := context.WithTimeout(ctx, p.config.HandshakeTimeout)
	defer cancel()
	h := p.newHandshake(tcp, roleAcceptor, 0)
	err := h.run(limited, h.accept)
	p.pending.remove(tcp)
	if err != nil {
		_ = h.conn.Close()
		p.noteFailure(ctx, h, err)
		return
	}
	h.conn.serve(ctx, h.conn)
}

// noteFailure handles the failed handshake of an inbound connection.
func (p *Port) noteFailure(ctx context.Context, h *handshake, err error) {
	isOfCluster := h.peer.cluster != uuid.Nil()
	if errors.Is(err, ErrUnknownHost) { // Config.Admits reports it
		if isOfCluster && h.self.cluster == uuid.Nil() {
			p.noteCaller(h.peer) // this peer may replace a member, and lack the seeds
		}

		return
	}

	r, isRefusal := errors.AsType[*refusal](err)
	expectsAnother := isRefusal && r.remote && errors.Is(err, ErrWrongNode)
	if expectsAnother && isOfCluster { // routine while this peer replaces a member
		p.noteCaller(h.peer)
		return
	}

	p.logFailure(ctx, h, err)
}

// joinedMeanwhile ends a routine refusal: the next attempt succeeds.
const joinedMeanwhile = "joined a cluster during the handshake"

// logFailure warns of refusals between peers. Other failures, such as port scans, are routine.
func (p *Port) logFailure(ctx context.Context, h *handshake, err error) {
	addr := h.conn.tcp.RemoteAddr()
	r, isRefusal := errors.AsType[*refusal](err)
	isRoutine := errors.Is(err, ErrFenced) || strings.HasSuffix(err.Error(), joinedMeanwhile)
	if !isRefusal || r.isReported || isRoutine {
		p.config.Log.DebugContext(ctx, "handshake ended", "addr", addr, "err", err)
		return
	}
	peer := cmp.Or(h.peer.nodeName, addrOf(h.conn.tcp).String())
	reason, _, _ := strings.Cut(err.Error(), ": current time ") // varies for an expired certificate
	if p.refusalLog.Allow(peer + " " + reason) {
		p.config.Log.WarnContext(ctx, "peer not accepted", "peer", peer, "addr", addr, "err", err,
			"next", "give all peers the same -cluster-name, -encrypt and -tls-ca, and each its own -node and -data-dir")
	}
}

// admit registers an authenticated connection. It rechecks what may have changed during the handshake.
func (p *Port) admit(h *handshake) error {
	c := h.conn
	c.kind = h.prelude.kind
	c.cluster = h.peer.cluster
	c.peer = Peer{ID: h.peer.node.String(), Name: h.peer.nodeName, Addr: c.tcp.RemoteAddr().String()}
	if h.prelude.auth&authKey == 0 {
		c.key = keyring.None
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.checkAllowed(c.kind); err != nil {
		return err
	}
	if err := p.config.CheckNode(c.peer.ID); err != nil {
		return &refusal{reason: ErrIncompatible, detail: err.Error(), isReported: true}
	}
	switch {
	case h.self.cluster != p.cluster && c.cluster != p.cluster:
		return refuse(ErrOtherCluster, "node %q %s", h.self.nodeName, joinedMeanwhile)
	case !p.config.Keys.Has(c.key):
		return refuse(ErrUntrusted, "key %s has been removed at node %q", c.key, h.self.nodeName)
	case h.role == roleAcceptor:
		c.serve = p.services[c.kind]
		if c.serve == nil {
			return refuse(ErrUnserved, "kind %d at node %q", c.kind, h.self.nodeName)
		}
		if err := p.checkLimits(addrOf(c.tcp)); err != nil {
			return err
		}
	}
	p.conns[c] = struct{}{}
	return nil
}

// checkAllowed returns why connections of a kind are refused now. The caller holds p.mu.
func (p *Port) checkAllowed(kind Kind) error {
	switch {
	case p.closed:
		return net.ErrClosed
	case kind == KindRaft && p.fenced:
		return refuse(ErrFenced, "by node %q", p.self.nodeName)
	default:
		return nil
	}
}

// Disconnect closes the connections with a peer that Config.CheckNode has begun to refuse.
func (p *Port) Disconnect(nodeID string) {
	p.closeWhere(func(c *Conn) bool { return c.peer.ID == nodeID })
}

func (p *Port) closeWhere(match func(*Conn) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		if match(c) {
			delete(p.conns, c)
			_ = c.tcp.Close()
		}
	}
}

// Close closes the listener and all connections, including dialed ones. It is idempotent.
func (p *Port) Close() error {
	p.mu.Lock()
	closed := p.closed
	p.closed = true
	p.mu.Unlock()
	if closed {
		return nil
	}
	close(p.done)
	p.closeWhere(func(*Conn) bool { return true })
	return p.listener.Close()
}
