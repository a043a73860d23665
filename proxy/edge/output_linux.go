package edge

import (
	"context"
	"errors"
	"io"
	"time"

	"golang.org/x/sys/unix"

	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/transport/netloop"
)

// output is a viewer's connection on an event loop, and its [netloop.Handler].
type output struct {
	Output // without Conn and Head

	viewer      *Viewer
	loop        *loop
	fanout      *fanout
	index       int // in fanout.slots
	conn        netloop.Conn
	ended       func(error) // nil once the output has ended
	stopContext func() bool

	pos       cursor // unused while the slot is on the fast path
	unsent    []byte // the rest of a partial write
	reply     []byte // goes out after unsent
	lastWrite time.Time
}

// serveOnLoop returns false if a loop cannot serve the connection.
func (v *Viewer) serveOnLoop(ctx context.Context, out Output, ended func(error)) bool {
	l, conns := v.stream.hub.loops.Adopt(out.Conn)
	if l == nil {
		return false
	}
	o := &output{Output: out, viewer: v, loop: l, conn: conns[0], ended: ended, unsent: out.Head}
	o.Conn = nil
	o.Head = nil
	o.Playback.Restart = false
	l.State.mu.Lock()
	defer l.State.mu.Unlock()
	l.Register(o.conn.FD(), o)
	o.joinFanout()
	if o.Meter != nil {
		o.Meter.MeasureViewer(o)
	}
	o.stopContext = context.AfterFunc(ctx, func() {
		l.State.mu.Lock()
		defer l.State.mu.Unlock()
		defer panics.Recover(o.abort)
		o.finish(context.Cause(ctx))
	})
	o.writeFirst()
	return true
}

// writeFirst runs on the goroutine of Serve, where the loop does not recover.
func (o *output) writeFirst() {
	defer panics.Recover(o.abort)
	o.write()
}

func (o *output) slot() *slot { return &o.fanout.slots[o.index] }

// blocked reports whether the socket's send buffer is full.
func (o *output) blocked() bool { return o.conn.Watches(unix.EPOLLOUT) }

func (o *output) Ready(events uint32, _ time.Time) {
	o.loop.State.mu.Lock()
	defer o.loop.State.mu.Unlock()
	if events&unix.EPOLLOUT != 0 && o.blocked() {
		o.write()
	}
	if o.conn.Readable(events) {
		o.read()
	}
}

func (o *output) Sweep(now time.Time) {
	o.loop.State.mu.Lock()
	defer o.loop.State.mu.Unlock()
	timeout := o.WriteTimeout
	if o.Playback.Paused {
		timeout = pausedTimeout
	}
	if o.blocked() && now.Sub(o.lastWrite) > timeout {
		o.finish(proxy.ErrSlow)
	} else if o.ended != nil {
		o.slot().reportSent()
	}
}

func (o *output) Abort(reason error) {
	o.loop.State.mu.Lock()
	defer o.loop.State.mu.Unlock()
	o.abort(reason)
}

// abort ends the output after a panic, without running its callbacks again.
func (o *output) abort(reason error) {
	clear(o.loop.State.cursors)
	clear(o.loop.State.pieces)
	if o.ended != nil {
		o.slot().sent = 0
		o.finish(reason)
	}
}

func (o *output) read() {
	buf := o.loop.State.readBuf[:]
	switch n, err := o.conn.Read(buf); {
	case n > 0:
		o.onRead(buf[:n])
	case errors.Is(err, io.EOF):
		o.finish(nil)
	case err != nil:
		o.finish(err)
	}
	if o.ended != nil {
		o.watch(o.conn.Events()) // TLS may hold more input
	}
}

// onRead passes the viewer's bytes on, and applies its commands.
func (o *output) onRead(b []byte) {
	before := *o.Playback
	reply, err := o.OnRead(b)
	if err != nil {
		o.finish(err)
		return
	}
	if len(reply) > 0 {
		o.reply = reply
	} else if *o.Playback == before {
		return
	}
	o.slot().leaveFastPath()
	if before.Paused && !o.Playback.Paused {
		o.lastWrite = time.Now()
	}
	if s := o.viewer.stream; o.Playback.Restart {
		s.mu.Lock()
		o.pos = s.newCursor()
		o.Playback.Restart = false
		s.mu.Unlock()
	}
	if !o.blocked() {
		o.write()
	}
}

// catchUp is the slow path for new segments.
func (o *output) catchUp(b bounds) {
	o.Playback.Paused = o.Playback.Paused && !b.latest.last
	switch {
	case o.Playback.Paused:
		b.hold(&o.pos)
	case !b.limitLag(&o.pos):
		o.finish(proxy.ErrSlow)
	case !o.blocked():
		o.write()
	}
}

// write writes until the viewer is up to date or the socket is full.
func (o *output) write() {
	for o.ended != nil {
		size := o.gather()
		if size == 0 {
			o.caughtUp()
			return
		}
		n, err := o.conn.WriteAll(o.loop.State.pieces)
		o.consume(n)
		if err != nil {
			o.finish(err)
			return
		}
		if n > 0 || !o.blocked() {
			o.lastWrite = time.Now()
		}
		if n < size {
			o.watch(unix.EPOLLIN | unix.EPOLLOUT)
			return
		}
	}
}

// caughtUp returns the viewer to the fast path, or ends the output with the stream.
func (o *output) caughtUp() {
	if o.pos.at.last {
		o.finish(io.EOF)
		return
	}
	if !o.pos.waiting && !o.Playback.Paused {
		o.slot().at, o.pos = o.pos.at, cursor{}
	}
	o.watch(unix.EPOLLIN)
}

// gather collects the buffers of the next write and returns their size.
func (o *output) gather() (size int) {
	state := o.loop.State
	pos := o.pos
	state.pieces = state.pieces[:0]
	state.cursors = state.cursors[:0]
	if len(o.unsent) == 0 {
		o.unsent = o.reply
		o.reply = nil
	}
	add := func(b []byte) {
		if len(b) > 0 {
			size += len(b)
			state.pieces = append(state.pieces, b)
			state.cursors = append(state.cursors, pos)
		} else if size == 0 {
			o.pos = pos
		}
	}
	add(o.unsent)
	for len(state.pieces) < netloop.MaxPieces && !o.Playback.Paused && o.reply == nil {
		switch s := pos.next(); {
		case s == nil:
			return size
		case s.last:
			add(o.Trailer(io.EOF))
		default:
			add(s.encode(o.Format))
		}
	}
	return size
}

// consume advances the cursor past n written bytes.
func (o *output) consume(n int) {
	state := o.loop.State
	defer clear(state.cursors) // a cursor pins all later segments in memory
	defer clear(state.pieces)
	o.OnSent(n)
	o.unsent = nil
	for i, piece := range state.pieces {
		o.pos = state.cursors[i]
		if n < len(piece) {
			o.unsent = piece[n:]
			return
		}
		n -= len(piece)
	}
}

func (o *output) watch(events uint32) {
	if err := o.loop.WatchConn(&o.conn, events); err != nil {
		o.finish(err)
	}
}

func (o *output) finish(reason error) {
	ended := o.ended
	if ended == nil {
		return
	}
	if errors.Is(reason, unix.ETIMEDOUT) { // the kernel has the same write timeout
		reason = proxy.ErrSlow
	}
	if wantsTrailer(reason) && !errors.Is(reason, io.EOF) && !o.blocked() && len(o.unsent) == 0 {
		_, _ = o.conn.Write(o.Trailer(reason)) // best effort
	}
	o.slot().reportSent()
	panicked := errors.Is(reason, panics.ErrPanic)
	if reason != nil && !panicked {
		_, _ = o.conn.Read(o.loop.State.readBuf[:]) // closing with unread bytes would lose the last write
	}
	// All steps that may panic are above, so that abort can repeat this call.
	o.ended = nil
	o.pos = cursor{}
	o.unsent = nil
	o.fanout.remove(o.index)
	o.loop.Remove(&o.conn)
	o.stopContext()
	if errors.Is(reason, proxy.ErrSlow) || panicked {
		o.conn.Reset() // frees the kernel's buffer
	} else {
		o.conn.Close()
	}
	go func() {
		o.viewer.Close()
		o.loop.Release()
		ended(ignoreDisconnect(reason))
	}()
}
