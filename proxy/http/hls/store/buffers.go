package store

import (
	"math/bits"
	"sync"

	"golang.org/x/sys/unix"
)

// buffers lends memory outside Go's heap, which would grow to twice its live data. Using a buffer again saves the
// kernel the work of clearing and freeing its pages.
//
// The next user writes over a buffer, so it must never go to sendfile or splice: a socket holds those pages until
// they are acknowledged. It is safe for concurrent use.
type buffers struct {
	limit int // of idle, in bytes

	mu   sync.Mutex       // guards the rest
	free map[int][][]byte // by size
	idle int              // bytes in free
}

// roundUp returns one of eight sizes between two powers of two, so that similar segments share their buffers.
func roundUp(size int) int {
	step := 1 << max(bits.Len(uint(size))-4, 0)

	return (size + step - 1) / step * step
}

// take returns a buffer of at least size bytes, or nil if the system has no memory.
func (b *buffers) take(size int) []byte {
	size = roundUp(size)

	buffer := b.takeFree(size)
	if buffer == nil {
		buffer, _ = unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	}

	return buffer
}

func (b *buffers) takeFree(size int) []byte {
	b.mu.Lock()
	defer b.mu.Unlock()

	free := b.free[size]
	if len(free) == 0 {
		return nil
	}

	b.free[size] = free[:len(free)-1]
	b.idle -= size

	return free[len(free)-1]
}

// giveBack ends the use of a result of take.
func (b *buffers) giveBack(buffer []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.idle+len(buffer) > b.limit {
		_ = unix.Munmap(buffer) // cannot fail
		return
	}

	if b.free == nil {
		b.free = make(map[int][][]byte)
	}

	b.free[len(buffer)] = append(b.free[len(buffer)], buffer)
	b.idle += len(buffer)
}

// trim gives the idle buffers back to the system.
func (b *buffers) trim() {
	b.mu.Lock()
	defer b.mu.Unlock()

	for _, free := range b.free {
		for _, buffer := range free {
			_ = unix.Munmap(buffer) // cannot fail
		}
	}

	b.free = nil
	b.idle = 0
}
