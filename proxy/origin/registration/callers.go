package registration

import (
	"maps"
	"net/netip"
	"sync"

	"srsx/lb"
)

// callers remembers each origin's source address, which differs from its IP behind NAT.
type callers struct {
	mu      sync.Mutex
	known   map[lb.OriginID]netip.Addr // guarded by mu
	pruneAt int                        // guarded by mu; the size at which removed origins are dropped
}

func (c *callers) of(id lb.OriginID) netip.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.known[id]
}

func (c *callers) remember(id lb.OriginID, addr netip.Addr, known func(lb.OriginID) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.known == nil {
		c.known = make(map[lb.OriginID]netip.Addr)
		c.pruneAt = 64
	}
	if len(c.known) >= c.pruneAt {
		maps.DeleteFunc(c.known, func(id lb.OriginID, _ netip.Addr) bool { return !known(id) })
		c.pruneAt = max(c.pruneAt, 2*len(c.known))
	}
	c.known[id] = addr
}
