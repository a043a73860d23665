package edge

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"srsx/proxy"
	"srsx/proxy/media/tag"
	"srsx/proxy/meter"
	"srsx/proxy/panics"
	"srsx/proxy/transport/listen"
)

// Output is a viewer's connection. Its callbacks are optional and must not block.
type Output struct {
	// Conn belongs to the hub from [Viewer.Serve] on.
	Conn     net.Conn
	Format   Format
	Receiver tag.Receiver // the tracks of FLV that the viewer takes
	Head     []byte       // goes before the stream
	// Begin replaces Format if that depends on the stream's tracks. Its header follows Head as soon as
	// they are known.
	Begin    func(Tracks) (format Format, header []byte)
	Playback *Playback     // optional
	Duration time.Duration // of media after which the output ends; 0: no limit
	// Trailer returns the final bytes. reason is io.EOF at the end of the stream.
	Trailer func(reason error) []byte
	// OnRead receives the viewer's bytes. Its reply goes out between two messages and replaces an
	// earlier one that is still unsent. An error ends the output.
	OnRead func(b []byte) (answer []byte, err error)
	// OnSent counts written bytes, up to a second late.
	OnSent func(n int)
	// Meter, if not nil, learns how to measure the viewer.
	Meter *meter.Session
	// WriteTimeout ends the output when a write makes no progress; default 30 s.
	WriteTimeout time.Duration
}

// Serve starts writing the stream to a connection: on an event loop on Linux, otherwise with two
// goroutines.
//
// ended is called once, in its own goroutine, after the connection and the viewer are closed. It
// gets nil if the viewer left, io.EOF at the end of the stream, [ErrDuration], [proxy.ErrSlow], the
// cause of ctx, [panics.ErrPanic], or an error from a callback or the system.
func (v *Viewer) Serve(ctx context.Context, out Output, ended func(error)) {
	defer panics.Recover(func(reason error) { v.closeEarly(out, reason, ended) })
	out.WriteTimeout = cmp.Or(out.WriteTimeout, listen.WriteTimeout)
	if out.OnRead == nil {
		out.OnRead = func([]byte) ([]byte, error) { return nil, nil }
	}
	if out.Trailer == nil {
		out.Trailer = func(error) []byte { return nil }
	}
	if out.OnSent == nil {
		out.OnSent = func(int) {}
	}
	out.Playback = cmp.Or(out.Playback, &Playback{})
	if out.Begin == nil {
		v.serve(ctx, out, ended)
	} else if tracks, _ := v.stream.tracks(false); tracks != 0 {
		v.serve(ctx, out.with(tracks), ended)
	} else {
		go v.serveLater(ctx, out, ended)
	}
}

func (out Output) with(tracks Tracks) Output {
	format, header := out.Begin(tracks)
	out.Format = format
	out.Head = append(out.Head, header...)
	out.Begin = nil
	return out
}

// serveLater sends the head, then answers the viewer until the tracks are known.
func (v *Viewer) serveLater(ctx context.Context, out Output, ended func(error)) {
	defer panics.Recover(func(reason error) { v.closeEarly(out, reason, ended) })
	waiting, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	_ = v.send(ctx, out, out.Head) // the read fails too
	var reading sync.WaitGroup
	reading.Go(func() { cancel(v.read(ctx, out)) })
	tracks, err := v.Tracks(waiting)
	_ = out.Conn.SetReadDeadline(time.Now()) // fails on a closed connection only
	reading.Wait()
	out.Head = nil
	if err == nil {
		v.serve(ctx, out.with(tracks), ended)
		return
	}
	v.sendTrailer(ctx, out, err)
	v.closeEarly(out, err, ended)
}

// closeEarly ends an output that has not got its loop or its goroutines.
func (v *Viewer) closeEarly(out Output, reason error, ended func(error)) {
	_ = out.Conn.Close()
	v.Close()
	go ended(ignoreDisconnect(reason))
}

func (v *Viewer) serve(ctx context.Context, out Output, ended func(error)) {
	out.Format = selection{out.Format, out.Receiver, v.stream}

	if out.Duration <= 0 && v.serveOnLoop(ctx, out, ended) { // a loop does not look at timestamps
		return
	}
	if out.Meter != nil {
		conn, _ := listen.TCPConn(out.Conn)
		out.Meter.MeasureViewer(pumpProbe{v, conn})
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
	v.control(out.Playback)
	var reading sync.WaitGroup
	reading.Go(func() { cancel(v.read(ctx, out)) })
	err := panics.Call(func() error { return v.write(ctx, out) })
	if cause := context.Cause(ctx); cause != nil && !errors.Is(err, io.EOF) && !errors.Is(err, ErrDuration) {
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

func (v *Viewer) read(ctx context.Context, out Output) (end error) {
	defer panics.Recover(func(reason error) { end = reason })
	buf := make([]byte, 512)
	for {
		n, err := out.Conn.Read(buf)
		if n > 0 {
			answer, refused := out.OnRead(buf[:n])
			if refused != nil {
				return refused
			}
			if out.Playback.Paused { // pause before the answer, but resume after it
				v.control(out.Playback)
			}
			_ = v.send(ctx, out, answer) // the next read fails too
			v.control(out.Playback)
		}
		if errors.Is(err, syscall.ETIMEDOUT) { // a read may be the first to get the error of a write
			return proxy.ErrSlow
		}
		if err != nil {
			return errViewerLeft
		}
	}
}

func (v *Viewer) write(ctx context.Context, out Output) error {
	var watch stopwatch
	err := v.send(ctx, out, out.Head)
	for err == nil {
		var s *segment
		s, err = v.await(ctx)
		if err != nil {
			v.sendTrailer(ctx, out, err)
			return err
		}
		err = v.send(ctx, out, s.encode(out.Format))
		if err == nil && out.Duration > 0 {
			watch.add(s)
			if watch.played >= out.Duration {
				err = ErrDuration
				v.sendTrailer(ctx, out, err)
			}
		}
	}
	return err
}

func (v *Viewer) sendTrailer(ctx context.Context, out Output, reason error) {
	if wantsTrailer(reason) {
		v.paused.Store(false)                                            // for the short timeout
		_ = v.send(context.WithoutCancel(ctx), out, out.Trailer(reason)) // best effort
	}
}

// wantsTrailer reports whether the viewer is still there to read a trailer. A panic may have left half
// a message on its connection.
func wantsTrailer(reason error) bool {
	return ignoreDisconnect(reason) != nil && !errors.Is(reason, proxy.ErrSlow) && !errors.Is(reason, panics.ErrPanic)
}

func (v *Viewer) send(ctx context.Context, out Output, b []byte) error {
	if len(b) == 0 {
		return nil
	}
	if v.paused.Load() {
		out.WriteTimeout = pausedTimeout
	}
	_ = out.Conn.SetWriteDeadline(time.Now().Add(out.WriteTimeout)) // Write reports a closed connection
	if ctx.Err() != nil {                                           // we may have overwritten the deadline that cancellation set
		return context.Cause(ctx)
	}
	n, err := out.Conn.Write(b)
	out.OnSent(n)
	if listen.IsTimeout(err) {
		return proxy.ErrSlow
	}
	return err
}
