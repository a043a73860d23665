package node

import (
	"sync"
	"time"

	"srsx/fsm"
)

// entryClock gives new entries their timestamps; see [fsm.LogClock]. A follower sets it by the leader's
// entries, so the log's time does not jump when a peer with another wall clock takes over.
type entryClock struct {
	machine   *machine
	transport *retryingTransport
	started   time.Time

	mu   sync.Mutex // guards all below
	pace fsm.LogClock
	// followed is the local time up to which entries have been looked at. It is zero until this peer has
	// caught up, because the entries before that may be days old.
	followed time.Time
}

func (c *entryClock) now() time.Time {
	agreed, appliedAt := c.machine.lastTime()

	c.mu.Lock()
	defer c.mu.Unlock()

	if !c.followed.IsZero() && appliedAt.After(c.followed) {
		c.followed = appliedAt
		if !c.transport.leads() { // a leader would lose the time that each commit takes
			c.pace.Set(agreed, appliedAt.Sub(c.started))
		}
	}

	return c.pace.Now(agreed, time.Now(), time.Since(c.started))
}

// noteCaughtUp says that all further entries are new.
func (c *entryClock) noteCaughtUp() {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.followed.IsZero() {
		c.followed = time.Now()
	}
}
