package wire

import (
	"slices"
)

// Once both sides of a relay agree on what chunks mean, it need not make them anew.
// That takes the size of the chunks, and for each chunk stream the last header, since
// the next may leave out what is the same.

// heading is what the last header on a chunk stream has said.
type heading struct {
	streamID, timestamp uint32
	length              int
	kind                uint8
}

// headingOf leaves out the time of what is about the connection: it means nothing.
func headingOf(m *Message, length int) heading {
	h := heading{streamID: m.StreamID, timestamp: m.Timestamp, length: length, kind: m.Type}
	if m.isControl() {
		h.timestamp = 0
	}
	return h
}

// maxControl is the longest message about a connection, in bytes.
const maxControl = 10

// noteControl keeps the last message that was about the connection itself.
func (c *Conn) noteControl(m *Message) {
	if m.isControl() && len(m.Body) <= maxControl {
		c.lastControl = *m
		c.lastControl.Body = slices.Clone(m.Body)
	}
}

// MatchChunkSize sets the size of the chunks that c writes to the size that from reads.
//
// It never lowers the size towards an origin: nginx-rtmp drops the bytes that it has read
// ahead when they do not fit the smaller buffer. Nor does it towards a client that echoes each
// size, as ffmpeg does: the echo would reach the origin with the first media.
func (c *Conn) MatchChunkSize(from *Conn) {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.resizeChunks(from.reader.chunks.size)
}

// UseLargeChunks raises the chunk size to one that holds most frames. It is for connections
// on which this side makes the chunks of the media.
func (c *Conn) UseLargeChunks() {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.resizeChunks(max(LargeChunkSize, c.chunkSize))
}

// resizeChunks buffers Set Chunk Size (RTMP 1.0 section 5.4.1) where [Conn.MatchChunkSize]
// allows it. c.writing is held.
func (c *Conn) resizeChunks(size int) {
	mayShrink := c.server && c.reader.chunks.size != answerChunkSize
	if size > c.chunkSize || size < c.chunkSize && mayShrink {
		c.queue(controlMessage(TypeSetChunkSize, uint32(size)))
		c.chunkSize = size
	}
}

// Expect queues the messages that prepare the other end of c for the unchanged chunks of from.
// It reports whether that end will decode them correctly. Later reads and writes can change
// the answer, so it may be called again.
func (c *Conn) Expect(from *Conn) bool {
	c.writing.Lock()
	defer c.writing.Unlock()
	if c.resizeChunks(from.reader.chunks.size); c.chunkSize != from.reader.chunks.size {
		return false
	}
	if from.ackWindow != 0 && from.ackWindow != c.window {
		c.setWindow(from.ackWindow)
	}
	if m := &from.lastControl; m.Type != 0 && !c.wroteLast(m, len(m.Body)) {
		c.queue(m) // only for its header
	}
	for _, cs := range from.reader.chunks.streams {
		sameDelta := cs.message.isControl() || cs.delta == cs.message.Timestamp
		if cs.have > 0 || cs.extended || !sameDelta || !c.wroteLast(&cs.message, cs.length) {
			return false
		}
	}
	return true
}

// wroteLast reports whether m's header is the last one written on its chunk stream.
func (c *Conn) wroteLast(m *Message, length int) bool {
	last, ok := c.written[m.CSID]
	return ok && last == headingOf(m, length)
}

// Follow ends the reading and writing of messages. It returns what follows them from
// here on, and the bytes that were read ahead.
func (c *Conn) Follow(look func(m *Message) (pass bool, err error)) (f Follower, ahead []byte) {
	defer c.releaseBuffers()
	const media = 2 // chunk streams that are still to come: pictures and sound
	f = Follower{chunks: c.reader.chunks, look: look}
	f.chunks.streams = append(make([]chunkStream, 0, len(f.chunks.streams)+media), f.chunks.streams...)
	ahead, _ = c.reader.r.Peek(c.reader.r.Buffered())
	return f, slices.Clone(ahead)
}
