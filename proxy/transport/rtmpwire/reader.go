package rtmpwire

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
)

// Errors of the chunk reader. Each ends the connection.
var (
	ErrChunkSize    = errors.New("chunk size out of range")
	ErrChunkStreams = errors.New("too many chunk streams")
	ErrFirstChunk   = errors.New("chunk stream starts without a full header")
	ErrMessageSize  = errors.New("message is too large")
	ErrInterleaved  = errors.New("message starts before the last one on its chunk stream is complete")
)

// Limits of one connection.
const (
	MaxMessage       = 1<<24 - 1 // bytes: the length field has 24 bits
	maxChunkStreams  = 64        // peers use fewer than ten
	maxPartial       = 20 << 20  // bytes in incomplete messages
	maxSpare         = 256 << 10 // largest buffer that is reused; most frames fit
	defaultChunkSize = 128       // bytes
	extended         = 0xffffff
)

// Reader reads messages from chunks. It is not safe for concurrent use.
type Reader struct {
	r       *bufio.Reader
	chunks  chunkParser
	limit   int     // bytes of a message
	message Message // the last one returned
	spare   []byte  // a body buffer to reuse
	partial int     // bytes in incomplete messages
	total   uint64  // bytes read, for acknowledgements
}

// NewReader returns a reader with the protocol's initial chunk size.
func NewReader(r *bufio.Reader) *Reader {
	return &Reader{r: r, limit: MaxMessage, chunks: chunkParser{size: defaultChunkSize}}
}

// SetLimit bounds the message size. A longer message fails at its header.
func (r *Reader) SetLimit(n int) { r.limit = min(n, MaxMessage) }

// SetChunkSize applies a Set Chunk Size message.
func (r *Reader) SetChunkSize(n uint32) error { return r.chunks.setSize(n) }

// Abort drops the partial message of a chunk stream (RTMP 1.0 section 5.4.2).
func (r *Reader) Abort(csid uint32) {
	if cs := r.chunks.find(csid); cs != nil {
		r.partial -= cs.received
		cs.received = 0
		cs.message.Body = nil
	}
}

// Read returns the next message. The caller may change it; it is valid until the next call.
func (r *Reader) Read() (*Message, error) {
	if n := cap(r.message.Body); n > cap(r.spare) && n <= maxSpare {
		r.spare = r.message.Body[:0]
	}
	r.message.Body = nil
	for {
		cs, err := r.header()
		if err != nil {
			return nil, err
		}
		if err := r.payload(cs); err != nil {
			return nil, err
		}
		if cs.received == cs.length {
			r.partial -= cs.length
			r.message = cs.message
			cs.received = 0
			cs.message.Body = nil
			return &r.message, nil
		}
	}
}

// header reads a chunk header without waiting for any later byte.
func (r *Reader) header() (*chunkStream, error) {
	for want := 1; ; {
		b, err := r.r.Peek(max(want, min(r.r.Buffered(), maxHeader)))
		isFinal := !errors.Is(err, io.EOF) || len(b) == 0 || r.chunks.atEOF
		if len(b) < want && isFinal {
			return nil, unexpectedEOF(err, len(b))
		}
		r.chunks.atEOF = len(b) < want
		cs, n, err := r.chunks.header(b)
		if err != nil {
			return nil, err
		}
		if n <= len(b) {
			_, _ = r.r.Discard(n) // it was peeked
			r.total += uint64(n)
			return cs, nil
		}
		want = n
	}
}

// unexpectedEOF marks an EOF inside a chunk as unexpected.
func unexpectedEOF(err error, read int) error {
	if errors.Is(err, io.EOF) && read > 0 {
		return io.ErrUnexpectedEOF
	}
	return err
}

// payload reads a chunk's data. Memory grows with the bytes received, not the claimed length.
func (r *Reader) payload(cs *chunkStream) error {
	n := r.chunks.payload(cs)
	if cs.length > r.limit || r.partial+n > maxPartial {
		return fmt.Errorf("%w: %d bytes", ErrMessageSize, cs.length)
	}
	if n > 0 && cs.message.Body == nil {
		cs.message.Body = r.spare
		r.spare = nil
	}
	for n > 0 {
		step := min(n, 64<<10)
		cs.message.Body = slices.Grow(cs.message.Body, step)[:cs.received+step]
		if _, err := io.ReadFull(r.r, cs.message.Body[cs.received:]); err != nil {
			return unexpectedEOF(err, 1)
		}
		r.total += uint64(step)
		r.partial += step
		cs.received += step
		n -= step
	}
	return nil
}
