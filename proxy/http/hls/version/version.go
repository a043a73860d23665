// Package version lets all viewers of a playlist share the work on each version of it.
//
// An origin may write a viewer's session or token into each URI, so no two viewers get the same text. A
// [Cache] therefore puts a placeholder there. It finds a result by the whole text that remains, so a
// viewer gets nothing that its own response from the origin did not have.
package version

import (
	"sync"
	"time"
)

const (
	// MaxText bounds a playlist that is shared, in bytes: four hours of two-second segments.
	MaxText = 256 << 10

	maxMemory = 8 << 20 // bytes of one cache
	entryCost = 512     // bytes, beside its text and its result
	maxAge    = 10 * time.Second
)

// Cache holds a result V for each text and scope S. The scope must have everything else that the result
// depends on. Versions are soon outdated, so the cache drops all of them when it is full, and every ten
// seconds. The zero value is ready for concurrent use.
type Cache[S comparable, V any] struct {
	mu      sync.RWMutex // guards the rest
	results map[key[S]]V
	used    int // bytes
	swept   time.Time
}

type key[S comparable] struct {
	scope S
	text  string
}

// Get returns the result for a playlist, and the viewer's own part of it for [Fill]. For a new version it calls
// build, which also returns the size of its result and scope in bytes. Concurrent requests may each build it.
// A text beyond [MaxText] is built each time, as it is.
func (c *Cache[S, V]) Get(scope S, text []byte, build func(common string) (V, int)) (result V, own string) {
	if len(text) > MaxText {
		result, _ = build(string(text))
		return result, ""
	}

	common, own := split(make([]byte, 0, 1<<10), text)

	c.mu.RLock()
	result, found := c.results[key[S]{scope, string(common)}]
	c.mu.RUnlock()
	if found {
		return result, own
	}

	name := key[S]{scope, string(common)}
	result, size := build(name.text)
	c.add(name, result, entryCost+len(common)+size)
	return result, own
}

func (c *Cache[S, V]) add(name key[S], result V, size int) {
	if size > maxMemory/2 {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.results == nil || c.used+size > maxMemory {
		c.results = make(map[key[S]]V)
		c.used = 0
	}

	c.results[name] = result
	c.used += size
}

// Sweep frees the memory of old versions. Calling it often is cheap.
func (c *Cache[S, V]) Sweep(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if now.Sub(c.swept) >= maxAge {
		c.results = nil
		c.swept = now
	}
}
