package rtmp

import (
	"bytes"
	"context"
	"net"
	"sync"

	"srsx/proxy/transport/relay"
	"srsx/proxy/transport/rtmpwire"
)

// inbox reads a connection on the relay's event loops, and queues its messages for one goroutine. The
// loops wake once for many connections, and read each in one system call.
type inbox struct {
	stop func() bool // detaches it from its context

	mu       sync.Mutex // guards what follows
	changed  sync.Cond
	upstream endpoint
	queue    []rtmpwire.Message
	next     int   // index of the first unread message
	size     int   // bytes that were queued since the queue was last empty
	err      error // follows the queue
}

// startInbox takes over a connection from the command phase. It fails when ctx ends. The caller must
// close it.
func startInbox(ctx context.Context, engine *relay.Engine, conn *rtmpwire.Conn) *inbox {
	in := &inbox{}
	in.changed.L = &in.mu
	in.do(func() {
		ahead := in.upstream.attach(engine, conn, rtmpwire.MaxMessage, relay.SocketConfig{
			OnRead:  func(data []byte) { in.do(func() { in.decode(data) }) },
			OnDrain: func() { in.do(func() {}) },
			OnError: in.onError,
		})
		in.decode(ahead)
	})

	in.stop = context.AfterFunc(ctx, func() { in.fail(ctx.Err()) })
	return in
}

// do runs f unless the connection has failed. Then it sends what f has queued, and wakes the reader.
func (in *inbox) do(f func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.err != nil {
		return
	}

	f()
	in.upstream.flush()
	in.pace()
	if len(in.queue) > 0 || in.err != nil {
		in.changed.Signal()
	}
}

// pace pauses reading while the reader is behind, or upstream does not take its replies.
func (in *inbox) pace() {
	in.upstream.setReading(in.err == nil && max(in.size, in.upstream.backlog) < congestion)
}

func (in *inbox) decode(data []byte) {
	const overhead = 64 // bytes for each message

	in.err = in.upstream.in.Decode(data, &in.upstream.out, func(m *rtmpwire.Message) error {
		m.Body = bytes.Clone(m.Body)
		in.queue = append(in.queue, *m)
		in.size += overhead + len(m.Body)
		return nil
	})
}

// onError leaves a broken connection to the read, which first gets upstream's last messages.
func (in *inbox) onError(end relay.End) {
	if !end.Writing || isTimeout(end.Err) {
		in.fail(end.Err)
	}
}

func (in *inbox) fail(err error) { in.do(func() { in.err = err }) }

// send does not block. If it fails, so does a later read.
func (in *inbox) send(m *rtmpwire.Message) { in.do(func() { in.upstream.out.Queue(m) }) }

// read waits for the next message, which the caller owns. io.EOF means that upstream has closed.
func (in *inbox) read() (rtmpwire.Message, error) {
	in.mu.Lock()
	defer in.mu.Unlock()

	for len(in.queue) == 0 {
		if in.err != nil {
			return rtmpwire.Message{}, in.err
		}
		in.changed.Wait()
	}

	m := in.queue[in.next]
	in.next++
	if in.next == len(in.queue) {
		in.queue = emptied(in.queue)
		in.next = 0
		in.size = 0
		in.pace()
	}
	return m, nil
}

func (in *inbox) close() {
	in.stop()
	in.fail(net.ErrClosed)
	in.upstream.socket.Close()
}

// emptied returns an empty queue. It reuses the memory of a short one.
func emptied[T any](queue []T) []T {
	const maxReused = 64 // elements
	if cap(queue) > maxReused {
		return nil
	}

	clear(queue)
	return queue[:0]
}
