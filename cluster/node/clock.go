package node

import (
	"sync"
	"time"

	"srsx/fsm"
)

// entryClock gives new entries their timestamps; see [fsm.LogClock].
type entryClock struct {
	machine *machine
	started time.Time

	mu   sync.Mutex
	pace fsm.LogClock // guarded by mu
}

func (c *entryClock) now() time.Time {
	var agreed time.Time
	c.machine.view(func(s *fsm.State) { agreed = s.Now() })
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pace.Now(agreed, time.Now(), time.Since(c.started))
}
