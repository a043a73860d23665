package store

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"srsx/proxy/panics"
)

// Item is a body with metadata. It may still be arriving.
type Item struct {
	cache *Cache
	key   string
	body  body

	begun chan struct{} // closed once meta or err is set
	meta  any
	err   error
	stays bool // see Keep

	// Guarded by cache.mu.
	stop     context.CancelFunc // of its fetch
	element  *list.Element      // nil: removed from the cache
	readers  int
	fetching bool
	expires  time.Time
	removal  *time.Timer // see removeOnExpiry; may be nil
	cost     int64       // bytes
}

// Begin publishes the metadata and wakes the readers. size is that of the body, or -1 if unknown.
// Only the item's fetch may call it, once.
func (i *Item) Begin(meta any, size int64, ttl time.Duration) error {
	var metaSize int64
	if sized, ok := meta.(interface{ Size() int }); ok {
		metaSize = int64(sized.Size())
	}

	if max(size, metaSize) > i.cache.MaxItemSize() {
		return ErrTooLong
	}

	i.body.expect(size)
	i.meta = meta

	i.cache.mu.Lock()
	defer i.cache.mu.Unlock()

	i.expires = time.Now().Add(ttl)
	if beyond := int64(len(i.key)) + metaSize - itemCost; beyond > 0 && i.element != nil {
		i.cache.charge(i, beyond)
	}

	close(i.begun)

	return nil
}

// Keep is Begin for an item whose metadata is all that it has. Unlike other empty items, it stays after its expiry.
func (i *Item) Keep(meta any, ttl time.Duration) error {
	i.stays = true

	return i.Begin(meta, 0, ttl)
}

// Write implements io.Writer for the item's fetch.
func (i *Item) Write(b []byte) (int, error) {
	c := i.cache
	c.mu.Lock()
	switch {
	case i.element == nil:
		c.mu.Unlock()
		return 0, ErrEvicted
	case i.cost+int64(len(b)) > c.MaxItemSize()+itemCost:
		c.mu.Unlock()
		return 0, ErrTooLong
	}

	c.charge(i, int64(len(b)))
	c.mu.Unlock()
	return i.body.write(b)
}

var errNothing = errors.New("nothing was fetched")

// fill runs the item's fetch, and returns its error.
func (i *Item) fill(ctx context.Context, fetch Fetch, previous any) error {
	err := panics.Call(func() error { return fetch(ctx, i, previous) })
	i.end(err)

	return err
}

// end records the result of the fetch.
func (i *Item) end(err error) {
	c := i.cache
	c.mu.Lock()
	defer c.mu.Unlock()

	i.stop()
	i.stop = func() {} // release the first request's context and its values
	i.fetching = false
	if !i.hasBegun() {
		i.err = cmp.Or(err, errNothing)
		i.expires = time.Now().Add(errorTTL)
		close(i.begun)
		i.removeOnExpiry()
		return
	}

	isComplete := i.body.end(err)
	switch {
	case !isComplete:
		c.remove(i) // the next request retries
	case i.Size() == 0 && !i.stays:
		i.removeOnExpiry()
	}
}

// removeOnExpiry keeps errors and empty items from piling up. cache.mu is held.
func (i *Item) removeOnExpiry() {
	if i.element == nil {
		return
	}
	i.removal = time.AfterFunc(time.Until(i.expires), func() {
		i.cache.mu.Lock()
		defer i.cache.mu.Unlock()
		i.cache.remove(i)
	})
}

// isArriving is false once the body is complete, even if the fetch has yet to return. cache.mu is
// held.
func (i *Item) isArriving() bool { return i.fetching && i.Written() != i.Size() }

// isCurrent reports whether the item is being fetched or has not expired. cache.mu is held.
func (i *Item) isCurrent() bool { return i.fetching || time.Until(i.expires) > 0 }

func (i *Item) hasBegun() bool {
	select {
	case <-i.begun:
		return true
	default:
		return false
	}
}

// Rename moves the item to another key, unless an item is arriving there. Only the item's fetch may
// call it, at its end.
func (i *Item) Rename(key string) {
	c := i.cache
	c.mu.Lock()
	defer c.mu.Unlock()

	other := c.items[key]
	isTaken := other != nil && other.isArriving()
	if i.element == nil || i == other || isTaken {
		return
	}
	if other != nil {
		c.remove(other)
	}

	delete(c.items, i.key)
	i.key = key
	c.items[key] = i
}

// Expire makes the next Get fetch the item again.
func (i *Item) Expire() {
	i.cache.mu.Lock()
	defer i.cache.mu.Unlock()
	i.expires = time.Time{}
}

// Wait returns the metadata once the fetch has called Begin, or the error of the fetch or of ctx.
func (i *Item) Wait(ctx context.Context) (meta any, err error) {
	if i.hasBegun() {
		return i.meta, i.err
	}
	select {
	case <-i.begun:
		return i.meta, i.err
	case <-ctx.Done():
		return meta, fmt.Errorf("wait for fetch: %w", context.Cause(ctx))
	}
}

// Size is the length of the body in bytes, -1 if it is not known yet.
func (i *Item) Size() int64 {
	written, _ := i.body.now()
	return written.total
}

// Written is the length of the body so far, in bytes.
func (i *Item) Written() int64 {
	written, _ := i.body.now()
	return written.size
}

// NewReader returns a reader of the body. It works until the item is released or ctx ends. Seeking from the end needs
// a known length.
func (i *Item) NewReader(ctx context.Context) *io.SectionReader {
	return io.NewSectionReader(bodyReader{ctx, &i.body}, 0, i.Size()&math.MaxInt64) // -1 becomes the greatest size
}

// Release ends the use of an item.
func (i *Item) Release() {
	c := i.cache
	c.mu.Lock()
	defer c.mu.Unlock()

	i.readers--
	if i.readers > 0 {
		return
	}
	if i.isArriving() {
		i.stop()
		c.remove(i)
	}

	if i.element == nil {
		i.body.close()
	}
}
