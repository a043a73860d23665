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

// Output is a viewer's connection. Its callbacks are optional and must not block.
type Output struct {
	// Conn belongs to the hub from [Viewer.Serve] on.
	Conn   net.Conn
	Format Format
	Head   []byte // goes before the stream
	// Trailer returns the final bytes. reason is io.EOF at the end of the stream.
	Trailer func(reason error) []byte
	// OnRead receives the viewer's bytes. Its reply goes out between two messages and replaces an
	// earlier one that is still unsent. An error ends the output.
	OnRead func(b []byte) (answer []byte, err error)
	// OnSent counts written bytes, up to a second late.
	OnSent func(n int)
	// WriteTimeout ends the output when a write makes no progress; default 10 s.
	WriteTimeout time.Duration
}

// Serve starts writing the stream to a connection: on an event loop for plain TCP on Linux,
// otherwise with two goroutines.
//
// ended is called once, in its own goroutine, after the connection and the viewer are closed. It
// gets nil if the viewer left, io.EOF at the end of the stream, [proxy.ErrSlow], the cause of ctx,
// or an error from a callback or the system.
func (v *Viewer) Serve(ctx context.Context, out Output, ended func(error)) {
	out.WriteTimeout = cmp.Or(out.WriteTimeout, 10*time.Second)
	if out.OnRead == nil {
		out.OnRead = func([]byte) ([]byte, error) { return nil, nil }
	}
	if out.Trailer == nil {
		out.Trailer = func(error) []byte { return nil }
	}
	if out.OnSent == nil {
		out.OnSent = func(int) {}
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

// pump serves an output with goroutines.
func (v *Viewer) pump(ctx context.Context, out Output) error {
	ctx, cancel := context.WithCancelCause(ctx)
	v.stream.mu.Lock()
	v.cancel = cancel
	v.stream.mu.Unlock()
	_ = out.Conn.SetDeadline(time.Time{}) // Read reports a closed connection
	defer context.AfterFunc(ctx, func() { _ = out.Conn.SetDeadline(time.Now()) })()
	var reading sync.WaitGroup
	reading.Go(func() { cancel(readViewer(ctx, out)) })
	err := v.write(ctx, out)
	if cause := context.Cause(ctx); cause != nil && !errors.Is(err, io.EOF) {
		err = cause // it interrupted the write
	}
	_ = out.Conn.Close()
	reading.Wait()
	return ignoreDisconnect(err)
}

var errViewerLeft = errors.New("viewer has left")

// ignoreDisconnect returns nil for errors that only mean that the player was closed.
func ignoreDisconnect(err error) error {
	if errors.Is(err, errViewerLeft) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
		return nil
	}
	return err
}

func readViewer(ctx context.Context, out Output) error {
	buf := make([]byte, 512)
	for {
		n, err := out.Conn.Read(buf)
		if n > 0 {
			answer, refused := out.OnRead(buf[:n])
			if refused != nil {
				return refused
			}
			_ = send(ctx, out, answer) // the next read fails too
		}
		if err != nil {
			return errViewerLeft
		}
	}
}

func (v *Viewer) write(ctx context.Context, out Output) error {
	err := send(ctx, out, out.Head)
	for err == nil {
		var s *segment
		if s, err = v.await(ctx); err != nil {
			if wantsTrailer(err) {
				_ = send(context.WithoutCancel(ctx), out, out.Trailer(err)) // best effort
			}
			return err
		}
		err = send(ctx, out, s.encode(out.Format))
	}
	return err
}

// wantsTrailer reports whether the viewer is still there to read a trailer.
func wantsTrailer(reason error) bool {
	return ignoreDisconnect(reason) != nil && !errors.Is(reason, proxy.ErrSlow)
}

func send(ctx context.Context, out Output, b []byte) error {
	if len(b) == 0 {
		return nil
	}
	_ = out.Conn.SetWriteDeadline(time.Now().Add(out.WriteTimeout)) // Write reports a closed connection
	if ctx.Err() != nil {                                           // we may have overwritten the deadline that cancellation set
		return context.Cause(ctx)
	}
	n, err := out.Conn.Write(b)
	out.OnSent(n)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return proxy.ErrSlow
	}
	return err
}
