package rtmpwire

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
)

// maxRelayedCommand bounds a command that a [Decoder] delivers, in bytes.
const maxRelayedCommand = 2 * MaxCommand

// Decoder assembles messages from the bytes that it is given, for an event loop. It is not safe for
// concurrent use.
type Decoder struct {
	chunks  chunkParser
	current *chunkStream // of the current chunk
	left    int          // bytes missing from it
	limit   int          // bytes of a message
	partial int          // bytes in incomplete messages
	total   uint64       // bytes parsed
	acks    acks
	message Message // the one that is being delivered
	rest    []byte  // an incomplete header
}

// Detach ends the use of c's own methods. It returns a decoder that goes on where c has stopped,
// and the bytes that it must get first. The decoder refuses messages above limit bytes.
func (c *Conn) Detach(limit int) (d Decoder, ahead []byte) {
	defer c.releaseBuffers()
	const media = 2 // chunk streams still to come: audio and video
	from := &c.reader.decoder
	d = Decoder{chunks: from.chunks, limit: limit, partial: from.partial, total: from.total, acks: from.acks}
	d.acks.window = cmp.Or(d.acks.window, windowSize)
	d.chunks.streams = append(make([]chunkStream, 0, len(d.chunks.streams)+media), d.chunks.streams...)
	for i := range d.chunks.streams {
		if cs := &d.chunks.streams[i]; cs.received > 0 {
			cs.buffer = cs.buffer.grown(cs.received)
			cs.buffer.bytes = append(cs.buffer.bytes, cs.message.Body...)
			cs.message.Body = nil
		}
	}
	ahead, _ = c.reader.r.Peek(c.reader.r.Buffered())
	return d, slices.Clone(ahead)
}

// Decode delivers the messages that b completes. Each may be changed, and is valid during its call.
// It handles protocol control messages and pings itself, and queues its answers in replies. An error
// is final.
func (d *Decoder) Decode(b []byte, replies *Encoder, deliver func(*Message) error) error {
	d.total += uint64(len(b))
	if d.rest != nil {
		b = append(d.rest, b...)
		d.rest = nil
	}
	for len(b) > 0 {
		if d.left == 0 {
			n, err := d.beginChunk(b)
			if err != nil {
				return err
			}
			if n > len(b) {
				d.rest = bytes.Clone(b)
				break
			}
			b = b[n:]
		}
		n := min(d.left, len(b))
		d.left -= n
		if err := d.assemble(b, n, replies, deliver); err != nil {
			return err
		}
		b = b[n:]
	}
	if ack := d.acks.due(d.total); ack != nil {
		replies.Queue(ack)
	}
	return nil
}

// IsWithinMessage reports whether the bytes so far end within a message.
func (d *Decoder) IsWithinMessage() bool { return d.partial > 0 || d.left > 0 || d.rest != nil }

// beginChunk parses a header and returns its length, which exceeds len(b) if it is incomplete.
func (d *Decoder) beginChunk(b []byte) (n int, err error) {
	cs, n, err := d.chunks.header(b)
	if err != nil || n > len(b) {
		return n, err
	}
	isCommand := cs.message.Type == TypeCommand || cs.message.Type == TypeCommandAMF3
	if cs.length > d.limit || (isCommand && cs.length > maxRelayedCommand) {
		return n, fmt.Errorf("%w: %d bytes", ErrMessageSize, cs.length)
	}
	d.current = cs
	d.left = d.chunks.payload(cs)
	return n, nil
}

// assemble adds the first n bytes of b to the current message, and handles that once it is whole.
func (d *Decoder) assemble(b []byte, n int, replies *Encoder, deliver func(*Message) error) error {
	cs := d.current
	if n == cs.length { // in one piece, so it needs no copy
		return d.handle(cs.message, b[:n], replies, deliver)
	}
	if n == 0 {
		return nil
	}
	// Memory grows with the bytes that have arrived, not with the length that the header claims.
	cs.buffer = cs.buffer.grown(min(cs.length, cs.received+len(b)))
	cs.buffer.bytes = append(cs.buffer.bytes, b[:n]...)
	cs.received += n
	d.partial += n
	if d.partial > maxPartial {
		return ErrMessageSize
	}
	if cs.received < cs.length {
		return nil
	}
	whole := d.take(cs)
	defer whole.release()
	return d.handle(cs.message, whole.bytes, replies, deliver)
}

// take removes what a chunk stream has received of its message.
func (d *Decoder) take(cs *chunkStream) *buffer {
	taken := cs.buffer
	d.partial -= cs.received
	cs.received = 0
	cs.buffer = nil
	cs.message.Body = nil // of a Reader
	return taken
}

func (d *Decoder) handle(header Message, body []byte, replies *Encoder, deliver func(*Message) error) (err error) {
	d.message = header
	d.message.Body = body
	switch m := &d.message; {
	case m.IsEvent(EventPing):
		replies.Queue(pongFor(m))
	case !m.isProtocolControl():
		err = deliver(m)
	default:
		err = d.apply(m)
	}
	d.message.Body = nil
	return err
}

// apply lets a protocol control message take effect (RTMP 1.0 section 5.4). It ignores any other.
func (d *Decoder) apply(m *Message) error {
	switch {
	case len(m.Body) < 4:
	case m.Type == TypeSetChunkSize:
		return d.chunks.setSize(binary.BigEndian.Uint32(m.Body))
	case m.Type == TypeWindowAckSize:
		d.acks.window = uint64(binary.BigEndian.Uint32(m.Body))
	case m.Type == TypeAbort:
		if cs := d.chunks.find(binary.BigEndian.Uint32(m.Body)); cs != nil {
			d.take(cs).release()
		}
	}
	return nil
}
