package srs

import (
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// memo remembers results for a time. Callers with the same key share one call.
type memo[K comparable, V any] struct {
	ttl     time.Duration
	mu      sync.Mutex
	results simplelru.LRUCache[K, *result[V]] // guarded by mu
}

type result[V any] struct {
	once    sync.Once
	value   V
	expires time.Time // guarded by memo.mu
}

func newMemo[K comparable, V any](ttl time.Duration) *memo[K, V] {
	results, _ := simplelru.NewLRU[K, *result[V]](maxRemembered, nil) // fails only without a size
	return &memo[K, V]{ttl: ttl, results: results}
}

// get returns the result of call. One that is not final is remembered only briefly.
func (m *memo[K, V]) get(key K, call func() (value V, final bool)) V {
	m.mu.Lock()
	r, found := m.results.Get(key)
	if !found || time.Now().After(r.expires) {
		r = &result[V]{expires: time.Now().Add(m.ttl)}
		m.results.Add(key, r)
	}
	m.mu.Unlock()
	r.once.Do(func() {
		var final bool
		r.value, final = call()
		if !final {
			m.mu.Lock()
			defer m.mu.Unlock()
			r.expires = time.Now().Add(min(m.ttl, stepTimeout))
		}
	})
	return r.value
}
