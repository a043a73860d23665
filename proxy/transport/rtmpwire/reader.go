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

// Reader is a [Decoder] for a goroutine: it waits for its input, and consumes one message at a time. It is not
// safe for concurrent use.
type Reader struct {
	r       *bufio.Reader
	decoder Decoder
	spare   []byte // a body buffer to reuse
}

// NewReader returns a reader with the protocol's initial chunk size.
func NewReader(r *bufio.Reader) *Reader {
	return &Reader{r: r, decoder: Decoder{limit: MaxMessage, chunks: chunkParser{size: defaultChunkSize}}}
}

// SetLimit bounds the message size. A longer message fails at its header.
func (r *Reader) SetLimit(n int) { r.decoder.limit = min(n, MaxMessage) }

// Read returns the next message. The caller may change it; it is valid until the next call. A protocol
// control message has already taken effect.
func (r *Reader) Read() (*Message, error) {
	d := &r.decoder
	if n := cap(d.message.Body); n > cap(r.spare) && n <= maxSpare {
		r.spare = d.message.Body[:0]
	}
	d.message.Body = nil

	for {
		if err := r.header(); err != nil {
			return nil, err
		}
		if err := r.payload(); err != nil {
			return nil, err
		}
		if d.current.received == d.current.length {
			break
		}
	}

	d.message = d.current.message
	d.take(d.current)

	return &d.message, d.apply(&d.message)
}

// header reads a chunk header without waiting for any later byte.
func (r *Reader) header() error {
	d := &r.decoder
	for want := 1; ; {
		b, err := r.r.Peek(max(want, min(r.r.Buffered(), maxHeader)))
		isFinal := !errors.Is(err, io.EOF) || len(b) == 0 || d.chunks.atEOF
		if len(b) < want && isFinal {
			return unexpectedEOF(err, len(b))
		}

		d.chunks.atEOF = len(b) < want
		n, err := d.beginChunk(b)
		if err != nil {
			return err
		}
		if n <= len(b) {
			_, _ = r.r.Discard(n) // it was peeked
			d.total += uint64(n)
			return nil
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
func (r *Reader) payload() error {
	d := &r.decoder
	cs := d.current
	if d.partial+d.left > maxPartial {
		return fmt.Errorf("%w: %d bytes", ErrMessageSize, cs.length)
	}
	if d.left > 0 && cs.message.Body == nil {
		cs.message.Body = r.spare
		r.spare = nil
	}

	for d.left > 0 {
		step := min(d.left, 64<<10)
		cs.message.Body = slices.Grow(cs.message.Body, step)[:cs.received+step]
		if _, err := io.ReadFull(r.r, cs.message.Body[cs.received:]); err != nil {
			return unexpectedEOF(err, 1)
		}

		cs.received += step
		d.total += uint64(step)
		d.partial += step
		d.left -= step
	}
	return nil
}
