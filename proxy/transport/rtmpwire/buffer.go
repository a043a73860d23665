package rtmpwire

import (
	"math/bits"
	"sync"
)

// A [Decoder] and an [Encoder] borrow their buffers, so that a connection at rest has none. There
// is one pool for each power of two. A message that waits for its last chunk then holds little more
// than its own size.
const (
	minBufferBits = 10 // 1 KiB
	maxBufferBits = 19 // 512 KiB: a whole read of the relay, with new headers
)

var pools [maxBufferBits - minBufferBits + 1]sync.Pool //nolint:gochecknoglobals // a cache

// buffer is borrowed memory. nil is an empty buffer.
type buffer struct{ bytes []byte }

func poolOf(size int) int { return max(bits.Len(uint(size-1)), minBufferBits) - minBufferBits }

// grown returns a buffer with the same bytes and room for size in all. b must not be used again.
func (b *buffer) grown(size int) *buffer {
	if b != nil && cap(b.bytes) >= size {
		return b
	}
	var larger *buffer
	pool := poolOf(size)
	if pool < len(pools) {
		larger, _ = pools[pool].Get().(*buffer)
	}
	if larger == nil {
		larger = &buffer{make([]byte, 0, 1<<(pool+minBufferBits))}
	}
	if b != nil {
		larger.bytes = append(larger.bytes, b.bytes...)
		b.release()
	}
	return larger
}

func (b *buffer) release() {
	if b == nil {
		return
	}
	if pool := poolOf(cap(b.bytes)); pool < len(pools) {
		b.bytes = b.bytes[:0]
		pools[pool].Put(b)
	}
}
