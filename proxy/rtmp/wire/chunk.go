// Package wire reads and writes RTMP: handshake, chunks, messages and AMF0. It
// carries what peers send and looks into no more of it than it must.
package wire

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Errors of the chunk reader. Each ends the connection.
var (
	ErrChunkSize    = errors.New("chunk size out of range")
	ErrChunkStreams = errors.New("too many chunk streams")
	ErrFirstChunk   = errors.New("chunk stream starts without a full header")
	ErrMessageSize  = errors.New("message is too large")
	ErrInterleaved  = errors.New("message starts before the last one on its chunk stream is complete")
)

// The bounds of what one connection may claim.
const (
	MaxMessage       = 1<<24 - 1 // bytes: what the length field can say
	maxChunkStreams  = 64        // peers use fewer than ten
	maxPartial       = 20 << 20  // bytes in incomplete messages
	keepBuffer       = 256 << 10 // bytes: most frames fit
	defaultChunkSize = 128       // bytes
	extended         = 0xffffff
)

// Message is one RTMP message (RTMP 1.0 section 5.3, 6.1).
type Message struct {
	Type      uint8
	CSID      uint32 // chunk stream, 2 to 65599
	StreamID  uint32
	Timestamp uint32 // ms, wraps at 2^32
	Body      []byte
}

// IsMedia reports whether the message is what a stream consists of, data included.
func (m *Message) IsMedia() bool {
	switch m.Type {
	case TypeAudio, TypeVideo, TypeAggregate, TypeData, TypeDataAMF3:
		return true
	default:
		return false
	}
}

// Reader reads messages from chunks. It is not safe for concurrent use.
type Reader struct {
	r       *bufio.Reader
	chunks  chunks
	limit   int     // bytes of a message
	message Message // the last one returned
	spare   []byte  // the buffer of one before that
	partial int     // bytes in incomplete messages
	total   uint64  // bytes read, for acknowledgements
}

// NewReader returns a reader with the protocol's first chunk size.
func NewReader(r *bufio.Reader) *Reader {
	return &Reader{r: r, limit: MaxMessage, chunks: chunks{size: defaultChunkSize}}
}

// reuse makes a reader as good as new, for another connection. It keeps its memory.
func (r *Reader) reuse(from io.Reader) {
	streams := r.chunks.streams
	clear(streams)
	r.r.Reset(from)
	*r = Reader{r: r.r, limit: MaxMessage, chunks: chunks{size: defaultChunkSize, streams: streams[:0]}}
}

// SetLimit bounds the messages from now on, in bytes. A longer one is
// ErrMessageSize as soon as it is announced.
func (r *Reader) SetLimit(n int) { r.limit = min(n, MaxMessage) }

// SetChunkSize follows the peer's Set Chunk Size.
func (r *Reader) SetChunkSize(n uint32) error { return r.chunks.setSize(n) }

// Abort drops the partial message of a chunk stream (RTMP 1.0 section 5.4.2).
func (r *Reader) Abort(csid uint32) {
	if cs := r.chunks.find(csid); cs != nil {
		r.partial -= cs.have
		cs.have, cs.message.Body = 0, nil
	}
}

// Total returns the number of bytes read.
func (r *Reader) Total() uint64 { return r.total }

// Buffered returns how many bytes are there to read without waiting.
func (r *Reader) Buffered() int { return r.r.Buffered() }

// Read returns the next complete message. It is the caller's to change, and
// valid until the next call.
func (r *Reader) Read() (*Message, error) {
	if n := cap(r.message.Body); n > cap(r.spare) && n <= keepBuffer {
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
		if cs.have == cs.length {
			r.partial -= cs.length
			r.message, cs.have, cs.message.Body = cs.message, 0, nil
			return &r.message, nil
		}
	}
}

// header reads the header of the next chunk. It waits for no byte behind it.
func (r *Reader) header() (*chunkStream, error) {
	for want := 1; ; {
		b, err := r.r.Peek(max(want, min(r.r.Buffered(), maxHeader)))
		if len(b) < want && (!errors.Is(err, io.EOF) || len(b) == 0 || r.chunks.last) {
			return nil, within(err, len(b))
		}
		r.chunks.last = len(b) < want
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

// within tells an end in the midst of a chunk from one between two.
func within(err error, read int) error {
	if errors.Is(err, io.EOF) && read > 0 {
		return io.ErrUnexpectedEOF
	}
	return err
}

// payload appends one chunk's share to the message. Memory grows with the bytes
// that arrive, whatever the length claims.
func (r *Reader) payload(cs *chunkStream) error {
	n := r.chunks.payload(cs)
	if cs.length > r.limit || r.partial+n > maxPartial {
		return fmt.Errorf("%w: %d bytes", ErrMessageSize, cs.length)
	}
	if n > 0 && cs.message.Body == nil {
		cs.message.Body, r.spare = r.spare, nil
	}
	for n > 0 {
		step := min(n, 64<<10)
		cs.message.Body = grow(cs.message.Body, step, cs.length)
		read, err := io.ReadFull(r.r, cs.message.Body[cs.have:])
		r.total += uint64(read)
		if err != nil {
			return within(err, 1)
		}
		r.partial += step
		cs.have += step
		n -= step
	}
	return nil
}

// grow lengthens b by n, with room for the rest of a message when that is
// small.
func grow(b []byte, n, length int) []byte {
	if need := len(b) + n; need > cap(b) {
		larger := make([]byte, len(b), max(need, min(length, 2*need)))
		copy(larger, b)
		b = larger
	}
	return b[:len(b)+n]
}

// Writer writes messages as chunks. It is not safe for concurrent use.
type Writer struct {
	w         *bufio.Writer
	chunkSize int
	headings  []heading // the last of each chunk stream
	header    [maxHeader]byte
	command   []byte // the last, for its memory
}

// NewWriter returns a writer with the protocol's first chunk size.
func NewWriter(w *bufio.Writer) *Writer { return &Writer{w: w, chunkSize: defaultChunkSize} }

// reuse makes a writer as good as new, for another connection. It keeps its memory.
func (w *Writer) reuse(to io.Writer) {
	w.w.Reset(to)
	*w = Writer{w: w.w, chunkSize: defaultChunkSize, headings: w.headings[:0], command: w.command}
}

// SetChunkSize is the size of the chunks after a Set Chunk Size was written.
func (w *Writer) SetChunkSize(n int) { w.chunkSize = n }

// Write buffers one message, with a full header.
func (w *Writer) Write(m *Message) error {
	w.note(headingOf(m, len(m.Body)))
	b := m.appendHeader(w.header[:0])
	for body := m.Body; ; b = m.appendRepeated(w.header[:0]) {
		if _, err := w.w.Write(b); err != nil {
			return err
		}
		n := min(len(body), w.chunkSize)
		if _, err := w.w.Write(body[:n]); err != nil {
			return err
		}
		if body = body[n:]; len(body) == 0 {
			return nil
		}
	}
}

// AppendChunks appends the message with a full header, in chunks of the size that
// [Conn.UseLargeChunks] announces.
func (m *Message) AppendChunks(b []byte) []byte {
	b = m.appendHeader(b)
	for body := m.Body; ; b = m.appendRepeated(b) {
		n := min(len(body), chunkSize)
		b = append(b, body[:n]...)
		if body = body[n:]; len(body) == 0 {
			return b
		}
	}
}

// appendHeader appends the header of a message's first chunk.
func (m *Message) appendHeader(b []byte) []byte {
	b = appendBasic(b, 0, m.CSID)
	b = append24(b, min(m.Timestamp, extended))
	b = append24(b, uint32(len(m.Body)))
	b = append(b, m.Type)
	b = binary.LittleEndian.AppendUint32(b, m.StreamID)
	return m.appendExtended(b)
}

// appendRepeated appends the header of the chunks that follow.
func (m *Message) appendRepeated(b []byte) []byte {
	return m.appendExtended(appendBasic(b, 3, m.CSID))
}

func (m *Message) appendExtended(b []byte) []byte {
	if m.Timestamp < extended {
		return b
	}
	return binary.BigEndian.AppendUint32(b, m.Timestamp)
}

// Flush writes what is buffered.
func (w *Writer) Flush() error { return w.w.Flush() }

func appendBasic(b []byte, format byte, csid uint32) []byte {
	switch {
	case csid < 64:
		return append(b, format<<6|byte(csid))
	case csid < 320:
		return append(b, format<<6, byte(csid-64))
	default:
		return append(b, format<<6|1, byte(csid-64), byte((csid-64)>>8))
	}
}

func append24(b []byte, v uint32) []byte { return append(b, byte(v>>16), byte(v>>8), byte(v)) }
