package wire

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"sync"
)

// Decoder and Encoder do the work of a Conn without I/O, for an event loop. They borrow their
// buffers, so that a connection at rest has none. Neither is safe for concurrent use.

// maxScratch is the largest buffer that is reused, in bytes: a whole read of the relay, with new headers.
const maxScratch = 2 * maxSpare

var scratchPool = sync.Pool{New: func() any { return new([]byte) }} //nolint:gochecknoglobals // a pool

func borrowScratch() *[]byte { return scratchPool.Get().(*[]byte) } //nolint:errcheck // the only type

func returnScratch(b *[]byte) {
	*b = (*b)[:0]
	if cap(*b) <= maxScratch {
		scratchPool.Put(b)
	}
}

// Encoder collects messages as chunks. Each has a full header, so it depends on no earlier chunk.
type Encoder struct {
	size int
	out  *[]byte
}

// NewEncoder returns an encoder that has queued the announcement of its chunk size.
func NewEncoder(chunkSize int) Encoder {
	e := Encoder{size: chunkSize}
	e.Queue(controlMessage(TypeSetChunkSize, uint32(chunkSize)))
	return e
}

// Queue copies a message.
func (e *Encoder) Queue(m *Message) {
	if e.out == nil {
		e.out = borrowScratch()
	}
	*e.out = m.AppendChunks(*e.out, e.size)
}

// Len returns the number of queued bytes.
func (e *Encoder) Len() int {
	if e.out == nil {
		return 0
	}
	return len(*e.out)
}

// Flush passes any queued bytes to write, which must not keep them.
func (e *Encoder) Flush(write func([]byte)) {
	if e.out != nil {
		write(*e.out)
		returnScratch(e.out)
		e.out = nil
	}
}

// Decoder assembles messages from the bytes that it is given.
type Decoder struct {
	chunks  chunkParser
	current *chunkStream // of the current chunk
	left    int          // bytes missing from it
	rest    []byte       // an incomplete header
	partial int          // bytes in incomplete messages
	total   uint64       // bytes parsed
	acks    acks
	message Message // the one that is being delivered
}

// Decoder returns a decoder that goes on where f is, and the part of the held bytes that it must
// get first. It skips a message whose start f has not kept. f must not be used again.
func (f *Follower) Decoder(held []byte) (d *Decoder, rest []byte) {
	d = &Decoder{chunks: f.chunks, current: f.current, left: f.left, total: f.total, acks: f.acks}
	d.acks.window = cmp.Or(d.acks.window, windowSize)
	for _, cs := range d.chunks.streams {
		d.partial += len(cs.message.Body)
	}
	return d, held[f.seen:]
}

// Decode delivers the messages that b completes. Each may be changed, and is valid during its call.
// It handles protocol control messages and pings itself, and queues its answers in replies. An error
// is final.
func (d *Decoder) Decode(b []byte, replies *Encoder, deliver func(*Message) error) error {
	spare := borrowScratch()
	defer returnScratch(spare)
	d.total += uint64(len(b))
	if d.rest != nil {
		b = append(d.rest, b...)
		d.rest = nil
	}
	for len(b) > 0 {
		if d.left == 0 {
			cs, n, err := d.chunks.header(b)
			if err != nil {
				return err
			}
			if n > len(b) {
				d.rest = bytes.Clone(b)
				break
			}
			d.current, d.left, b = cs, d.chunks.payload(cs), b[n:]
		}
		n := min(d.left, len(b))
		if d.assemble(b[:n], spare) {
			if err := d.handle(replies, deliver); err != nil {
				return err
			}
		}
		b = b[n:]
		if d.partial > maxPartial {
			return ErrMessageSize
		}
	}
	if ack := d.acks.due(d.total); ack != nil {
		replies.Queue(ack)
	}
	d.message.Body = nil
	return nil
}

// assemble adds payload to the current message, and reports whether d.message now holds it whole.
func (d *Decoder) assemble(payload []byte, spare *[]byte) bool {
	cs := d.current
	d.left -= len(payload)
	if len(payload) == cs.length {
		d.message = cs.message
		d.message.Body = payload
		return true
	}
	intact := len(cs.message.Body) == cs.received
	if intact && len(payload) > 0 {
		if cs.received == 0 {
			cs.message.Body = (*spare)[:0]
			*spare = nil
		}
		cs.message.Body = append(cs.message.Body, payload...)
		d.partial += len(payload)
	}
	cs.received += len(payload)
	if cs.received < cs.length {
		return false
	}
	d.message = cs.message
	if cap(cs.message.Body) <= maxScratch { // the next message keeps the whole buffer while it is incomplete
		*spare = cs.message.Body
	}
	d.forget(cs)
	return intact
}

func (d *Decoder) forget(cs *chunkStream) {
	d.partial -= len(cs.message.Body)
	cs.received = 0
	cs.message.Body = nil
}

func (d *Decoder) handle(replies *Encoder, deliver func(*Message) error) error {
	switch m := &d.message; {
	case m.IsEvent(EventPing):
		replies.Queue(Pong(m))
	case !m.isControl(), m.Type == TypeUserControl:
		return deliver(m)
	case len(m.Body) < 4:
	case m.Type == TypeSetChunkSize:
		return d.chunks.setSize(binary.BigEndian.Uint32(m.Body))
	case m.Type == TypeWindowAckSize:
		d.acks.window = uint64(binary.BigEndian.Uint32(m.Body))
	case m.Type == TypeAbort:
		if cs := d.chunks.find(binary.BigEndian.Uint32(m.Body)); cs != nil {
			d.forget(cs)
		}
	}
	return nil
}
