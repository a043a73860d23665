package port

import (
	"net"
	"net/netip"
	"slices"
	"sync"
)

// pendingConns bounds the handshakes in progress, separately from authenticated connections.
// At a limit it evicts the oldest instead of refusing the newest: a real handshake takes
// milliseconds. An address at its own limit evicts only its own handshakes.
type pendingConns struct {
	mu    sync.Mutex
	conns []*net.TCPConn // oldest first
}

func (p *pendingConns) add(conn *net.TCPConn, limits Limits) {
	p.mu.Lock()
	defer p.mu.Unlock()
	addr := addrOf(conn)
	var sameAddr []int
	for i, c := range p.conns {
		if addrOf(c) == addr {
			sameAddr = append(sameAddr, i)
		}
	}
	switch {
	case len(sameAddr) >= limits.HandshakesPerAddr:
		p.evict(sameAddr[0])
	case len(p.conns) >= limits.Handshakes:
		p.evict(0)
	}
	p.conns = append(p.conns, conn)
}

func (p *pendingConns) evict(i int) {
	_ = p.conns[i].SetLinger(0) // a flood must not leave sockets in TIME_WAIT
	_ = p.conns[i].Close()
	p.conns = slices.Delete(p.conns, i, i+1)
}

func (p *pendingConns) remove(conn *net.TCPConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conns = slices.DeleteFunc(p.conns, func(c *net.TCPConn) bool { return c == conn })
}

// checkLimits refuses an authenticated inbound connection at a limit. The caller holds p.mu.
func (p *Port) checkLimits(from netip.Addr) error {
	total := 0
	sameAddr := 0
	for c := range p.conns {
		if c.serve == nil {
			continue // outbound
		}
		total++
		if addrOf(c.tcp) == from {
			sameAddr++
		}
	}
	switch {
	case total >= p.config.Limits.Conns:
		return refuse(ErrTooMany, "%d are open", total)
	case sameAddr >= p.config.Limits.ConnsPerAddr:
		return refuse(ErrTooMany, "%d are open from %v", sameAddr, from)
	}
	return nil
}

func addrOf(conn net.Conn) netip.Addr {
	addr, _ := conn.RemoteAddr().(*net.TCPAddr) // AddrPort accepts nil
	return addr.AddrPort().Addr().Unmap()
}
