package edge

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"srsx/proxy"
)

// Output is a connection on which a viewer watches its stream.
type Output struct {
	// Conn belongs to the hub from [Viewer.Serve] on.
	Conn   net.Conn
	Format Format
	Head   []byte // goes before the stream
	// Last returns what the viewer hears last, for a reason: io.EOF after the end of the
	// stream, or one for which it is cut off. nil: nothing.
	Last func(reason error) []byte
	// Heard is shown what the viewer sends, as it comes, and returns what to answer between
	// two messages; of several answers to one who does not read the last one counts. Its error
	// ends the output. It must not wait: other viewers would, too. nil: nobody cares.
	Heard func(b []byte) (answer []byte, err error)
	// Sent is told of the bytes that have gone out, a little later. nil: nobody counts.
	Sent func(n int)
	// Patience is how long the viewer may take nothing of what it is sent; default 10 s.
	Patience time.Duration
}

// Serve writes the stream to a connection, beside others that get the very same bytes,
// and returns at once. On Linux a few loops do that for all TCP connections; others have
// goroutines.
//
// ended is called once, in a goroutine of its own, when the connection is closed and the
// subscription over. Its argument is nil when the viewer has left, io.EOF after the end
// of the stream, [proxy.ErrSlow] when the viewer lagged too far, the cause of ctx when that
// has ended, or what Heard or the system said.
func (v *Viewer) Serve(ctx context.Context, out Output, ended func(error)) {
	out.Patience = cmp.Or(out.Patience, 10*time.Second)
	if out.Heard == nil {
		out.Heard = func([]byte) ([]byte, error) { return nil, nil }
	}
	if out.Last == nil {
		out.Last = func(error) []byte { return nil }
	}
	if out.Sent == nil {
		out.Sent = func(int) {}
	}
	if v.serveOnLoop(ctx, out, ended) {
		return
	}
	go func() {
		err := v.pump(ctx, out)
		v.Close()
		ended(err)
	}()
}

// pump is an output that has goroutines of its own.
func (v *Viewer) pump(ctx context.Context, out Output) error {
	ctx, cancel := context.WithCancelCause(ctx)
	v.stream.mu.Lock()
	v.cut = cancel
	v.stream.mu.Unlock()
	_ = out.Conn.SetDeadline(time.Time{}) // if it is closed, reading tells
	defer context.AfterFunc(ctx, func() { _ = out.Conn.SetDeadline(time.Now()) })()
	var reading sync.WaitGroup
	reading.Go(func() { cancel(listen(ctx, out)) })
	err := v.write(ctx, out)
	if cause := context.Cause(ctx); cause != nil && !errors.Is(err, io.EOF) {
		err = cause // which interrupted the writing
	}
	_ = out.Conn.Close()
	reading.Wait()
	return reasonOf(err)
}

// errLeft means that the viewer has ended its connection.
var errLeft = errors.New("viewer has left")

// reasonOf returns what is told of an error: nothing if it is what a player does that is
// closed.
func reasonOf(err error) error {
	if errors.Is(err, errLeft) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
		return nil
	}
	return err
}

// listen reads what the viewer sends until it leaves.
func listen(ctx context.Context, out Output) error {
	room := make([]byte, 512)
	for {
		n, err := out.Conn.Read(room)
		if n > 0 {
			answer, refused := out.Heard(room[:n])
			if refused != nil {
				return refused
			}
			_ = send(ctx, out, answer) // or reading fails as well
		}
		if err != nil {
			return errLeft
		}
	}
}

// write writes the stream until that or ctx ends, and then the last words.
func (v *Viewer) write(ctx context.Context, out Output) error {
	err := send(ctx, out, out.Head)
	for err == nil {
		var s *segment
		if s, err = v.await(ctx); err != nil {
			if isTold(err) {
				_ = send(context.WithoutCancel(ctx), out, out.Last(err)) // or the viewer has left
			}
			return err
		}
		err = send(ctx, out, s.in(out.Format))
	}
	return err
}

// isTold reports whether a viewer would read why it is cut off.
func isTold(reason error) bool { return reasonOf(reason) != nil && !errors.Is(reason, proxy.ErrSlow) }

func send(ctx context.Context, out Output, b []byte) error {
	if len(b) == 0 {
		return nil
	}
	_ = out.Conn.SetWriteDeadline(time.Now().Add(out.Patience)) // if it is closed, writing tells
	if ctx.Err() != nil {                                       // the end of which may have set another one before
		return context.Cause(ctx)
	}
	n, err := out.Conn.Write(b)
	out.Sent(n)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return proxy.ErrSlow
	}
	return err
}
