package store

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"io"
	"math"
	"time"

	"srsx/proxy/panics"
)

// Item is a body with metadata. It may still be arriving.
type Item struct {
	cache *Cache
	stays bool // see Keep

	// Guarded by cache.mu.
	content
	key      string
	stop     context.CancelFunc // of its fetch
	element  *list.Element      // nil: removed from the cache
	readers  int
	fetching bool
	expires  time.Time
	removal  *time.Timer // see removeOnExpiry; may be nil
	cost     int64       // bytes
	buffer   []byte      // see useBuffer; may be nil
}

// content is an item at one moment.
type content struct {
	body

	meta    any           // nil before Begin
	err     error         // io.EOF once it is complete, or why it will never be
	changed chan struct{} // closed when there is newer content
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

	i.cache.mu.Lock()
	defer i.cache.mu.Unlock()

	i.meta = meta
	i.total = size
	i.expires = time.Now().Add(ttl)
	if beyond := int64(len(i.key)) + metaSize - itemCost; beyond > 0 && i.element != nil {
		i.cache.charge(i, beyond)
	}

	i.wake()

	return nil
}

// Keep is Begin for an item whose metadata is all that it has. Unlike other empty items, it stays after its expiry.
func (i *Item) Keep(meta any, ttl time.Duration) error {
	i.stays = true

	return i.Begin(meta, 0, ttl)
}

// Write implements io.Writer for the item's fetch.
func (i *Item) Write(p []byte) (int, error) {
	c := i.cache
	grown := i.now().body
	if grown.size+int64(len(p)) > c.MaxItemSize() {
		return 0, ErrTooLong
	}

	err := grown.append(p, c.Dir) // without the lock, because a disk may be slow

	c.mu.Lock()
	defer c.mu.Unlock()

	i.body = grown
	if err != nil || i.element == nil {
		return 0, cmp.Or(err, ErrEvicted)
	}

	if i.buffer == nil {
		c.charge(i, int64(len(p)))
	}

	i.wake()

	return len(p), nil
}

// useBuffer makes a body of some bytes go into reused memory, and not into a file. That is cheaper to fill, but each
// reader costs a copy. Only a fetch of [Cache.Put] may call it, which holds the item until its end.
func (i *Item) useBuffer(size int64) {
	c := i.cache
	if size <= maxHeapBody || size > c.MaxItemSize() {
		return
	}

	buffer := c.buffers.take(int(size))

	c.mu.Lock()
	defer c.mu.Unlock()

	i.buffer = buffer
	i.heap = buffer[:0]
	if i.element != nil {
		c.charge(i, int64(len(buffer)))
	}
}

// readFrom writes a body up to its end. scratch is for bytes that cannot be read straight into their place.
func (i *Item) readFrom(from io.Reader, scratch []byte) error {
	for {
		written := i.now().body
		into := written.spare()
		if len(into) == 0 {
			into = scratch
		}

		n, readErr := from.Read(into)

		_, err := i.Write(into[:n])
		if err != nil || errors.Is(readErr, io.EOF) {
			return err
		}
		if readErr != nil {
			return readErr
		}
	}
}

// fill runs the item's fetch, and records and returns its error.
func (i *Item) fill(ctx context.Context, fetch Fetch, previous any) error {
	err := panics.Call(func() error { return fetch(ctx, i, previous) })

	i.cache.mu.Lock()
	defer i.cache.mu.Unlock()

	i.stop()
	i.stop = func() {} // release the first request's context and its values
	i.fetching = false

	isWhole := i.meta != nil && (i.total < 0 || i.size == i.total)
	if err == nil && isWhole {
		i.total = i.size
		i.err = cmp.Or(i.err, io.EOF)
	}

	i.err = cmp.Or(i.err, err, io.ErrUnexpectedEOF)
	i.wake()

	switch {
	case i.meta == nil:
		i.expires = time.Now().Add(errorTTL)
		i.removeOnExpiry()
	case err != nil || !isWhole:
		i.cache.remove(i) // the next request retries
	case i.size == 0 && !i.stays:
		i.removeOnExpiry()
	}

	return err
}

// wake wakes the waiting readers. cache.mu is held.
func (i *Item) wake() {
	close(i.changed)
	i.changed = make(chan struct{})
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
func (i *Item) isArriving() bool { return i.fetching && i.size != i.total }

// isCurrent reports whether the item is being fetched or has not expired. cache.mu is held.
func (i *Item) isCurrent() bool { return i.fetching || time.Until(i.expires) > 0 }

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
	begun, err := i.await(ctx, -1)
	if begun.meta == nil {
		return nil, err
	}

	return begun.meta, nil
}

// await returns the content as soon as that has bytes from an offset on, or io.EOF at the end.
func (i *Item) await(ctx context.Context, offset int64) (content, error) {
	for {
		written := i.now()
		if written.meta != nil && offset < written.size && !errors.Is(written.err, ErrEvicted) {
			return written, nil
		}
		if written.err != nil {
			return written, written.err
		}

		select {
		case <-written.changed:
		case <-ctx.Done():
			return written, context.Cause(ctx)
		}
	}
}

func (i *Item) now() content {
	i.cache.mu.Lock()
	defer i.cache.mu.Unlock()

	return i.content
}

// Size is the length of the body in bytes, -1 if it is not known yet.
func (i *Item) Size() int64 { return i.now().total }

// NewReader returns a reader of the body. It works until the item is released or ctx ends. Seeking from the end needs
// a known length.
func (i *Item) NewReader(ctx context.Context) *io.SectionReader {
	return io.NewSectionReader(bodyReader{ctx, i}, 0, i.Size()&math.MaxInt64) // -1 becomes the greatest size
}

// Release ends the use of an item.
func (i *Item) Release() {
	c := i.cache
	c.mu.Lock()
	defer c.mu.Unlock()

	i.readers--
	if i.readers == 0 && (i.isArriving() || i.element == nil) {
		i.stop()
		c.remove(i)
	}
}
