package redislog

import (
	"sync"
	"time"

	"srsx/fsm"
)

// logClock is this peer's estimate of the log's time. It starts at the clock of Redis and slews towards it, but
// does not follow its steps. It is safe for concurrent use.
type logClock struct {
	started time.Time

	mu      sync.Mutex // guards all below
	pace    fsm.LogClock
	redis   time.Time // in the last reply; zero: none yet
	heardAt time.Time // local time of that reply
}

func (c *logClock) hear(redis time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.redis = redis
	c.heardAt = time.Now()
}

// now is never before agreed, once Redis has answered. Until then it is this peer's wall clock.
func (c *logClock) now(agreed time.Time) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.redis.IsZero() {
		return time.Now()
	}

	return c.pace.Now(agreed, c.redis.Add(time.Since(c.heardAt)), time.Since(c.started))
}
