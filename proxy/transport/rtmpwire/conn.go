package rtmpwire

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

// Sizes in bytes.
const (
	LargeChunkSize  = 60000    // holds most frames; smaller chunks only add headers over TCP
	answerChunkSize = 512      // holds any reply to a command: go-oryx-lib cannot read split messages
	windowSize      = 2500000  // between acknowledgements, as in SRS and Flash servers
	bufferSize      = 4 << 10  // holds the handshake; large reads bypass it
	maxWrite        = 64 << 10 // for one write timeout; a larger write buffer is freed after use
)

// Conn is an RTMP connection. One goroutine may read and any number may write. Writes are
// buffered until Flush, or until a read has to wait.
type Conn struct {
	net.Conn
	*buffers // nil after Detach

	// BeforeRead runs before each read from the network, after the flush. It may be nil.
	BeforeRead func(net.Conn)

	deadline sync.Mutex // guards stop
	stop     time.Time  // see StopReading

	writing      sync.Mutex // guards what follows
	writeTimeout time.Duration
	writeErr     error // final, since a part of a chunk may have gone out
	chunkSize    int
}

// NewConn wraps a connection. writeTimeout bounds each write to the network; 0: no limit.
func NewConn(conn net.Conn, writeTimeout time.Duration) *Conn {
	c := &Conn{Conn: conn, writeTimeout: writeTimeout, chunkSize: defaultChunkSize}
	c.buffers, _ = bufferPool.Get().(*buffers)
	c.reader.r.Reset(source{c})
	return c
}

// buffers are needed only until [Conn.Detach]. Pooling them halves the garbage of a new session,
// which would otherwise fragment the heap around the little that the session retains.
type buffers struct {
	reader *Reader

	// Guarded by Conn.writing.
	out, command []byte
}

var bufferPool = sync.Pool{New: func() any { //nolint:gochecknoglobals // a pool
	return &buffers{reader: NewReader(bufio.NewReaderSize(nil, bufferSize))}
}}

func (c *Conn) releaseBuffers() {
	c.reader.r.Reset(nil)
	streams := c.reader.decoder.chunks.streams
	clear(streams)
	*c.reader = *NewReader(c.reader.r)
	c.reader.decoder.chunks.streams = streams[:0]
	c.out = c.out[:0]
	bufferPool.Put(c.buffers)
	c.buffers = nil
}

// source flushes before each read from the network.
type source struct{ conn *Conn }

func (s source) Read(b []byte) (int, error) {
	if err := s.conn.Flush(); err != nil {
		return 0, err
	}
	if s.conn.BeforeRead != nil {
		s.conn.BeforeRead(s.conn.Conn)
	}
	return s.conn.Conn.Read(b)
}

// Peek waits for the next n bytes without consuming them.
func (c *Conn) Peek(n int) ([]byte, error) { return c.reader.r.Peek(n) }

// Read reads raw bytes, for the handshake.
func (c *Conn) Read(b []byte) (int, error) { return c.reader.r.Read(b) }

// Write buffers raw bytes, for the handshake. It never fails.
func (c *Conn) Write(b []byte) (int, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.out = append(c.out, b...)
	return len(b), nil
}

// SetLimit bounds the messages read from now on; see [Reader.SetLimit].
func (c *Conn) SetLimit(n int) { c.reader.SetLimit(n) }

// SetReadDeadline sets the deadline, but never past that of StopReading.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.deadline.Lock()
	defer c.deadline.Unlock()
	if !c.stop.IsZero() && (t.IsZero() || t.After(c.stop)) {
		t = c.stop
	}
	return c.Conn.SetReadDeadline(t)
}

// StopReading sets a read deadline that cannot be extended.
func (c *Conn) StopReading(at time.Time) {
	c.deadline.Lock()
	defer c.deadline.Unlock()
	if c.stop.IsZero() || at.Before(c.stop) {
		c.stop = at
		_ = c.Conn.SetReadDeadline(at) // fails on a closed connection only
	}
}

// SetDeadline is SetReadDeadline and SetWriteDeadline.
func (c *Conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// Await waits for input or the timeout. The next read reports any error.
func (c *Conn) Await(timeout time.Duration) {
	if c.SetReadDeadline(time.Now().Add(timeout)) == nil {
		_, _ = c.Peek(1)
		_ = c.SetReadDeadline(time.Time{})
	}
}

// PeekHeader waits for the next chunk and returns the type and length of its message, or zeros if
// the header omits them. It consumes nothing, so a timeout does no harm.
func (c *Conn) PeekHeader() (kind uint8, length int, err error) {
	const lengthAt, typeAt = 3, 6 // in a message header of format 0 or 1
	b, err := c.Peek(1)
	if err != nil || b[0]>>6 > 1 {
		return 0, 0, err
	}
	_, _, n := basicHeader(b)
	b, err = c.Peek(n + typeAt + 1)
	if err != nil {
		return 0, 0, err
	}
	return b[n+typeAt], int(uint24(b[n+lengthAt:])), nil
}

// AwaitClose returns the error that ends the input, or nil once the read buffer is full. It consumes
// nothing.
func (c *Conn) AwaitClose() error {
	_, err := c.Peek(bufferSize)
	return err
}

// ReadMessage returns the next message, which is valid until the next call. It handles protocol
// control messages and pings itself.
func (c *Conn) ReadMessage() (*Message, error) {
	for {
		m, err := c.reader.Read()
		if err != nil {
			return nil, err
		}
		if ack := c.reader.decoder.acks.due(c.reader.decoder.total); ack != nil {
			err = c.Send(ack)
			if err != nil {
				return nil, err
			}
		}

		switch {
		case m.IsEvent(EventPing):
			err = c.Send(pongFor(m))
			if err != nil {
				return nil, err
			}
		case !m.isProtocolControl():
			return m, nil
		}
	}
}

// acks tracks the acknowledgements that a sender is owed, in bytes (RTMP 1.0 section 5.4.3).
type acks struct{ window, acked uint64 }

// due returns two acknowledgements for each window, so that the sender never stalls, and else nil.
func (a *acks) due(total uint64) *Message {
	if a.window == 0 || total-a.acked < max(a.window/2, 4096) {
		return nil
	}
	a.acked = total
	return controlMessage(TypeAck, uint32(total))
}

// Queue buffers messages.
func (c *Conn) Queue(messages ...*Message) {
	c.writing.Lock()
	defer c.writing.Unlock()
	for _, m := range messages {
		c.queue(m)
	}
}

func (c *Conn) queue(m *Message) {
	c.out = m.AppendChunks(c.out, c.chunkSize)
}

// QueueDelta is Queue for a message that follows the last one of its chunk stream by delta ms, in the same message
// stream (RTMP 1.0 section 5.3.1.2.2).
func (c *Conn) QueueDelta(m *Message, delta uint32) {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.out = m.appendChunks(c.out, c.chunkSize, 1, delta)
}

// QueueCommand is Queue for a command. It encodes into a reused buffer.
func (c *Conn) QueueCommand(command Command) {
	c.writing.Lock()
	defer c.writing.Unlock()
	m := command.encode(CSIDCommand, c.command[:0])
	c.command = m.Body
	c.queue(&m)
}

// Flush sends the buffered bytes.
func (c *Conn) Flush() error {
	c.writing.Lock()
	defer c.writing.Unlock()
	for b := c.out; len(b) > 0 && c.writeErr == nil; {
		if c.writeTimeout > 0 {
			_ = c.SetWriteDeadline(time.Now().Add(c.writeTimeout)) // Write reports a closed connection
		}
		n, err := c.Conn.Write(b[:min(len(b), maxWrite)])
		b = b[n:]
		if err != nil {
			c.writeErr = fmt.Errorf("write messages: %w", err)
		}
	}
	c.out = c.out[:0]
	if cap(c.out) > maxWrite {
		c.out = nil
	}
	return c.writeErr
}

// Send queues messages and flushes.
func (c *Conn) Send(messages ...*Message) error {
	c.Queue(messages...)
	return c.Flush()
}

// AnnounceClient queues a client's acknowledgement window.
func (c *Conn) AnnounceClient() {
	c.Queue(controlMessage(TypeWindowAckSize, windowSize))
}

// AnnounceServer queues a server's window, bandwidth and a chunk size for the command phase.
func (c *Conn) AnnounceServer() {
	const dynamicLimit = 2
	c.Queue(controlMessage(TypeWindowAckSize, windowSize))
	bandwidth := controlMessage(TypePeerBandwidth, windowSize)
	bandwidth.Body = append(bandwidth.Body, dynamicLimit)
	c.Queue(bandwidth)
	c.growChunks(answerChunkSize)
}

// UseLargeChunks switches to [LargeChunkSize], for media. ffmpeg then sends that size too.
func (c *Conn) UseLargeChunks() {
	c.growChunks(LargeChunkSize)
}

// growChunks queues Set Chunk Size (RTMP 1.0 section 5.4.1). The size never shrinks, because
// nginx-rtmp then drops the bytes that it has read ahead.
func (c *Conn) growChunks(size int) {
	c.writing.Lock()
	defer c.writing.Unlock()
	if size > c.chunkSize {
		c.queue(controlMessage(TypeSetChunkSize, uint32(size)))
		c.chunkSize = size
	}
}

// ChunkSize returns the size of the chunks that c writes.
func (c *Conn) ChunkSize() int {
	c.writing.Lock()
	defer c.writing.Unlock()
	return c.chunkSize
}
