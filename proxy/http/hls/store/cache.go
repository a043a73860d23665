package store

import (
	"container/list"
	"context"
	"errors"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// Errors of an item, besides those of its fetch.
var (
	ErrTooLong = errors.New("item is too long for the cache")
	ErrEvicted = errors.New("item was evicted from a full cache")
)

const (
	// One item may take 1/itemShare of the cache. Ten seconds at 25 Mbit/s are an eighth of 256 MB.
	itemShare = 4
	itemCost  = 1 << 10 // bytes of an item besides its body, unless key and metadata take more
	// Buffers that wait for their next use may take 1/idleShare of the size, beside it.
	idleShare = 32
	// errorTTL is how long a failed fetch is cached, so that a burst of retries costs one fetch.
	errorTTL = time.Second
)

// Space configures a [Cache].
type Space struct {
	Size int64  // bytes
	Dir  string // for long bodies; default: memory
}

// Cache is a size-bounded LRU cache that coalesces fetches. The first request for a key starts a fetch, and all
// requests read the body while it arrives. Items without readers are evicted first. It knows nothing of HTTP.
//
// If the metadata of an item has a method Size() int, those bytes count towards
// the cache's size. It is safe for concurrent use. Call Close at the end.
type Cache struct {
	Space

	fetching sync.WaitGroup
	buffers  buffers

	// mu guards the rest, and all items.
	mu    sync.Mutex
	items map[string]*Item
	lru   list.List // of *Item, most recently used first
	used  int64     // bytes
	aside int64     // bytes; see SetAside
}

// NewCache returns an empty cache.
func NewCache(config Space) *Cache {
	return &Cache{Space: config, buffers: buffers{limit: int(config.Size / idleShare)}, items: make(map[string]*Item)}
}

// MaxItemSize returns the limit for one body, in bytes.
func (c *Cache) MaxItemSize() int64 { return c.Size / itemShare }

// Used returns the size of all items, in bytes.
func (c *Cache) Used() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.used
}

// SetAside keeps a part of the size free for memory outside the cache, and evicts items for that.
func (c *Cache) SetAside(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.aside = bytes
	c.evict(nil)
}

// Costs sums the items' sizes by the stream of their metadata.
func (c *Cache) Costs(streamOf func(meta any) lb.Stream) map[lb.Stream]int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	costs := make(map[lb.Stream]int64)
	for _, item := range c.items {
		if item.meta != nil {
			costs[streamOf(item.meta)] += item.cost
		}
	}
	return costs
}

// Fetch fills an item: it calls Begin and then writes the body. Its context ends when the item has
// no readers left. previous is the metadata of the expired item with that key, or nil.
type Fetch func(ctx context.Context, item *Item, previous any) error

// Get returns a fresh or arriving item, or else starts a fetch, for a viewer of a stream. The caller must Release the item.
func (c *Cache) Get(ctx context.Context, permit *proxy.Permit, of lb.Stream, key string, fetch Fetch) (item *Item, found bool) {
	permit.RequireViewer(of)

	c.mu.Lock()
	defer c.mu.Unlock()

	old := c.items[key]
	if old != nil && old.isCurrent() {
		old.readers++
		c.lru.MoveToFront(old.element)
		return old, true
	}

	var previous any
	if old != nil {
		previous = old.meta
		c.remove(old)
	}

	fetching, stop := context.WithCancel(context.WithoutCancel(ctx)) // others may wait for it
	added := c.add(key, stop)
	c.fetching.Go(func() { _ = added.fill(fetching, fetch, previous) }) // the item has the error

	return added, false
}

// Find returns a complete item, even an expired one. The caller must Release it.
func (c *Cache) Find(permit *proxy.Permit, of lb.Stream, key string) (item *Item, found bool) {
	permit.RequireViewer(of)

	return c.find(key)
}

func (c *Cache) find(key string) (item *Item, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	item = c.items[key]
	if item == nil || item.isArriving() || item.meta == nil {
		return nil, false
	}
	item.readers++
	c.lru.MoveToFront(item.element)
	return item, true
}

// Put runs a fetch for Find, under a key that is not in use, and returns its error. An empty body is not kept.
func (c *Cache) Put(ctx context.Context, key string, fetch Fetch) error {
	c.mu.Lock()
	item := c.add(key, func() {})
	c.mu.Unlock()

	defer item.Release()

	return item.fill(ctx, fetch, nil)
}

// Remove takes an item out of the cache, if it is there. Its readers may go on.
func (c *Cache) Remove(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if item := c.items[key]; item != nil {
		c.remove(item)
	}
}

// add returns a new item with one reader. c.mu is held.
func (c *Cache) add(key string, stop context.CancelFunc) *Item {
	item := &Item{cache: c, key: key, readers: 1, fetching: true, stop: stop}
	item.total = -1
	item.changed = make(chan struct{})

	c.items[key] = item
	item.element = c.lru.PushFront(item)
	c.charge(item, itemCost)

	return item
}

// charge adds bytes to an item's cost and evicts items to make room. c.mu is held.
func (c *Cache) charge(item *Item, bytes int64) {
	item.cost += bytes
	c.used += bytes
	c.evict(item)
}

// evict removes items until the rest fit. growing may be nil. c.mu is held.
func (c *Cache) evict(growing *Item) {
	for c.used > 0 && c.used+c.aside > c.Size {
		victim := c.victim(growing)
		victim.stop()
		victim.err = ErrEvicted
		victim.wake()
		c.remove(victim)
	}
}

// victim returns the least recently used item, preferably one without readers. It returns the
// growing item only if there is no other. c.mu is held.
func (c *Cache) victim(growing *Item) *Item {
	oldest := growing
	for element := c.lru.Back(); element != nil; element = element.Prev() {
		item := element.Value.(*Item) //nolint:errcheck // the list holds nothing else
		if item.readers == 0 {
			return item
		}

		if oldest == growing {
			oldest = item
		}
	}
	return oldest
}

// remove takes an item out of the cache, if it is there. Its readers may go on. c.mu is
// held.
func (c *Cache) remove(item *Item) {
	if item.readers == 0 {
		c.freeBody(item)
	}
	if item.element == nil {
		return
	}
	if item.removal != nil {
		item.removal.Stop() // or the timer keeps the item in memory
	}

	c.lru.Remove(item.element)
	item.element = nil
	delete(c.items, item.key)
	c.used -= item.cost
}

// freeBody may be called twice. c.mu is held.
func (c *Cache) freeBody(item *Item) {
	_ = item.file.Close() // it may be nil, or closed

	if item.buffer != nil {
		c.buffers.giveBack(item.buffer)
		item.buffer = nil
		item.body = body{}
	}
}

// Close ends all fetches and frees all items. They must have no readers.
func (c *Cache) Close() {
	c.SetAside(c.Size)
	c.fetching.Wait()
	c.buffers.trim()
}
