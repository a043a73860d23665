package wire

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// The message types (RTMP 1.0 sections 5.4 and 7.1).
const (
	TypeSetChunkSize  = 1
	TypeAbort         = 2
	TypeAck           = 3
	TypeUserControl   = 4
	TypeWindowAckSize = 5
	TypePeerBandwidth = 6
	TypeAudio         = 8
	TypeVideo         = 9
	TypeDataAMF3      = 15
	TypeCommandAMF3   = 17
	TypeData          = 18
	TypeCommand       = 20
	TypeAggregate     = 22
)

// The user control events (RTMP 1.0 section 7.1.7).
const (
	EventStreamBegin = 0
	EventStreamEOF   = 1
	EventPing        = 6
	EventPong        = 7

	// EventLastOfStream is the last of the events, from 0 on, that are about a
	// message stream: begin, EOF, dry, set buffer length, is recorded.
	EventLastOfStream = 4
)

// Chunk streams that this side writes on.
const (
	CSIDControl = 2
	CSIDCommand = 3
	CSIDStatus  = 5
	CSIDAudio   = 6
	CSIDVideo   = 7
	CSIDAside   = 63 // between the chunks of another, who has said nothing on it
)

// Sizes that this side announces. One chunk holds most frames: a smaller size
// costs a header every so often and gains nothing over TCP.
const (
	chunkSize  = 60000   // bytes
	windowSize = 2500000 // bytes between acknowledgements, as SRS and flash servers ask
	bufferSize = 4 << 10 // bytes: the handshake, or a frame's first chunk header; the rest of a frame bypasses it
)

// answerChunkSize holds each answer of a server to a command, in bytes: go-oryx-lib cannot
// read a message of several chunks.
const answerChunkSize = 512

// Conn is an RTMP connection after its handshake. One goroutine may read and
// any number may write. Chunk sizes, acknowledgements and pings are dealt with
// in ReadMessage.
type Conn struct {
	net.Conn

	reader    *Reader
	onWait    func() error
	ackWindow uint64
	acked     uint64

	control     Message // the last that was about the connection; see Expect
	controlBody [maxControl]byte

	deadline sync.Mutex // guards stop
	stop     time.Time  // when reading ends for good; zero: never

	writing sync.Mutex // guards what follows
	writer  *Writer
	window  uint64 // that this side has announced
	server  bool   // the other side is a client
}

// Those of connections whose chunks are followed by now: each session needs two of both,
// for its first moments.
var (
	readers = sync.Pool{New: func() any { return NewReader(bufio.NewReaderSize(nil, bufferSize)) }} //nolint:gochecknoglobals // see above
	writers = sync.Pool{New: func() any { return NewWriter(bufio.NewWriterSize(nil, bufferSize)) }} //nolint:gochecknoglobals // see above
)

// NewConn returns a connection. Each write to the network may take
// writeTimeout; 0: for ever. Of a connection that embeds a TCP connection, give
// the outer one.
func NewConn(conn net.Conn, writeTimeout time.Duration) *Conn {
	c := &Conn{Conn: conn}
	c.onWait = c.Flush
	c.reader, _ = readers.Get().(*Reader)
	c.reader.reuse(source{c})
	c.writer, _ = writers.Get().(*Writer)
	c.writer.reuse(sink{conn, writeTimeout})
	return c
}

// release gives reader and writer back. The connection can only be closed then.
func (c *Conn) release() {
	c.reader.reuse(nil)
	readers.Put(c.reader)
	c.writer.reuse(nil)
	writers.Put(c.writer)
	c.reader, c.writer = nil, nil
}

// BeforeMessages returns the connection as the handshake needs it. What is written
// there is buffered as messages are.
func (c *Conn) BeforeMessages() io.ReadWriter {
	return struct {
		io.Reader
		io.Writer
	}{c.reader.r, c.writer.w}
}

// source reads the network and says so before.
type source struct{ conn *Conn }

func (s source) Read(b []byte) (int, error) {
	if s.conn.onWait != nil {
		if err := s.conn.onWait(); err != nil {
			return 0, err
		}
	}
	return s.conn.Conn.Read(b)
}

// sink writes to the network with a deadline.
type sink struct {
	conn    net.Conn
	timeout time.Duration
}

func (s sink) Write(b []byte) (int, error) {
	if s.timeout > 0 {
		if err := s.conn.SetWriteDeadline(time.Now().Add(s.timeout)); err != nil {
			return 0, err
		}
	}
	return s.conn.Write(b)
}

// Read does not exist on an RTMP connection: see ReadMessage.
func (c *Conn) Read([]byte) (int, error) { return 0, errors.ErrUnsupported }

// Write does not exist on an RTMP connection: see WriteMessage.
func (c *Conn) Write([]byte) (int, error) { return 0, errors.ErrUnsupported }

// OnWait has f called whenever reading is about to wait for the network, instead of
// Flush. Its error ends the read. Call it while nobody reads.
func (c *Conn) OnWait(f func() error) { c.onWait = f }

// SetLimit bounds the messages read from now on; see [Reader.SetLimit].
func (c *Conn) SetLimit(n int) { c.reader.SetLimit(n) }

// SetReadDeadline is that of [net.Conn], but does not undo StopReading.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.deadline.Lock()
	defer c.deadline.Unlock()
	if !c.stop.IsZero() && (t.IsZero() || t.After(c.stop)) {
		t = c.stop
	}
	return c.Conn.SetReadDeadline(t)
}

// StopReading has reads fail from a time on, and one that waits then. A later
// time than that of a call before changes nothing.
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

// Await returns when there is something to read, or after so long. What is wrong with the
// connection its next use tells.
func (c *Conn) Await(patience time.Duration) {
	if c.SetReadDeadline(time.Now().Add(patience)) == nil {
		_, _ = c.reader.r.Peek(1)
		_ = c.SetReadDeadline(time.Time{})
	}
}

// Buffered returns how many bytes can be read without waiting.
func (c *Conn) Buffered() int { return c.reader.Buffered() }

// ReplyError means that what a peer is owed for its messages could not be sent.
type ReplyError struct{ err error }

// Error returns the text of the failed write.
func (e ReplyError) Error() string { return "reply: " + e.err.Error() }

// Unwrap returns the failed write's error.
func (e ReplyError) Unwrap() error { return e.err }

// Reply sends what the peer is owed for a message. Its error, a [ReplyError],
// is not taken for one of reading.
func (c *Conn) Reply(m *Message) error {
	if err := c.Send(m); err != nil {
		return ReplyError{err}
	}
	return nil
}

// ReadMessage returns the next message that is not about the connection
// itself: commands, media, data, and user control but for pings. It is valid
// until the next call. Errors are those of the network and of [Reader.Read],
// and [ReplyError].
func (c *Conn) ReadMessage() (*Message, error) {
	for {
		m, err := c.reader.Read()
		if err != nil {
			return nil, err
		}
		if err = c.acknowledge(); err != nil {
			return nil, err
		}
		c.noteControl(m)
		own, err := c.obey(m)
		if err != nil {
			return nil, err
		}
		if !own {
			return m, nil
		}
	}
}

// obey deals with a message about the connection and reports whether it was one.
func (c *Conn) obey(m *Message) (own bool, err error) {
	if len(m.Body) < 4 {
		return m.Type <= TypePeerBandwidth && m.Type != TypeUserControl, nil
	}
	value := binary.BigEndian.Uint32(m.Body)
	switch m.Type {
	case TypeSetChunkSize:
		return true, c.reader.SetChunkSize(value)
	case TypeAbort:
		c.reader.Abort(value)
		return true, nil
	case TypeWindowAckSize:
		c.ackWindow = uint64(value)
		return true, nil
	case TypeAck, TypePeerBandwidth:
		return true, nil
	case TypeUserControl:
		if binary.BigEndian.Uint16(m.Body) != EventPing {
			return false, nil
		}
		pong := append(binary.BigEndian.AppendUint16(nil, EventPong), m.Body[2:]...)
		return true, c.Reply(&Message{Type: TypeUserControl, CSID: CSIDControl, Body: pong})
	default:
		return false, nil
	}
}

// acknowledge reports the bytes read, twice a window so that no peer waits.
func (c *Conn) acknowledge() error {
	total := c.reader.Total()
	if c.ackWindow == 0 || total-c.acked < max(c.ackWindow/2, 4096) {
		return nil
	}
	c.acked = total
	return c.Reply(controlMessage(TypeAck, uint32(total)))
}

// WriteMessage buffers messages. Flush sends them, or ReadMessage before it waits.
func (c *Conn) WriteMessage(messages ...*Message) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	return c.write(messages)
}

// WriteCommand is WriteMessage of a command.
func (c *Conn) WriteCommand(command Command, csid uint32) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	m := command.message(csid, c.writer.command[:0])
	c.writer.command = m.Body
	return c.write([]*Message{&m})
}

func (c *Conn) write(messages []*Message) error {
	for _, m := range messages {
		if err := c.writer.Write(m); err != nil {
			return fmt.Errorf("write message: %w", err)
		}
	}
	return nil
}

// Flush sends what is buffered.
func (c *Conn) Flush() error {
	c.writing.Lock()
	defer c.writing.Unlock()
	return c.flush()
}

func (c *Conn) flush() error {
	if err := c.writer.Flush(); err != nil {
		return fmt.Errorf("write messages: %w", err)
	}
	return nil
}

// Send writes messages and flushes.
func (c *Conn) Send(messages ...*Message) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	if err := c.write(messages); err != nil {
		return err
	}
	return c.flush()
}

// Announce buffers this side's window. A server adds the bandwidth that it grants and
// its chunk size. The chunk size is small, so that it only has to grow later;
// see [Conn.MatchChunkSize].
func (c *Conn) Announce(server bool) error { //nolint:revive // the two sides of a connection
	c.writing.Lock()
	defer c.writing.Unlock()
	messages := []*Message{controlMessage(TypeWindowAckSize, windowSize)}
	if server {
		const dynamic = 2
		bandwidth := controlMessage(TypePeerBandwidth, windowSize)
		bandwidth.Body = append(bandwidth.Body, dynamic)
		messages = append(messages, bandwidth)
	}
	if err := c.write(messages); err != nil {
		return err
	}
	c.window = windowSize
	if server {
		c.server = true
		return c.resizeChunks(answerChunkSize)
	}
	return nil
}
