package srt

import (
	"maps"
	"net/netip"
	"slices"
	"sync"

	"srsx/proxy"
	"srsx/proxy/srt/wire"
	"srsx/proxy/transport/datagram"
)

// maxShared legs share a socket. Its buffer holds 100 ms of them at a few Mbit/s each.
const maxShared = 64

// originSockets pools the sockets to origins. Legs on one socket are distinguished by the client's
// socket ID, so clients with equal IDs get different sockets.
type originSockets struct {
	metrics *Metrics

	// mu guards byAddr. Lock it before originSocket.mu.
	mu     sync.Mutex
	byAddr map[netip.AddrPort][]*originSocket
}

// originSocket is one socket, connected to one address of an origin.
type originSocket struct {
	pool *originSockets
	addr netip.AddrPort
	udp  *datagram.Socket

	mu   sync.RWMutex
	legs map[uint32]*leg // guarded by mu; by the client's socket ID
}

func newOriginSockets(metrics *Metrics) *originSockets {
	return &originSockets{metrics: metrics, byAddr: make(map[netip.AddrPort][]*originSocket)}
}

// acquire assigns the leg a socket to addr. release must follow.
func (s *originSockets) acquire(permit *proxy.Permit, addr netip.AddrPort, l *leg) error {
	permit.Require()

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.byAddr[addr] {
		if u.add(l) {
			return nil
		}
	}
	u := &originSocket{pool: s, addr: addr, legs: make(map[uint32]*leg)}
	var err error
	u.udp, err = datagram.Dial(addr, u.refused)
	if err != nil {
		return err
	}
	err = u.udp.Start(u.packet)
	if err != nil {
		_ = u.udp.Close()
		return err
	}
	u.add(l)
	s.byAddr[addr] = append(s.byAddr[addr], u)
	return nil
}

// find returns the flow with a client socket ID that reaches addr from our socket, or nil.
func (s *originSockets) find(addr, socket netip.AddrPort, id uint32) *flow {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.byAddr[addr] {
		if u.udp.Addr() == socket {
			u.mu.RLock()
			l := u.legs[id]
			u.mu.RUnlock()
			if l != nil {
				return l.flow
			}
		}
	}
	return nil
}

func (u *originSocket) add(l *leg) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if _, taken := u.legs[l.callerID]; taken || len(u.legs) >= maxShared {
		return false
	}
	u.legs[l.callerID] = l
	l.socket = u
	return true
}

// release detaches a leg, and closes the socket after the last one.
func (s *originSockets) release(l *leg) {
	u := l.socket
	s.mu.Lock()
	defer s.mu.Unlock()
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.legs, l.callerID)
	if len(u.legs) == 0 {
		_ = u.udp.Close()
		removeValue(s.byAddr, u.addr, u)
	}
}

func (u *originSocket) packet(p []byte, _ datagram.Path, out *datagram.Sender) {
	if len(p) < wire.HeaderSize || len(p) > maxDatagram {
		u.pool.metrics.drop(dropSize)
		return
	}
	u.mu.RLock()
	l := u.legs[wire.Destination(p)]
	u.mu.RUnlock()
	if l == nil {
		u.pool.metrics.drop(dropUnknown)
		return
	}
	l.fromOrigin(p, out)
}

// send is best effort. A closed port is reported to refused.
func (u *originSocket) send(p []byte) { _ = u.udp.Send(p, datagram.Path{}) }

// refused fails all legs when the origin's port is closed.
func (u *originSocket) refused(err error) {
	u.mu.RLock()
	legs := slices.Collect(maps.Values(u.legs))
	u.mu.RUnlock()
	for _, l := range legs {
		l.originClosed(err)
	}
}
