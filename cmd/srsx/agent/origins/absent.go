package origins

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"srsx/lb/replicated"
)

// Absent has the hosts whose origins a single peer knew before its restart, and that have not registered since. After
// a power cut they may boot later than the peer. The zero value is empty. It is safe for concurrent use.
type Absent struct {
	mu    sync.Mutex
	hosts []netip.Addr
	until time.Time
}

// Has reports whether the origin of a host is still expected.
func (a *Absent) Has(host netip.Addr) bool { return slices.Contains(a.except(nil), host) }

// expect waits for hosts as long as a running peer keeps an origin that is down. ttl is -origin-ttl.
func (a *Absent) expect(hosts []netip.Addr, ttl time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.hosts = hosts
	a.until = time.Now().Add(replicated.ForgetAfterTTLs * ttl)
}

// except forgets the hosts that are back, and returns the others.
func (a *Absent) except(back []netip.Addr) []netip.Addr {
	a.mu.Lock()
	defer a.mu.Unlock()

	if time.Now().After(a.until) {
		return nil
	}

	a.hosts = slices.DeleteFunc(a.hosts, func(host netip.Addr) bool { return slices.Contains(back, host) })

	return slices.Clone(a.hosts)
}
