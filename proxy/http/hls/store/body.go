package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
)

// maxHeapBody bounds a body in the heap. A longer one goes into a file, which the kernel can send
// without a copy and the garbage collector ignores.
const maxHeapBody = 64 << 10 // bytes

// body has one writer and many readers. Written bytes never change.
type body struct {
	dir string // of the file; empty: memory

	mu sync.Mutex // guards the rest
	content
	more chan struct{} // closed and replaced on any change
}

// content is a body at one moment.
type content struct {
	heap  []byte
	file  *os.File // nil: all is in heap
	size  int64    // so far
	total int64    // final size; -1: unknown
	err   error    // io.EOF once it is complete, or why it will never be
}

func (b *body) expect(size int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.total = size
	if size > 0 && size <= maxHeapBody {
		b.heap = make([]byte, 0, size)
	}
}

func (b *body) write(p []byte) (n int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.err == nil && b.file == nil && max(b.size+int64(len(p)), b.total) > maxHeapBody {
		b.err = b.spill()
	}

	switch {
	case b.err != nil:
		return 0, b.err
	case b.file == nil:
		b.heap = append(b.heap, p...)
		n = len(p)
	default:
		n, err = b.file.WriteAt(p, b.size)
	}

	b.size += int64(n)
	b.wake()
	return n, err
}

// spill moves the body to a file. b.mu is held.
func (b *body) spill() error {
	file, err := newFile(b.dir, b.total)
	if err != nil {
		return err
	}

	_, err = file.Write(b.heap)
	if err != nil {
		_ = file.Close()
		return err
	}

	b.file = file
	b.heap = nil
	return nil
}

// end ends the writing with an error or nil, and reports whether the body is complete. [ErrEvicted] fails all further reads.
func (b *body) end(err error) (isComplete bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	switch {
	case err != nil:
		b.err = err
	case b.total >= 0 && b.size != b.total:
		b.err = cmp.Or(b.err, io.ErrUnexpectedEOF)
	default:
		b.err = cmp.Or(b.err, io.EOF)
		b.total = b.size
	}

	b.wake()
	return err == nil && errors.Is(b.err, io.EOF)
}

// wake wakes the waiting readers. b.mu is held.
func (b *body) wake() {
	close(b.more)
	b.more = make(chan struct{})
}

// now returns the content, and a channel that is closed when that changes.
func (b *body) now() (content, <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.content, b.more
}

// close frees a body that has no readers.
func (b *body) close() {
	b.end(ErrEvicted)
	if last, _ := b.now(); last.file != nil {
		_ = last.file.Close()
	}
}

// bodyReader reads a body while it arrives.
type bodyReader struct {
	ctx  context.Context //nolint:containedctx // io.ReaderAt has none
	body *body
}

// await returns the content as soon as that has bytes from an offset on, or io.EOF at the end.
func (r bodyReader) await(offset int64) (content, error) {
	for {
		written, more := r.body.now()
		if offset < written.size && !errors.Is(written.err, ErrEvicted) {
			return written, nil
		}
		if written.err != nil {
			return written, written.err
		}

		select {
		case <-more:
		case <-r.ctx.Done():
			return written, context.Cause(r.ctx)
		}
	}
}

// ReadAt is for [io.SectionReader]. It returns the bytes that have arrived, and waits only if there are none.
func (r bodyReader) ReadAt(p []byte, offset int64) (int, error) {
	written, err := r.await(offset)

	switch {
	case err != nil:
		return 0, err
	case written.file == nil:
		return copy(p, written.heap[offset:]), nil
	default:
		return written.file.ReadAt(p[:min(int64(len(p)), written.size-offset)], offset)
	}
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
