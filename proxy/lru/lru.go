// Package lru has the cache that drops the least recently used entry when it is full.
//
// It hides hashicorp/golang-lru behind an interface. The compiler builds the methods of a generic type
// again in each package that can reach that type through the fields of an imported struct.
package lru

import library "github.com/hashicorp/golang-lru/v2"

// Cache is safe for concurrent use. Only Get and the methods that add an entry count as a use.
type Cache[K comparable, V any] interface {
	Add(key K, value V) (evicted bool)
	PeekOrAdd(key K, value V) (previous V, found, evicted bool)
	ContainsOrAdd(key K, value V) (found, evicted bool)
	Get(key K) (value V, found bool)
	Peek(key K) (value V, found bool)
	Contains(key K) bool
	Remove(key K) (found bool)
	Purge()
	Keys() []K   // oldest first
	Values() []V // oldest first
	Len() int
}

// New returns a cache for size entries, and at least for one.
func New[K comparable, V any](size int) Cache[K, V] {
	cache, _ := library.New[K, V](max(size, 1)) // fails only for a size below 1

	return cache
}
