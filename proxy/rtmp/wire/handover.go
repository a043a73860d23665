package wire

import (
	"encoding/binary"
	"slices"
)

// Once both sides of a relay agree on what chunks mean, it need not make them anew.
// That takes the size of the chunks, and for each chunk stream the last header, since
// the next may leave out what is the same.

// heading is what the last header on a chunk stream has said.
type heading struct {
	csid, streamID, timestamp uint32
	length                    int
	kind                      uint8
}

// headingOf leaves out the time of what is about the connection: it means nothing.
func headingOf(m *Message, length int) heading {
	h := heading{csid: m.CSID, streamID: m.StreamID, timestamp: m.Timestamp, length: length, kind: m.Type}
	if m.isControl() {
		h.timestamp = 0
	}
	return h
}

// note keeps the last heading of each chunk stream.
func (w *Writer) note(h heading) {
	i := slices.IndexFunc(w.headings, func(before heading) bool { return before.csid == h.csid })
	if i < 0 {
		w.headings = append(w.headings, h)
		return
	}
	w.headings[i] = h
}

// isControl reports whether the message is about the connection itself.
func (m *Message) isControl() bool { return m.Type <= TypePeerBandwidth }

// maxControl is the longest message about a connection, in bytes.
const maxControl = 10

// noteControl keeps the last message that was about the connection itself.
func (c *Conn) noteControl(m *Message) {
	if m.isControl() && len(m.Body) <= maxControl {
		c.control = *m
		c.control.Body = append(c.controlBody[:0], m.Body...)
	}
}

// MatchChunkSize sets the size of the chunks that c writes to the size that from reads.
//
// It never lowers the size towards an origin: nginx-rtmp drops the bytes that it has read
// ahead when they do not fit the smaller buffer. Nor does it towards a client that echoes each
// size, as ffmpeg does: the echo would reach the origin with the first media.
func (c *Conn) MatchChunkSize(from *Conn) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	return c.resizeChunks(from.reader.chunks.size)
}

// UseLargeChunks raises the chunk size to one that holds most frames. It is for connections
// on which this side makes the chunks of the media.
func (c *Conn) UseLargeChunks() error {
	c.writing.Lock()
	defer c.writing.Unlock()
	return c.resizeChunks(max(chunkSize, c.writer.chunkSize))
}

// resizeChunks buffers Set Chunk Size (RTMP 1.0 section 5.4.1) where [Conn.MatchChunkSize]
// allows it. c.writing is held.
func (c *Conn) resizeChunks(size int) error {
	mayShrink := c.server && c.reader.chunks.size != answerChunkSize
	if size == c.writer.chunkSize || size < c.writer.chunkSize && !mayShrink {
		return nil
	}
	if err := c.write([]*Message{controlMessage(TypeSetChunkSize, uint32(size))}); err != nil {
		return err
	}
	c.writer.SetChunkSize(size)
	return nil
}

// Expect prepares the peer of c for the very chunks that the peer of from sends from
// now on, by messages that Flush sends. ok is false when it would not understand them.
// Whatever is read and written in between may change that: it can be asked again.
func (c *Conn) Expect(from *Conn) (ok bool, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	if err := c.resizeChunks(from.reader.chunks.size); err != nil {
		return false, err
	}
	if c.writer.chunkSize != from.reader.chunks.size {
		return false, nil
	}
	if window := from.ackWindow; window != 0 && window != c.window {
		if err := c.write([]*Message{controlMessage(TypeWindowAckSize, uint32(window))}); err != nil {
			return false, err
		}
		c.window = window
	}
	if m := &from.control; m.Type != 0 && !slices.Contains(c.writer.headings, headingOf(m, len(m.Body))) {
		if err := c.write([]*Message{m}); err != nil { // again, for its header
			return false, err
		}
	}
	for i := range from.reader.chunks.streams {
		if !from.reader.chunks.streams[i].isRepeatedBy(c.writer.headings) {
			return false, nil
		}
	}
	return true, nil
}

func controlMessage(kind uint8, value uint32) *Message {
	return &Message{Type: kind, CSID: CSIDControl, Body: binary.BigEndian.AppendUint32(nil, value)}
}

// isRepeatedBy reports whether the next header on a chunk stream, which builds upon the
// last, means the same to who has read these.
func (cs *chunkStream) isRepeatedBy(headings []heading) bool {
	steady := cs.message.isControl() || cs.delta == cs.message.Timestamp
	return cs.have == 0 && !cs.extended && steady && slices.Contains(headings, headingOf(&cs.message, cs.length))
}

// Follow ends the reading and writing of messages. It returns what follows them from
// here on, and the bytes that were read ahead.
func (c *Conn) Follow(look func(m *Message) (pass bool, err error)) (f Follower, ahead []byte) {
	defer c.release()
	const media = 2 // chunk streams that are still to come: pictures and sound
	f = Follower{chunks: c.reader.chunks, look: look}
	f.chunks.streams = append(make([]chunkStream, 0, len(f.chunks.streams)+media), f.chunks.streams...)
	ahead, _ = c.reader.r.Peek(c.reader.r.Buffered())
	return f, slices.Clone(ahead)
}
