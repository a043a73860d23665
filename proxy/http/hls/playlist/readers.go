package playlist

import (
	"bufio"
	"sync"
)

// Readers is a pool of readers that buffer [MaxLine] bytes. The zero value is ready for concurrent use.
type Readers struct{ pool sync.Pool }

// Get returns a reader, which the caller must reset.
func (r *Readers) Get() *bufio.Reader {
	if in, ok := r.pool.Get().(*bufio.Reader); ok {
		return in
	}
	return bufio.NewReaderSize(nil, MaxLine)
}

// Put takes back the result of Get.
func (r *Readers) Put(in *bufio.Reader) { r.pool.Put(in) }
