package tlsconn

import (
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"
)

// maxQueued bounds the records that wait for a write, in bytes. Beside a batch, they are replies to
// the client's KeyUpdate messages, which wait for the next data (RFC 8446 section 4.6.3).
const maxQueued = 4 * maxBatch

var errTooManyUpdates = errors.New("tls: client asks for too many key updates")

// buffers holds the queues of the writes in progress, so an idle session has none.
var buffers = sync.Pool{New: func() any { return new([]byte) }} //nolint:gochecknoglobals // a free list

// transport is the connection that crypto/tls sees. After the handshake, it reads from the socket of
// the current call, and its writes go into a queue, so they neither block nor fail.
type transport struct {
	handshake *handshake // nil once that is over
	source    io.Reader  // during a read

	mu    sync.Mutex // guards the queue; crypto/tls also writes during a read
	queue *[]byte    // nil: empty
}

func (t *transport) Read(b []byte) (int, error) {
	if t.handshake != nil {
		return t.handshake.Read(b)
	}
	return t.source.Read(b)
}

func (t *transport) Write(record []byte) (int, error) {
	if t.handshake != nil {
		return t.handshake.Write(record)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.queue == nil {
		t.queue = buffers.Get().(*[]byte) //nolint:errcheck // the pool holds nothing else
	}
	if len(*t.queue) > maxQueued {
		return 0, errTooManyUpdates
	}
	*t.queue = append(*t.queue, record...)
	return len(record), nil
}

// flush writes the queue, and keeps what the socket does not take. Calls must not overlap.
func (t *transport) flush(socket io.Writer) error {
	t.mu.Lock()
	records := t.queue
	t.queue = nil
	t.mu.Unlock()
	if records == nil {
		return nil
	}
	n, err := socket.Write(*records)
	if n < len(*records) {
		t.requeue((*records)[n:])
	}
	*records = (*records)[:0]
	buffers.Put(records)
	return err
}

// requeue puts a copy of rest in front of the queue.
func (t *transport) requeue(rest []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var later []byte
	if t.queue != nil {
		later = *t.queue
	}
	t.queue = new(slices.Concat(rest, later))
}

// The owner of the socket closes it and sets its deadlines. No callback uses the addresses.

func (*transport) Close() error                     { return nil }
func (*transport) SetDeadline(time.Time) error      { return nil }
func (*transport) SetReadDeadline(time.Time) error  { return nil }
func (*transport) SetWriteDeadline(time.Time) error { return nil }
func (*transport) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (*transport) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
