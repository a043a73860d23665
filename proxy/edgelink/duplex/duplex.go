// Package duplex carries questions and answers in both directions over one connection. Neither end is trusted:
// messages, open questions and silence are all bounded.
//
// A frame is its kind (1 byte), the number of its question (4), the length of its body (4), and the body.
package duplex

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"srsx/proxy/panics"
)

// The kinds of frames.
const (
	question byte = iota + 1
	answer
	failure // has no body, because the cause is not for the other end
)

// Sizes in bytes.
const (
	headerSize = 9
	maxBody    = 8 << 20
	maxOpen    = 16 << 20 // of the questions that this end has not answered yet
	minWeight  = 8 << 10  // of one of them, for its goroutine
)

// Errors of [Conn.Ask].
var (
	ErrClosed   = errors.New("the link is closed")
	ErrFailed   = errors.New("the other end has failed to answer")
	ErrTooLarge = errors.New("the message is too large")
)

type frame struct {
	kind byte
	id   uint32
	body []byte
}

// Handler answers a question. Handlers run concurrently, and ctx ends with the connection.
type Handler func(ctx context.Context, question []byte) ([]byte, error)

// Conn is one end. It is safe for concurrent use, and needs [Conn.Run].
type Conn struct {
	conn    net.Conn
	reader  io.Reader
	silence time.Duration

	out     chan frame
	closed  chan struct{}
	open    *semaphore.Weighted
	lastID  atomic.Uint32
	waiting sync.Map // of chan frame, by the number of the question
}

// New returns an end that reads conn through reader. It fails when no frame has arrived for the time of silence.
func New(conn net.Conn, reader io.Reader, silence time.Duration) *Conn {
	return &Conn{
		conn: conn, reader: reader, silence: silence,
		out: make(chan frame, 64), closed: make(chan struct{}), open: semaphore.NewWeighted(maxOpen),
	}
}

// Run serves until the connection fails or ctx ends. It closes the connection, waits for the handlers, and
// returns the cause.
func (c *Conn) Run(ctx context.Context, handle Handler) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)

	var running sync.WaitGroup
	running.Go(func() { end(c.write()) })
	running.Go(func() { end(c.read(ctx, handle, &running)) })

	<-ctx.Done()
	close(c.closed)
	_ = c.conn.Close()
	running.Wait()

	return context.Cause(ctx)
}

// Ask sends a question of up to 8 MB, and waits for its answer.
func (c *Conn) Ask(ctx context.Context, body []byte) ([]byte, error) {
	if len(body) > maxBody {
		return nil, ErrTooLarge
	}

	id := c.lastID.Add(1)
	replies := make(chan frame, 1)
	c.waiting.Store(id, replies)
	defer c.waiting.Delete(id)

	c.send(ctx, frame{question, id, body})

	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-c.closed:
		return nil, ErrClosed
	case reply := <-replies:
		if reply.kind != answer {
			return nil, ErrFailed
		}

		return reply.body, nil
	}
}

func (c *Conn) send(ctx context.Context, f frame) {
	select {
	case c.out <- f:
	case <-c.closed:
	case <-ctx.Done():
	}
}

// write sends the frames that wait together.
func (c *Conn) write() error {
	w := bufio.NewWriterSize(c.conn, 16<<10)

	for {
		var f frame
		select {
		case <-c.closed:
			return ErrClosed
		case f = <-c.out:
		}

		header := binary.BigEndian.AppendUint32([]byte{f.kind}, f.id)
		header = binary.BigEndian.AppendUint32(header, uint32(len(f.body)))

		_ = c.conn.SetWriteDeadline(time.Now().Add(c.silence))
		_, _ = w.Write(header) // the next write repeats the error
		_, err := w.Write(f.body)
		if err == nil && len(c.out) == 0 {
			err = w.Flush()
		}
		if err != nil {
			return err
		}
	}
}

func (c *Conn) read(ctx context.Context, handle Handler, running *sync.WaitGroup) error {
	for {
		f, err := c.readFrame()
		if err != nil {
			return err
		}

		if f.kind != question {
			c.deliver(f)
			continue
		}

		weight := int64(max(len(f.body), minWeight))
		if !c.open.TryAcquire(weight) {
			c.send(ctx, frame{kind: failure, id: f.id})
			continue
		}

		running.Go(func() {
			defer c.open.Release(weight)
			c.send(ctx, replyTo(ctx, f, handle))
		})
	}
}

func (c *Conn) readFrame() (frame, error) {
	_ = c.conn.SetReadDeadline(time.Now().Add(c.silence))

	var header [headerSize]byte
	if _, err := io.ReadFull(c.reader, header[:]); err != nil {
		return frame{}, err
	}

	size := binary.BigEndian.Uint32(header[5:])
	if size > maxBody {
		return frame{}, fmt.Errorf("%w: %d bytes", ErrTooLarge, size)
	}

	f := frame{header[0], binary.BigEndian.Uint32(header[1:]), make([]byte, size)}
	_, err := io.ReadFull(c.reader, f.body)

	return f, err
}

// deliver drops an answer for which no caller waits.
func (c *Conn) deliver(reply frame) {
	stored, _ := c.waiting.LoadAndDelete(reply.id)
	if replies, isAwaited := stored.(chan frame); isAwaited {
		replies <- reply
	}
}

func replyTo(ctx context.Context, f frame, handle Handler) frame {
	var body []byte
	err := panics.Call(func() (err error) {
		body, err = handle(ctx, f.body)
		return err
	})
	if err != nil || len(body) > maxBody {
		return frame{kind: failure, id: f.id}
	}

	return frame{answer, f.id, body}
}
