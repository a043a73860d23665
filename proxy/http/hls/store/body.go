package store

import (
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

	// mu guards the rest.
	mu     sync.Mutex
	heap   []byte
	file   *os.File // nil: all is in heap
	size   int64    // so far
	total  int64    // final size; -1: unknown
	ended  bool
	err    error         // why it is incomplete
	more   chan struct{} // closed on any change; nil: no reader waits
	closed bool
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

	if b.closed {
		return 0, os.ErrClosed
	}
	if b.file == nil && max(b.size+int64(len(p)), b.total) > maxHeapBody {
		err = b.spill()
		if err != nil {
			return 0, err
		}
	}

	if b.file == nil {
		b.heap = append(b.heap, p...)
		n = len(p)
	} else {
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

// end marks the end of writing. It returns an error if the body is incomplete.
func (b *body) end(err error) error {
	b.mu.Lock()
	defer b.mu.Unlock()

	switch {
	case b.ended:
		return b.err
	case err == nil && b.total >= 0 && b.size != b.total:
		err = io.ErrUnexpectedEOF
	}

	b.ended = true
	b.err = err
	if err == nil {
		b.total = b.size
	}

	b.wake()
	return err
}

// evict fails all further reads.
func (b *body) evict() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ended = true
	b.err = ErrEvicted
	b.wake()
}

// wake wakes the waiting readers. b.mu is held.
func (b *body) wake() {
	if b.more != nil {
		close(b.more)
		b.more = nil
	}
}

// sizes returns the bytes so far, and the final size or -1.
func (b *body) sizes() (size, total int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.size, b.total
}

// close frees a body that has no readers.
func (b *body) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	if b.file != nil {
		_ = b.file.Close()
	}
}

// Piece is a part of a body: read-only bytes, or a range of a file.
type Piece struct {
	Bytes []byte

	File   *os.File // nil: they are in Bytes
	Offset int64
	Size   int64
}

// wait returns the bytes from an offset on, as soon as there are some, or io.EOF at the end.
func (b *body) wait(ctx context.Context, offset int64) (Piece, error) {
	for {
		piece, more, err := b.poll(offset)
		if more == nil {
			return piece, err
		}

		select {
		case <-more:
		case <-ctx.Done():
			return Piece{}, context.Cause(ctx)
		}
	}
}

// poll is wait without blocking. If more is not nil, poll again once it is closed.
func (b *body) poll(offset int64) (p Piece, more <-chan struct{}, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	switch {
	case errors.Is(b.err, ErrEvicted):
		return p, nil, b.err
	case offset < b.size && b.file == nil:
		return Piece{Bytes: b.heap[offset:], Size: b.size - offset}, nil, nil
	case offset < b.size:
		return Piece{File: b.file, Offset: offset, Size: b.size - offset}, nil, nil
	case b.err != nil:
		return p, nil, b.err
	case b.ended:
		return p, nil, io.EOF
	}

	if b.more == nil {
		b.more = make(chan struct{})
	}
	return p, b.more, nil
}

// BodyReader reads a body while it arrives. Seeking from the end needs a known length.
type BodyReader struct {
	ctx  context.Context //nolint:containedctx // io.Reader has none
	body *body

	at int64
}

// Next consumes up to limit bytes. It waits until there are some.
func (r *BodyReader) Next(limit int64) (Piece, error) {
	piece, err := r.body.wait(r.ctx, r.at)
	piece.Size = min(piece.Size, limit)
	r.at += piece.Size
	if piece.File == nil {
		piece.Bytes = piece.Bytes[:piece.Size]
	}
	return piece, err
}

// Read implements io.Reader.
func (r *BodyReader) Read(p []byte) (n int, err error) {
	piece, err := r.Next(int64(len(p)))
	switch {
	case err != nil:
		return 0, err
	case piece.File == nil:
		n = copy(p, piece.Bytes)
	default:
		n, err = piece.File.ReadAt(p[:piece.Size], piece.Offset)
	}
	return n, err
}

var errSeek = errors.New("seek in a body of unknown length, or before its start")

// Seek implements io.Seeker.
func (r *BodyReader) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += r.at
	case io.SeekEnd:
		_, total := r.body.sizes()
		if total < 0 {
			return 0, errSeek
		}
		offset += total
	}

	if offset < 0 {
		return 0, errSeek
	}

	r.at = offset
	return offset, nil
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
