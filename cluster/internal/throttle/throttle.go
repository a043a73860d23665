// Package throttle keeps a recurring problem from flooding the log.
package throttle

import (
	"maps"
	"sync"
	"time"
)

// maxKeys bounds both memory and the lines per interval, since remote hosts choose the keys.
const maxKeys = 64

// Throttle allows each key once per interval. It is safe for concurrent use.
type Throttle struct {
	interval time.Duration

	mu      sync.Mutex
	allowed map[string]time.Time
}

// New returns an empty Throttle.
func New(interval time.Duration) *Throttle {
	return &Throttle{interval: interval, allowed: make(map[string]time.Time)}
}

// Allow reports whether key may be logged now.
func (t *Throttle) Allow(key string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(t.allowed, func(_ string, at time.Time) bool { return now.Sub(at) >= t.interval })
	if _, recent := t.allowed[key]; recent || len(t.allowed) >= maxKeys {
		return false
	}
	t.allowed[key] = now
	return true
}
