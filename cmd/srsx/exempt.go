package main

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// peerAddrs are the addresses of the other peers, read at most once a second.
type peerAddrs struct {
	open atomic.Bool // the backend is; listeners accept before that

	mu    sync.Mutex
	addrs map[netip.Addr]bool // guarded by mu
	read  time.Time           // guarded by mu
}

// speaksForMany reports whether an address is a trusted proxy or another peer. The limits per
// client do not hold for those.
func (a *agent) speaksForMany(addr netip.Addr) bool {
	if a.config.trusted.Contains(addr) {
		return true
	}
	p := &a.peerAddrs
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open.Load() && time.Since(p.read) > time.Second {
		p.addrs, p.read = a.otherPeers(), time.Now()
	}
	return p.addrs[addr.Unmap()]
}

func (a *agent) otherPeers() map[netip.Addr]bool {
	addrs := make(map[netip.Addr]bool)
	switch {
	case a.member != nil:
		for _, m := range a.member.Alive() {
			addrs[m.Gossip.Addr()] = true
		}
	case a.fleet != nil:
		for _, p := range a.fleet.Peers() {
			if addr, err := netip.ParseAddr(p.Addr); err == nil && p.ID != a.dir.NodeID() {
				addrs[addr] = true
			}
		}
	}
	return addrs
}
