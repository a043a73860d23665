package store

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
)

// maxHeapBody bounds a body in the heap. A longer one goes into a file, which the kernel can send
// without a copy and the garbage collector ignores, or into a buffer; see [Item.useBuffer].
const maxHeapBody = 64 << 10 // bytes

// body is the bytes of an item so far. Written bytes never change, so a reader takes a copy of this value.
type body struct {
	heap  []byte   // or the start of the item's buffer
	file  *os.File // nil: all is in heap
	size  int64    // so far
	total int64    // final size; -1: unknown
}

// spare returns the memory that the next bytes will take, so that they can be read into it without a copy.
func (b *body) spare() []byte { return b.heap[len(b.heap):cap(b.heap)] }

// append adds bytes. dir is for the file of a long body; empty: memory.
func (b *body) append(p []byte, dir string) (err error) {
	if spare := b.spare(); len(p) > 0 && len(spare) > 0 && &p[0] == &spare[0] {
		b.heap = b.heap[:len(b.heap)+len(p)]
		b.size += int64(len(p))

		return nil
	}

	needed := max(b.size+int64(len(p)), b.total)
	if needed <= int64(max(maxHeapBody, cap(b.heap))) {
		b.heap = append(slices.Grow(b.heap, int(needed-b.size)), p...)
		b.size += int64(len(p))

		return nil
	}

	if b.file == nil {
		b.file, err = newFile(dir, b.total)
		if err != nil {
			return err
		}

		_, err = b.file.WriteAt(b.heap, 0)
		if err != nil {
			return errors.Join(err, b.file.Close())
		}

		b.heap = nil
	}

	n, err := b.file.WriteAt(p, b.size)
	b.size += int64(n)

	return err
}

// bodyReader reads a body while it arrives.
type bodyReader struct {
	ctx  context.Context //nolint:containedctx // io.ReaderAt has none
	item *Item
}

// ReadAt is for [io.SectionReader]. It returns the bytes that have arrived, and waits only if there are none.
func (r bodyReader) ReadAt(p []byte, offset int64) (int, error) {
	written, err := r.item.await(r.ctx, offset)

	switch {
	case err != nil:
		return 0, err
	case written.file == nil:
		return r.item.copyIfHeld(p, written.heap[offset:])
	default:
		return written.file.ReadAt(p[:min(int64(len(p)), written.size-offset)], offset)
	}
}

// copyIfHeld copies a part of the body unless its buffer may be gone. For several ranges, [net/http.ServeContent] reads in
// a goroutine that can outlast the request.
func (i *Item) copyIfHeld(to, part []byte) (int, error) {
	i.cache.mu.Lock()
	defer i.cache.mu.Unlock()

	if i.readers == 0 {
		return 0, os.ErrClosed
	}

	return copy(to, part), nil
}

// newTemporary creates a file in dir and unlinks it.
func newTemporary(dir string) (*os.File, error) {
	file, err := os.CreateTemp(dir, "srsx-cache-*")
	if err != nil {
		return nil, fmt.Errorf("get a file for the cache: %w", err)
	}

	err = os.Remove(file.Name())
	if err != nil {
		_ = file.Close()
		return nil, fmt.Errorf("get a file for the cache: %w", err)
	}
	return file, nil
}
