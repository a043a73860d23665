package port

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// RaftStream is Raft's stream layer and address provider on the port.
//
// It presents node ids as addresses. Raft pools connections by address and credits a reply to the
// peer it meant to ask, so a reused IP address could let one peer vote twice. With ids, a peer that
// moves also needs no configuration change.
type RaftStream struct {
	port     *Port
	accepted chan net.Conn
	open     context.Context //nolint:containedctx // ends with Close, and so do connections to ourselves
	close    context.CancelFunc

	dialed    sync.Map     // set of the node ids to which the transport may have pooled connections
	releasing atomic.Value // the node id that Dial refuses at the moment, or ""
}

var errReleased = errors.New("the peer has left the cluster")

// Raft accepts Raft connections until the stream is closed.
func (p *Port) Raft() *RaftStream {
	s := &RaftStream{port: p, accepted: make(chan net.Conn)}
	s.open, s.close = context.WithCancel(context.Background())
	p.Handle(KindRaft, s.offer)
	return s
}

// offer passes ownership of a connection to Accept.
func (s *RaftStream) offer(ctx context.Context, c *Conn) {
	select {
	case s.accepted <- c:
	case <-s.open.Done():
		_ = c.Close()
	case <-ctx.Done():
		_ = c.Close()
	}
}

// Accept returns the next inbound Raft connection.
func (s *RaftStream) Accept() (net.Conn, error) {
	select {
	case c := <-s.accepted:
		return c, nil
	case <-s.open.Done():
		return nil, net.ErrClosed
	}
}

// Close closes all Raft connections; Raft's transport closes only those that it dialed.
func (s *RaftStream) Close() error {
	if s.open.Err() == nil {
		s.close()
		s.port.Handle(KindRaft, nil)
		s.port.closeWhere(func(c *Conn) bool { return c.kind == KindRaft })
	}
	return nil
}

// Addr returns the node id of this peer.
func (s *RaftStream) Addr() net.Addr { return nodeAddr(s.port.NodeID()) }

type nodeAddr string

func (nodeAddr) Network() string  { return "srsx" }
func (a nodeAddr) String() string { return string(a) }

// ServerAddr returns the node id, ignoring the address in Raft's configuration.
func (s *RaftStream) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	return raft.ServerAddress(id), nil
}

// Dial connects to the node whose id is address. A peer dials itself, in memory, to trigger an
// election.
func (s *RaftStream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if string(address) == s.port.NodeID() {
		return s.dialSelf(timeout)
	}
	if s.releasing.Load() == string(address) {
		return nil, errReleased
	}

	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()

	conn, err := s.port.Dial(ctx, KindRaft, Target{ID: string(address)})
	if err != nil {
		return nil, err
	}

	s.dialed.Store(string(address), struct{}{})
	return conn, nil
}

// ReleaseDeparted frees the connections that the transport on this stream has pooled for peers that have left.
// The transport would keep each of them forever, with a descriptor and 256 KB. Calls must not overlap.
func (s *RaftStream) ReleaseDeparted(transport *raft.NetworkTransport, hasLeft func(id string) bool) {
	for key := range s.dialed.Range {
		if id, _ := key.(string); hasLeft(id) {
			s.release(transport, id)
		}
	}
}

// release empties the pool of one peer. The transport's own CloseStreams would interrupt all other peers too.
// It drops a single connection only when a call on it fails, so release closes them and calls until it dials.
func (s *RaftStream) release(transport *raft.NetworkTransport, id string) {
	s.releasing.Store(id)
	defer s.releasing.Store("")

	s.dialed.Delete(id)

	var err error
	for !errors.Is(err, errReleased) {
		s.port.closeWhere(func(c *Conn) bool { return c.kind == KindRaft && c.peer.ID == id })
		err = transport.AppendEntries(raft.ServerID(id), raft.ServerAddress(id), &raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{})
	}
}

func (s *RaftStream) dialSelf(timeout time.Duration) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case s.accepted <- server:
		return selfConn{client, context.AfterFunc(s.open, func() { _ = server.Close() })}, nil
	case <-s.open.Done():
		return nil, net.ErrClosed
	case <-time.After(timeout):
		return nil, context.DeadlineExceeded
	}
}

// selfConn is an in-memory connection to this peer that closes with the stream.
type selfConn struct {
	net.Conn

	stop func() bool // unregisters the close
}

func (c selfConn) Close() error {
	c.stop()
	return c.Conn.Close()
}

// SetFenced closes and refuses Raft connections in both directions, or allows them again. It
// silences a leader that cannot write, so that another is elected. RPC is not affected.
func (s *RaftStream) SetFenced(fenced bool) {
	s.port.mu.Lock()
	s.port.fenced = fenced
	s.port.mu.Unlock()
	s.port.closeWhere(func(c *Conn) bool { return fenced && c.kind == KindRaft })
}
