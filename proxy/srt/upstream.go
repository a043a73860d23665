package srt

import (
	"maps"
	"net/netip"
	"slices"
	"sync"

	"srsx/proxy/datagram"
	"srsx/proxy/srt/wire"
)

// maxShared flows share a socket. Its buffer holds 100 ms of them at a few Mbit/s each.
const maxShared = 64

// upstreams pools the sockets to origins. Flows on one socket are distinguished by the client's
// socket ID, so clients with equal IDs get different sockets.
type upstreams struct {
	metrics *Metrics

	// mu guards byAddr. Lock it before upstream.mu.
	mu     sync.Mutex
	byAddr map[netip.AddrPort][]*upstream
}

// upstream is one socket, connected to one address of an origin.
type upstream struct {
	pool   *upstreams
	addr   netip.AddrPort
	socket *datagram.Socket

	mu    sync.RWMutex
	flows map[uint32]*flow // guarded by mu; by the client's socket ID
}

func newUpstreams(metrics *Metrics) *upstreams {
	return &upstreams{metrics: metrics, byAddr: make(map[netip.AddrPort][]*upstream)}
}

// acquire assigns the flow a socket to addr. release must follow.
func (s *upstreams) acquire(addr netip.AddrPort, f *flow) (*upstream, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.byAddr[addr] {
		if u.add(f) {
			return u, nil
		}
	}
	u := &upstream{pool: s, addr: addr, flows: make(map[uint32]*flow)}
	var err error
	if u.socket, err = datagram.Dial(addr, u.refused); err != nil {
		return nil, err
	}
	if err = u.socket.Start(u.packet); err != nil {
		_ = u.socket.Close()
		return nil, err
	}
	u.add(f)
	s.byAddr[addr] = append(s.byAddr[addr], u)
	return u, nil
}

// find returns the flow with a client socket ID that reaches addr from our socket, or nil.
func (s *upstreams) find(addr, socket netip.AddrPort, id uint32) *flow {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.byAddr[addr] {
		if u.socket.Addr() == socket {
			u.mu.RLock()
			defer u.mu.RUnlock()
			return u.flows[id]
		}
	}
	return nil
}

func (u *upstream) add(f *flow) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if _, taken := u.flows[f.caller.id]; taken || len(u.flows) >= maxShared {
		return false
	}
	u.flows[f.caller.id] = f
	return true
}

// release detaches a flow, and closes the socket after the last one.
func (s *upstreams) release(u *upstream, f *flow) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.flows, f.caller.id)
	if len(u.flows) == 0 {
		_ = u.socket.Close()
		removeValue(s.byAddr, u.addr, u)
	}
}

func (u *upstream) packet(p []byte, _ datagram.Path, out *datagram.Sender) {
	if len(p) < wire.HeaderSize || len(p) > maxDatagram {
		u.pool.metrics.drop(dropSize)
		return
	}
	u.mu.RLock()
	f := u.flows[wire.Destination(p)]
	u.mu.RUnlock()
	if f == nil {
		u.pool.metrics.drop(dropUnknown)
		return
	}
	f.fromOrigin(u, p, out)
}

// send is best effort. A closed port is reported to refused.
func (u *upstream) send(p []byte) { _ = u.socket.Send(p, datagram.Path{}) }

// refused fails all flows when the origin's port is closed.
func (u *upstream) refused(err error) {
	u.mu.RLock()
	flows := slices.Collect(maps.Values(u.flows))
	u.mu.RUnlock()
	for _, f := range flows {
		f.originClosed(u, err)
	}
}
