package gate

import (
	"sync"
	"time"

	"srsx/proxy/gate/show"
)

const (
	// longOutage is about the time after which the leader misses an encoder, and after which a silent one is lost.
	longOutage = 10 * time.Second
	// staleLogTime is how long the log may still name a dead encoder after such an outage. One leader needs 9 s.
	staleLogTime = 30 * time.Second
)

// contact remembers when this peer was without the log. It is safe for concurrent use. The gate's jobs keep it current.
type contact struct {
	started time.Time
	check   func() error // returns nil while the log works

	mu        sync.Mutex
	lostSince time.Time // zero while it works
	outageAt  time.Time // the last moment of a long outage
}

// lostAt returns since when this peer has been without the log, or zero.
func (c *contact) lostAt() time.Time {
	isLost := c.check() != nil

	c.mu.Lock()
	defer c.mu.Unlock()

	now := time.Now()

	switch {
	case !isLost:
		c.lostSince = time.Time{}
	case c.lostSince.IsZero():
		c.lostSince = now
	case now.Sub(c.lostSince) > longOutage:
		c.outageAt = now
	}

	return c.lostSince
}

// lastOutage returns the end of the last long outage. The time before this process counts as one.
func (c *contact) lastOutage() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.outageAt.IsZero() {
		return c.started
	}

	return c.outageAt
}

// mayBeStale reports whether a show may count as on air although its encoder has left long ago, as after a power cut
// of all peers. A single peer keeps no placement through a restart.
func (g *Gate) mayBeStale(of show.Show) bool {
	outage := g.contact.lastOutage()

	return !g.config.Group.IsSingle() && time.Since(outage) < staleLogTime && of.Began.Before(outage)
}
