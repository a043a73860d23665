package wire

import (
	"slices"
)

// Chunks can pass through a relay unchanged once both ends agree on the chunk size and on the last
// header of each chunk stream, since later headers omit unchanged fields.

// headerState is the state that a compressed header refers to.
type headerState struct {
	streamID, timestamp uint32
	length              int
	kind                uint8
}

// headerStateOf ignores the timestamp of control messages, which has no meaning.
func headerStateOf(m *Message, length int) headerState {
	h := headerState{streamID: m.StreamID, timestamp: m.Timestamp, length: length, kind: m.Type}
	if m.isControl() {
		h.timestamp = 0
	}
	return h
}

// maxControl is the size of the longest control message.
const maxControl = 10

func (c *Conn) saveControl(m *Message) {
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

// UseLargeChunks switches to [LargeChunkSize], for media that this side chunks itself.
func (c *Conn) UseLargeChunks() {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.resizeChunks(max(LargeChunkSize, c.chunkSize))
}

// resizeChunks buffers Set Chunk Size (RTMP 1.0 section 5.4.1) where [Conn.MatchChunkSize]
// allows it. c.writing is held.
func (c *Conn) resizeChunks(size int) {
	mayShrink := c.server && c.reader.chunks.size != answerChunkSize
	if size > c.chunkSize || (size < c.chunkSize && mayShrink) {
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
	c.resizeChunks(from.reader.chunks.size)
	if c.chunkSize != from.reader.chunks.size {
		return false
	}
	if from.acks.window != 0 && from.acks.window != c.window {
		c.setWindow(from.acks.window)
	}
	if m := &from.lastControl; m.Type != 0 && !c.wroteLast(m, len(m.Body)) {
		c.queue(m) // only for its header
	}
	for _, cs := range from.reader.chunks.streams {
		sameDelta := cs.message.isControl() || cs.delta == cs.message.Timestamp
		if cs.received > 0 || cs.extended || !sameDelta || !c.wroteLast(&cs.message, cs.length) {
			return false
		}
	}
	return true
}

// wroteLast reports whether m's header is the last one written on its chunk stream.
func (c *Conn) wroteLast(m *Message, length int) bool {
	last, ok := c.written[m.CSID]
	return ok && last == headerStateOf(m, length)
}

// Follow switches to pass-through and returns the bytes already buffered. After it, c can no longer
// read or write messages.
func (c *Conn) Follow(filter func(m *Message) (pass bool, err error)) (f Follower, ahead []byte) {
	defer c.releaseBuffers()
	const media = 2 // chunk streams still to come: audio and video
	f = Follower{chunks: c.reader.chunks, filter: filter, total: c.reader.total, acks: c.acks}
	f.chunks.streams = append(make([]chunkStream, 0, len(f.chunks.streams)+media), f.chunks.streams...)
	ahead, _ = c.reader.r.Peek(c.reader.r.Buffered())
	return f, slices.Clone(ahead)
}

// ChunkSize returns the size of the chunks that c writes.
func (c *Conn) ChunkSize() int {
	c.writing.Lock()
	defer c.writing.Unlock()
	return c.chunkSize
}
